//! Backups of all shards: one ordinary backup file for each shard, and a manifest that says which slots count in which file.
//!
//! # Invariants
//!
//! - In a backup of all shards, each slot counts in exactly one file (`take.rs`). The backup counts only if
//!   all its files exist (`cluster/src/admin/backup/scheduled/listing.rs`,
//!   `cluster/src/admin/backup/scheduled/verification.rs`).
//! - A refill writes only slots that no shard holds, and the target gets the slots after their last record
//!   (`refill.rs`).

mod conversion;
mod refill;
mod report;
mod restore;
mod restored_table;
mod source;
mod summary;
mod take;

pub use refill::RefillOptions;
pub use report::ShardsBackupReport;
pub use restore::ShardsRestoreOptions;
pub use source::ShardsBackup;
pub(crate) use take::offer_to_schedule;
