//! Tables in memory: copy-on-write structures with one writer and any number of readers.
//!
//! The writer owns an [`OrderedMap`] or [`HashedMap`] and changes it in place. A clone takes nanoseconds, shares everything
//! with the original and never changes again: clones are what views hold. After a clone, the writer of an ordered map copies
//! the pages and nodes that it changes. The writer of a hashed map adds a cell that older clones ignore, and copies a page only
//! when its cells are full.
//!
//! Both keep their records packed in pages, whose layout `page.rs` describes; `docs/decisions/0003-memory-tables.md` has the
//! measurements behind it.
//!
//! Dropping the last clone of a version frees what no other version shares, on the thread that drops it: up to 15 ms per
//! million records. Send roots that may be the last ones to a thread where that does not matter.

mod hashed;
mod heap;
mod ordered;
mod page;
mod page_builder;
mod record;
mod sorted;
#[cfg(test)]
mod staged_tests;
mod table;
#[cfg(test)]
mod tests;

#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub use hashed::RECLAIMS_EARLY;
pub use hashed::{HashedBuilder, HashedIter, HashedMap};
pub(crate) use hashed::{RecordBatch, STAGED_KEYS, SortedPlaces};
pub(crate) use heap::allocation_bytes;
pub(crate) use ordered::leading_number;
pub use ordered::{NotAscending, OrderedBuilder, OrderedMap, OrderedRange, excludes_all};
pub(crate) use page_builder::PageBuilder;
pub(crate) use sorted::{sort_by_keys, sort_keys};
pub(crate) use table::in_key_order;
pub use table::{MemoryTable, TableIter};
