//! Backups that a cluster takes by itself, and the folders and buckets that keep them.

mod folder;
mod job;
mod location;
#[cfg(feature = "s3")]
mod s3;
mod schedule;
mod shelf;
mod stored;

pub use location::BackupLocation;
pub use schedule::BackupSchedule;
pub use stored::StoredBackup;
