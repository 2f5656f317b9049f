//! Typed tables: reads in the calling thread, writes through the log.

mod bounds;
mod bulk;
pub(crate) mod changes;
mod cursor;
mod handle;
mod index;
mod no_wait;
mod read;
pub(crate) mod record_iter;
mod table_id_cache;
mod update;
mod walk;
mod write;

pub(crate) use bounds::key_bounds;
pub use bulk::BulkError;
pub use cursor::{Cursor, InvalidCursor, Page};
pub use handle::{Table, Versioned};
pub use index::{Index, TypedIndex};
pub use no_wait::NoWait;
pub use write::Sum;
