//! Forming a cluster from a backup, before the cluster serves; see decision 0031.
//!
//! # Invariants
//!
//! No client, peer or job sees a founder before its restore has ended (`staged_node.rs`). Only a command
//! restores a backup, so a node never restores by itself (`membership/formation/restraint.rs`).

pub(crate) mod from_backup;
mod staged_node;
