//! The ports for clients: TCP, TLS and WebSocket, with their limits.

mod accept;
mod pieces;
mod tls;
mod websocket;

pub(crate) use accept::{Listener, TcpPort, bind_all};
