//! Secondary indexes of one copy, published with its records.
//!
//! An index is an ordered set: each entry is an encoded value followed by the storage key of a record that has it. The set is
//! in memory, unless a disc-only copy stores it in the checkpoint (`place`, `stored_entries`). Indexes are derived from the
//! records, so neither the log nor table copies contain them. They are built in the background (`build`), while reads and
//! writes of the records continue.

mod build;
mod build_progress;
mod build_room;
mod build_scan;
mod check;
mod content;
mod disk_build;
mod duplicates;
mod entries;
mod entry;
mod entry_estimate;
mod entry_set;
mod error;
mod memory_build;
mod place;
mod range;
mod scan;
mod scanned;
mod secondary_index;
mod shared_keys;
mod stored_build;
mod stored_entries;
mod table_indexes;
mod view;

pub(crate) use build::{start_wanted, start_wanted_of};
pub(crate) use build_progress::BuildProgress;
pub use check::IndexMismatch;
pub use duplicates::{DuplicateFinder, Duplicates};
pub(crate) use entries::values_of;
pub use entry::{IndexBounds, IndexEntry};
pub use error::IndexReadError;
pub(crate) use place::Placement;
pub use range::IndexEntries;
pub use scan::{IndexScan, ScannedEntry};
pub(crate) use table_indexes::TableIndexes;
pub use view::{IndexState, IndexView};
