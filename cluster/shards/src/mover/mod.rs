//! Moves slots. See decision 0045.
//!
//! ```text
//! checks | home: attempt e | target: importing, and purged | copy, and follow the changes | proof
//!        | source: sealed | the last changes | target: holds them in e
//! then, also after any failure:  target: e is decided | source: gives them up, or unseals | one side deletes | home: no attempt
//! ```
//!
//! | file | holds |
//! |---|---|
//! | `task.rs` | the loop of the singleton, and the home's record of an attempt |
//! | `checks.rs`, `space.rs` | what rules a move out |
//! | `attempt.rs` | what an attempt does to the records of the two shards |
//! | `copy.rs`, `importer.rs` | copying under writes |
//! | `proof.rs` | comparing both sides |
//!
//! # Invariants
//!
//! - At most one shard serves a slot, and that shard has every acknowledged write of the slot (`attempt.rs`,
//!   and the fence in `cluster/src/remote/`).
//! - The source of a move seals its slots only after both shards have hashed their records without the copy's
//!   cursor (`proof.rs`).

mod attempt;
mod checks;
mod copy;
mod importer;
mod proof;
mod space;
mod task;

pub(crate) use task::{MOVER_SINGLETON, work};
