//! Backup, restore and import of the tables of a cluster.
//!
//! A node sends a backup part by part from a held view, so that it needs memory for one part only and blocks no
//! writers. A restore fills tables of hidden names through the log, compares their content with the backup, has the
//! running programs migrate them, and gives them their names in one step at one log index. Both use administrative requests,
//! whether they run in the node's process or in an operator's tool.
//!
//! # Invariants
//!
//! - A restore lowers no sequence (`counters.rs`), and revives no expiry rule (`expiry_rules.rs`). A restored
//!   table takes its name only after its migration (`hidden_table.rs`; decision 0011).
//! - Restores, recoveries and rollbacks, in any order, repeat no number, skip no migration, and activate no
//!   withdrawn expiry rule. `tests/src/sim/restores/` checks this rule.

mod api;
pub(crate) mod counters;
mod destination;
mod epoch;
mod error;
mod expiry_rules;
pub(super) mod feed;
mod hidden_table;
mod load;
mod new_table;
mod options;
mod plan;
mod progress;
mod report;
mod restarted_tables;
mod restore;
mod restore_api;
pub(crate) mod scheduled;
mod shard_parts;
pub mod sharded_rules;
pub(super) mod stopped_node;
mod take;
mod warnings;

pub use error::BackupFailure;
pub use options::{BackupOptions, OnExisting, RestoreOptions, RestoreSettings};
pub use report::{BackupReport, BackupTableReport, RestoreOutcome, RestoreReport, Restored, RestoredTable};
pub(crate) use restore_api::restore_file;
