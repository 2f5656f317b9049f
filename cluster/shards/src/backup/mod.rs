//! Backups of all shards: one ordinary backup file for each shard, and a manifest that says which slots count in which file.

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
