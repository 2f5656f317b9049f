//! Backups that a cluster takes by itself, and the folders and buckets that keep them.
//!
//! A backup is one file, whose name [`StoredBackup`] describes. Once the file has been read back, a marker is stored beside it.
//! No file is ever changed, so a location may forbid that.
//!
//! The home of shards keeps a second series in the subfolder `shards`: backups of all shards. There the named file is a manifest,
//! which is written after the shards' files and deleted before them. One marker vouches for all files.
//!
//! # Invariants
//!
//! A cluster deletes only its own scheduled backups, and only after the cluster has read a newer backup back
//! (`rotation.rs`). Only verified backups count or are chosen, in an order that no clock decides
//! (`retention.rs`, `choice.rs`).

mod choice;
mod contents;
mod emptied;
mod folder;
pub(crate) mod health;
mod job;
mod listing;
mod location;
mod namesakes;
mod place;
mod retention;
mod rotation;
#[cfg(test)]
mod rotation_tests;
#[cfg(feature = "s3")]
mod s3;
mod schedule;
mod shard_files;
mod shards_manifest;
mod storage;
mod stored;
mod verification;

pub use choice::ChosenBackup;
pub use location::BackupLocation;
pub use schedule::BackupSchedule;
pub use shard_files::{ShardFileReader, ShardFiles};
pub use shards_manifest::{FileShare, ShardsManifest};
pub use stored::StoredBackup;
