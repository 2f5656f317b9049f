//! Sockets and TLS: the server with a port of its own, and the client of `store-admin`.

pub(crate) mod client;
mod connections;
pub(crate) mod server;
pub(crate) mod settings;
pub(crate) mod tls;
