//! Tabularaft tables that are partitioned over several clusters, for data that outgrows one disk, or writes that
//! outgrow one leader. No transaction, view or backup is consistent across shards.
//!
//! | to | begin with |
//! |---|---|
//! | create the shards, or connect to them | [`Shards::create`], [`Shards::open`] |
//! | read and write records | [`Shards::table`], [`ShardedTable`] |
//! | change several records of one partition key | [`ShardedTable::transaction`] |
//! | add a shard, and move records to it | [`Shards::add`], [`Shards::rebalance`], [`run_mover`] |
//! | back up and restore the sharded tables | [`Shards::backup`], [`Shards::restore`] |
//! | find out what is wrong | [`Shards::status`], [`Shards::verify`] |
//! | continue after a restore, or after the loss of a shard or the home | [`Shards::reconcile`], [`Shards::refill`], [`Shards::rebuild`] |
//!
//! The guide explains how to [use shards](tabularaft::guide::shards), how to
//! [operate them](tabularaft::guide::operating_shards), and what to do [after a loss](tabularaft::guide::shard_failures).

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

/// The programs of the guide's chapter run. `guide.md` is a symbolic link to that chapter.
#[cfg(doctest)]
#[doc = include_str!("../guide.md")]
struct Guide;

mod all_parts;
mod assignment;
mod backup;
mod batches;
mod bulk;
mod catalog_change;
mod changes;
mod checkup;
mod compiler_hints;
mod definitions;
mod directory;
mod error;
mod example;
mod faults;
mod home;
mod home_tasks;
mod inventory;
mod key_ranges;
mod migration;
mod missing_parts;
mod monitor;
mod mover;
mod moves;
mod page_reader;
mod partition;
mod parts;
mod plan;
mod purge;
mod reconcile;
mod records;
mod routing;
mod setback;
mod shards;
mod status;
mod subscription;
mod survey;
mod table;
mod tables;
mod target_check;
mod transaction;
mod upkeep;
mod verify;
mod version;

#[doc(hidden)]
pub use all_parts::{AllParts, ShardListing, ShardPart};
pub use backup::{RefillOptions, ShardsBackup, ShardsBackupReport, ShardsRestoreOptions};
pub use bulk::ShardedBulkError;
pub use error::ShardError;
pub use home_tasks::run_mover;
pub use partition::Partition;
#[doc(hidden)]
pub use parts::Parts;
pub use reconcile::{ReconcileOptions, ReconcileReport};
pub use records::Move;
pub use shards::Shards;
pub use status::{ShardStatus, Status};
pub use subscription::{Event, ShardedSubscription};
pub use table::ShardedTable;
pub use tabularaft::internal::raw::SLOTS;
pub use transaction::ShardedTx;
pub use version::Version;
