#![doc = include_str!("../guide.md")]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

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
