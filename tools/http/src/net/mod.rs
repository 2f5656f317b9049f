//! Sockets and TLS: the server with a port of its own, and the clients of the tunnel.

pub(crate) mod client;
mod connections;
mod endpoint;
pub(crate) mod server;
pub(crate) mod settings;
pub(crate) mod tls;
pub(crate) mod typed_client;
