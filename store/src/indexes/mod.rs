//! Secondary indexes of one copy, kept in memory and published with its records.
//!
//! An index is an ordered map in memory, whatever the table's mode: each key is an encoded value followed by the
//! storage key of a record that has it, and the rows are empty. Indexes are derived from the records, so neither
//! checkpoints nor table copies contain them; when a copy is installed, they are rebuilt in the background
//! (`build`), while reads and writes of the records continue.

mod build;
mod entries;
mod entry;
mod error;
mod secondary_index;
mod table_indexes;
mod view;

pub(crate) use build::{start_wanted, start_wanted_of};
pub(crate) use entries::values_of;
pub use entry::{IndexBounds, IndexEntries, IndexEntry};
pub use error::IndexReadError;
pub(crate) use table_indexes::TableIndexes;
pub use view::{Duplicates, IndexState, IndexView};
