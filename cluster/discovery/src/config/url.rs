//! The URL of a server.

use std::fmt;

use crate::address::port_of;
use crate::discovery::DiscoveryError;

/// `http[s]://HOST[:PORT]`, without user or path.
pub(crate) struct ServerUrl {
    pub(crate) tls: bool,
    /// `host:port`.
    pub(crate) address: String,
}

impl ServerUrl {
    pub(crate) fn parse(setting: &str, text: &str) -> Result<Self, DiscoveryError> {
        // The text is not quoted: it may hold a password.
        let invalid = || {
            DiscoveryError(format!("discovery.{setting} must be http[s]://HOST[:PORT], without user or path"))
        };
        let (tls, rest, port) = match text.trim_end_matches('/').split_once("://") {
            Some(("http", rest)) => (false, rest, 80),
            Some(("https", rest)) => (true, rest, 443),
            _ => return Err(invalid()),
        };
        let address =
            [rest.to_owned(), format!("{rest}:{port}")].into_iter().find(|text| port_of(text).is_some());
        Ok(Self { tls, address: address.ok_or_else(invalid)? })
    }
}

impl fmt::Display for ServerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.tls { "https" } else { "http" }, self.address)
    }
}
