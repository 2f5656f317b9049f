//! Settles who holds each slot, after a restore, a recovery or the loss of any of the clusters. See decision 0047.
//!
//! ```text
//! inquiry    finds the shards, their records of slots and their tables, and refuses what is unsafe; it changes nothing
//! execution  seals the clusters with new ids | catalog: a new epoch, no moves | shards: no earlier attempt can end
//! decision   for each slot the highest epoch wins; a sealed slot that a silent shard may hold stays sealed
//! execution  the losers give up | the winners serve | export and delete | catalog: who is still unreconciled
//! ```
//!
//! All that a repetition needs is in the shards' own records: a shard that may be outdated has sealed its slots.
//!
//! # Invariants
//!
//! A cluster with a new id serves no slot and moves no slot until a reconciliation (`home.rs`). Records are
//! exported before they are given up (`export.rs`).

mod api;
mod decision;
mod execution;
mod export;
mod inquiry;
mod options;
mod probe;
mod table_list;

pub use options::{ReconcileOptions, ReconcileReport};
