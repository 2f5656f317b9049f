//! The node's side of the requests of remote tables.
//!
//! # Invariants
//!
//! - No node answers from a state that is older than what the client has seen (`answer.rs`).
//! - A remote write that may have arrived does not arrive twice, because the client does not send that write
//!   again (`remote/link.rs`).
//! - A client with a token commits no record that the table cannot read, and no record under another record's
//!   key (`validation.rs`).

mod access;
mod answer;
mod changes;
mod definitions;
mod digest;
mod fitness;
mod reads;
mod seating;
mod shard_tables;
mod tables;
#[cfg(test)]
mod tests;
pub(super) mod validation;
mod writes;

pub(super) use access::Sender;
pub(crate) use answer::serve;
pub(super) use answer::{answer_own, answer_sender, encode_refusal, not_understood, voters};

pub(crate) use seating::seat_client;
pub(super) use tables::seen;
