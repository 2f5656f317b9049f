//! Backup, restore and import of the tables of a cluster.
//!
//! A node sends a backup part by part from a held view, so that it needs memory for one part only and blocks no
//! writers. A restore fills tables of hidden names through the log, compares their content with the backup, and
//! gives them their names in one step at one log index. Both use administrative requests, whether they run in the
//! node's process or in an operator's tool.

mod api;
mod endpoint;
mod error;
pub(super) mod feed;
mod load;
mod options;
mod plan;
mod report;
mod restore;
mod take;

pub use error::BackupFailure;
pub use options::{BackupOptions, OnExisting, RestoreOptions};
pub use report::{BackupReport, BackupTableReport, RestoreReport, Restored, RestoredTable};

/// The prefix of the names of tables that a restore is filling.
pub(crate) use tabularaft_store::RESTORING_PREFIX;
