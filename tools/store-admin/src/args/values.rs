//! Values of flags that several commands take, and the errors for invalid ones.

use std::net::SocketAddr;
use std::str::FromStr;
use std::time::Duration;

use tabularaft::transport::{check_address, split_address};
use tabularaft_http::toolkit::check_url;

/// `HOST:PORT` of a node.
pub(super) fn address(text: &str) -> Result<String, String> {
    check_address(text).map(|()| text.to_owned())
}

/// `HOST:PORT` of a node, or the URL of its HTTP port.
pub(super) fn address_or_url(text: &str) -> Result<String, String> {
    if text.contains("://") { check_url(text).map(|_| text.to_owned()) } else { address(text) }
}

/// `IP:PORT` to listen on for HTTP. A port alone, or `localhost`, means 127.0.0.1.
pub(super) fn http_address(text: &str) -> Result<SocketAddr, String> {
    let on_loopback =
        text.trim_start_matches("localhost:").parse().map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    on_loopback
        .or_else(|_| text.parse())
        .map_err(|_| "write PORT or IP:PORT, such as 7180 or 0.0.0.0:7180".to_owned())
}

/// `HOST:PORT` to listen on: port 0 takes a free one, and a host may mean every address of the machine.
pub(super) fn listen_address(text: &str) -> Result<String, String> {
    split_address(text).map(|_| text.to_owned())
}

/// A whole number.
pub(super) fn number<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| {
        match text.strip_prefix('-').unwrap_or(text).bytes().all(|byte| byte.is_ascii_digit()) {
            true if !text.is_empty() => format!("{text} is out of range"),
            _ => format!("{text:?} is not a whole number"),
        }
    })
}

pub(super) fn seconds(text: &str) -> Result<Duration, String> {
    let seconds: f64 = text.parse().map_err(|_| format!("{text} is not a number of seconds"))?;
    match Duration::try_from_secs_f64(seconds) {
        Ok(duration) if !duration.is_zero() && seconds <= 86_400.0 => Ok(duration),
        _ => Err("must be more than 0 and at most 86400 seconds".into()),
    }
}
