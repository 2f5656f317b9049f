//! Calls between nodes: messages, the client with its connections, and where the nodes are.
//!
//! # Invariants
//!
//! Nodes find each other after their addresses have changed. Each authenticated handshake carries an address,
//! and the address of the newest incarnation counts (`learned_addresses.rs`,
//! `membership/changes/address_exchange.rs`).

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
