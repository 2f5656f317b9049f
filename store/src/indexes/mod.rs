//! Secondary indexes of one copy, kept in memory and published with its records.
//!
//! An index is an ordered set in memory, whatever the table's mode: each entry is an encoded value followed by the
//! storage key of a record that has it. Indexes are derived from the records, so neither
//! checkpoints nor table copies contain them; when a copy is installed, they are rebuilt in the background
//! (`build`), while reads and writes of the records continue.

mod build;
mod entries;
mod entry;
mod entry_set;
mod error;
mod range;
mod scanned;
mod secondary_index;
mod shared_keys;
mod table_indexes;
mod view;

pub(crate) use build::{start_wanted, start_wanted_of};
pub(crate) use entries::values_of;
pub use entry::{IndexBounds, IndexEntry};
pub(crate) use entry_set::EntrySet;
pub use error::IndexReadError;
pub use range::IndexEntries;
pub(crate) use table_indexes::TableIndexes;
pub use view::{Duplicates, IndexState, IndexView};
