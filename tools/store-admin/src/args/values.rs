//! Values of flags that several commands take, and the errors for invalid ones.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use tabularaft::NodeName;
use tabularaft::internal::split_address;
use tabularaft::internal::text_file::Encoding;
use tabularaft::schema::InvalidName;
use tabularaft::transport::check_address;
use tabularaft_http::toolkit::check_url;

/// `HOST:PORT` of a node.
pub(super) fn address(text: &str) -> Result<String, String> {
    check_address(text).map(|()| text.to_owned())
}

/// `HOST:PORT` or `NAME@HOST:PORT` of the member through which a node joins.
pub(super) fn join_peer(text: &str) -> Result<String, String> {
    match text.split_once('@') {
        None => address(text),
        Some((name, rest)) if name.is_empty() || rest.contains('@') => {
            Err("write HOST:PORT or NAME@HOST:PORT, such as n1@localhost:7100".to_owned())
        }
        Some((_, rest)) => check_address(rest).map(|()| text.to_owned()),
    }
}

/// The name of a member of the cluster at --node.
pub(super) fn member(text: &str) -> Result<NodeName, NoMemberName> {
    text.parse().map_err(NoMemberName)
}

/// The error of [`member`]. By this type the command knows that the list of the members would help.
#[derive(Debug)]
pub(super) struct NoMemberName(InvalidName);

impl fmt::Display for NoMemberName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for NoMemberName {}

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

/// A time with a unit, such as `6h`.
pub(super) fn span(text: &str) -> Result<Duration, String> {
    // `M` would be months.
    humantime::parse_duration(text)
        .ok()
        .filter(|_| !text.contains('M'))
        .ok_or_else(|| "write it with a unit, such as 90s, 30min, 6h or 7days".to_owned())
}

/// A time of RFC 3339, in milliseconds since 1970. Without an offset it is in UTC.
fn moment(text: &str) -> Option<u64> {
    let read = |text: &str| chrono::DateTime::parse_from_rfc3339(text).ok();
    read(text).or_else(|| read(&format!("{text}Z")))?.timestamp_millis().try_into().ok()
}

/// The last millisecond of a time or of a day, so that the time which a list shows for a backup chooses that backup.
pub(super) fn until(text: &str) -> Result<u64, String> {
    let of_time = moment(text).map(|unix_ms| if text.contains('.') { unix_ms } else { unix_ms + 999 });
    let last = of_time.or_else(|| moment(&format!("{text}T23:59:59.999")));
    last.ok_or_else(|| "write a time such as 2026-03-01T12:00:00Z, or a day such as 2026-03-01".to_owned())
}

/// As [`until`], or a time from now.
pub(super) fn end(text: &str) -> Result<u64, String> {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let from_now = span(text).ok().and_then(|span| u64::try_from(now.checked_add(span)?.as_millis()).ok());
    from_now.map_or_else(|| until(text), Ok).map_err(|why| format!("{why}, or a duration such as 30days"))
}

pub(super) fn seconds_or_zero(text: &str) -> Result<Duration, String> {
    if text.parse() == Ok(0.0) { Ok(Duration::ZERO) } else { seconds(text) }
}

/// A label of the Encoding Standard.
pub(crate) fn encoding(label: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(label.as_bytes())
        .ok_or("expected a label such as windows-1252, iso-8859-15, macintosh, shift_jis or utf-16le")
}
