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
//!
//! # The guide's chapter
//!
//! This is the text of `docs/guide/shards.md`. The Tabularaft book renders it with its links; run `cargo xtask book` in a
//! checkout to build the book.
//!
#![cfg_attr(doc, doc = concat!("~~~~~~text\n", include_str!("../guide.md"), "\n~~~~~~"))]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

/// The programs of the guide's chapter run. `guide.md` is a symbolic link to that chapter.
#[cfg(doctest)]
#[doc = include_str!("../guide.md")]
struct Guide;

mod backup;
mod bulk;
mod changes;
mod definitions;
mod error;
mod mover;
mod partition;
mod parts;
mod plan;
mod records;
mod routing;
mod setback;
mod shards;
mod status;
mod subscription;
mod table;
mod tables;
mod transaction;
mod version;

pub use backup::ShardsBackupReport;
pub use bulk::ShardedBulkError;
pub use error::ShardError;
pub use mover::run_mover;
pub use partition::Partition;
#[doc(hidden)]
pub use parts::Parts;
pub use records::Move;
pub use shards::Shards;
pub use status::{ShardStatus, Status};
pub use subscription::{Event, ShardedSubscription};
pub use table::ShardedTable;
pub use tabularaft::remote::raw::SLOTS;
pub use transaction::ShardedTx;
pub use version::Version;
