//! `store-admin` and node processes, as an operator uses them.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

mod advice;
mod bad_input;
mod binary;
mod conveniences;
mod http;
mod last_copies;
#[cfg(target_os = "linux")]
mod owners;
mod s3;
mod scheduled_backups;
mod service_commands;
mod shard_audit;
mod shard_backups;
mod shard_drill;
mod shard_restores;
mod sharded_tables;
mod shards;
mod typed_drill;
