//! The ports for clients: TCP, TLS and WebSocket, with their limits.

mod accept;
mod pieces;
pub(crate) mod port;
mod tls;
mod websocket;

pub(crate) use accept::{Listener, bind_all};
