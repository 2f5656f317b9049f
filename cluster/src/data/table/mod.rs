//! Typed tables: reads in the calling thread, writes through the log.

// The API pages list methods in this order. The empty lines keep rustfmt from sorting.
mod basics;

pub(crate) mod read;

pub(crate) mod write;

mod update;

mod index;

mod walk;

mod bounds;
pub(crate) mod bulk;
pub(crate) mod changes;
mod cursor;
mod handle;
pub(crate) mod lookup;
mod no_wait;
mod open;
pub(crate) mod record_iter;
mod register_function;
pub(crate) mod requests;
mod sender;
pub(crate) mod sum;
mod table_id_cache;

pub(crate) use bounds::key_bounds;
pub use bulk::BulkError;
pub(crate) use cursor::{Allowance, Placed};
pub use cursor::{Cursor, InvalidCursor, Page};
pub use handle::{Table, Versioned};
pub use index::{Index, TypedIndex};
pub use no_wait::NoWait;
pub use sum::{Sum, SumOutOfRange};
