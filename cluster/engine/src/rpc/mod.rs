//! Calls between nodes: messages, the client with its connections, and where the nodes are.
//!
//! # Invariants
//!
//! Nodes find each other after their addresses have changed. Each authenticated handshake carries an address,
//! and the address of the newest incarnation counts (`learned_addresses.rs`,
//! `membership/changes/address_exchange.rs`).

mod callee;
pub mod client;
pub mod dial_log;
pub mod error;
#[cfg(any(test, feature = "test-hooks"))]
pub mod fixtures;
pub mod join_check;
pub mod leader;
pub mod learned_addresses;
pub mod matrix;
pub mod member_outcome;
pub mod message;
pub mod probe;
