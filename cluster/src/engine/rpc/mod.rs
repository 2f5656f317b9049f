//! Calls between nodes: messages, the client with its connections, and where the nodes are.

pub(crate) mod client;
pub(crate) mod error;
#[cfg(test)]
pub(crate) mod fixtures;
pub(crate) mod join_check;
pub(crate) mod leader;
pub(crate) mod learned_addresses;
pub(crate) mod matrix;
pub(crate) mod member_outcome;
pub(crate) mod message;
pub(crate) mod probe;
