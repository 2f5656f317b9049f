//! Notices that this incarnation has gone back in time, because its machine has returned to a snapshot with its memory.
//!
//! No start follows such a *rollback*, so the process continues under its old incarnation. The process has forgotten its
//! *lost future*: what the process sent between the snapshot and the return. A peer that knows a part of the lost future
//! proves the rollback. Decision 0056 has the reasons, and `membership/standing/rollback.rs` acts on the proof.
//!
//! | the peer knows | how the proof arrives | checked in |
//! |---|---|---|
//! | an entry that this follower has acknowledged | with each message of the leader | `raft/restored_log.rs` |
//! | an acknowledgement that this leader has confirmed | in the handshake | `recollection.rs` |
//! | an entry of this leader's own term | in the handshake, or with the entries of a later leader | `recollection.rs`, `raft/server.rs` |
//! | a later start of this sole voter | in the handshake | `recollection.rs` |
//! | a request of this incarnation | in the log | `request_numbers.rs` |
//!
//! A leader must learn of the rollback before it sends an entry, because Raft compares only terms and indexes:
//!
//! ```text
//! n1 leads term 3 -> snapshot -> n1 commits entry 8 -> n1 returns to the snapshot, and writes another entry 8 of term 3
//! unsafe: n2 takes the entry for a repetition, and acknowledges -> n1 acknowledges a write that only n1 has
//! safe:   n1 has to connect again, and the handshake tells n1 that it has confirmed entry 8 to n2 -> n1 sends nothing
//! ```
//!
//! # Invariants
//!
//! - A fact is noted before the message with that fact leaves, so no peer of a sound node knows more (`exchanges.rs`).
//! - A connection whose handshake proves a rollback carries nothing (`transport/handshake/witness.rs`).
//! - After the proof, the incarnation acknowledges no write, no entry and no vote (`write/proposer.rs`,
//!   `write/sequencer.rs`, `raft/server.rs`).

pub(crate) mod exchanges;
mod proof;
pub(crate) mod recollection;
pub(crate) mod request_numbers;

pub(crate) use proof::are_checks_on;
pub use proof::{Proof, Rollback, RollbackWitness};
