//! The node's side of the requests of remote tables.

mod access;
mod answer;
mod changes;
mod definitions;
mod digest;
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
