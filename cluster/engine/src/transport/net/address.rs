//! Addresses as peers dial them: `HOST:PORT`.

use std::net::IpAddr;

/// Checks that an address can be dialed: it is `HOST:PORT`, and names one machine and one port.
///
/// ```
/// assert!(tabularaft::transport::check_address("localhost:7100").is_ok());
/// let why = tabularaft::transport::check_address("localhost").unwrap_err();
/// assert_eq!(why, "localhost has no port; write HOST:PORT, such as localhost:7100");
/// ```
///
/// # Errors
/// A message that says what is wrong, and shows the right form.
pub fn check_address(address: &str) -> Result<(), String> {
    let (host, port) = split_address(address)?;
    match host.parse::<IpAddr>() {
        _ if port == 0 => Err(format!("{address} has port 0, which means any; give the port")),
        Ok(ip) if ip.is_unspecified() => {
            Err(format!("{address} means every address of a machine; write HOST:PORT with one of them"))
        }
        _ => Ok(()),
    }
}

/// The host, without brackets, and the port of `HOST:PORT`.
///
/// # Errors
/// As [`check_address`], but port 0 and the unspecified address are accepted, since a node can listen on them.
pub fn split_address(address: &str) -> Result<(&str, u16), String> {
    let such_as =
        |why: &str, example: &str| Err(format!("{address} {why}; write HOST:PORT, such as {example}"));
    if address.is_empty() {
        return Err("the address is empty; write HOST:PORT, such as localhost:7100".to_owned());
    }
    if let Some((_, rest)) = address.split_once("://") {
        return such_as("is a URL", rest.trim_end_matches('/'));
    }
    let (host, port) = match address.rsplit_once(':') {
        Some(parts) => parts,
        None if address.bytes().all(|byte| byte.is_ascii_digit()) => {
            return such_as("is a port without a host", &format!("localhost:{address}"));
        }
        None => return such_as("has no port", &format!("{address}:7100")),
    };
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    if bare.is_none() && host.contains(':') {
        return such_as("has no port, or its IPv6 address is not in brackets", "[::1]:7100");
    }
    let host = bare.unwrap_or(host);
    let Ok(number) = port.parse::<u16>() else {
        return such_as("has an invalid port, which must be a number up to 65535", "localhost:7100");
    };
    if host.is_empty() || host.contains(char::is_whitespace) {
        return such_as("has no host", &format!("localhost:{port}"));
    }
    if bare.is_some() && host.parse::<IpAddr>().is_err() {
        return such_as("has something other than an IPv6 address in brackets", &format!("{host}:{port}"));
    }
    Ok((host, number))
}
