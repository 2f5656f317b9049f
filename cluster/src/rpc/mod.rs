//! Calls between nodes: messages, the server, the client with its connections, and where the nodes are.

pub(crate) mod client;
pub(crate) mod confirmed;
pub(crate) mod error;
pub(crate) mod fault_log;
#[cfg(test)]
pub(crate) mod fixtures;
pub(crate) mod join_check;
pub(crate) mod leader;
pub(crate) mod learned_addresses;
pub(crate) mod message;
pub(crate) mod server;
