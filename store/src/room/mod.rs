//! What a *bulk write* may take of the volume: a copy, a snapshot, or the first save of a table that began in memory.
//!
//! # Invariants
//!
//! - Each transaction of a bulk write fits into the free space that was measured right before it (`bulk_write.rs`). Estimates
//!   only refuse early, which matters because the database file keeps the pages of a write that is given up.
//! - A bulk write that was given up begins again only with more room, or with a smaller table (`volume_room.rs`).

mod bulk_write;
mod no_room;
mod sampled_size;
mod store_room;
mod tree_size;
mod volume_room;

pub(crate) use bulk_write::BulkWrite;
#[cfg(feature = "test-hooks")]
pub use bulk_write::IGNORES_ROOM;
pub use no_room::NoRoom;
pub use tree_size::TableSize;
pub(crate) use tree_size::{PageFill, stored_bytes};
pub use volume_room::Room;
pub(crate) use volume_room::RoomRules;
