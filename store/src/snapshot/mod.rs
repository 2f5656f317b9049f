//! Replacing a store's state by that of another node, or by what this process had in memory before.
//!
//! # Invariants
//!
//! A ram table keeps its records as long as one process with a copy is alive and reachable. The table is
//! empty once all those processes have ended (`retained_tables.rs`, `Store::note_leader`,
//! `cluster/engine/src/replica/copy_loader.rs`; decision 0026).

pub(crate) mod install;
pub(crate) mod retained_tables;
pub(crate) mod staged;
