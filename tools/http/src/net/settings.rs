//! Where and how a server listens.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;

use crate::shared::Access;

/// The settings of a [`Server`](crate::Server).
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Settings {
    /// Default `127.0.0.1:7180`. Beyond loopback all requests but health checks need a token, and the server needs TLS or
    /// `behind_proxy`.
    pub listen: SocketAddr,
    /// The certificate chain for TLS, as PEM.
    pub certificate_file: Option<PathBuf>,
    /// Its private key, as PEM.
    pub key_file: Option<PathBuf>,
    /// A proxy in front of the server provides TLS. Tokens are needed then, also on loopback.
    pub behind_proxy: bool,
    /// The metrics need a token also on loopback.
    pub require_token: bool,
    /// A connection without a request ends after this time, from 1 s to a day. Default 120,000. Keep it above that of a proxy
    /// in front, which would else send requests into connections that are just being closed.
    pub idle_timeout_ms: u64,
}

impl Default for Settings {
    fn default() -> Self {
        let listen = SocketAddr::from(([127, 0, 0, 1], 7180));
        Self {
            listen,
            certificate_file: None,
            key_file: None,
            behind_proxy: false,
            require_token: false,
            idle_timeout_ms: 120_000,
        }
    }
}

impl Settings {
    pub(super) fn is_loopback(&self) -> bool {
        self.listen.ip().to_canonical().is_loopback()
    }

    pub(super) fn access(&self) -> Access {
        match self.is_loopback() && !self.behind_proxy && !self.require_token {
            true => Access::LoopbackReads,
            false => Access::Tokens,
        }
    }
}
