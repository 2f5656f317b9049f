//! Secondary indexes of one copy, published with its records.
//!
//! An index is an ordered set: each entry is an encoded value followed by the storage key of a record that has it. The set is
//! in memory, unless a disc-only copy stores it in the checkpoint (`place`, `stored_entries`). Indexes are derived from the
//! records, so neither the log nor table copies contain them. They are built in the background (`build`), while reads and
//! writes of the records continue.
//!
//! # Invariants
//!
//! - A stored index commits together with its records and a stamp. A start uses no stored entry that the
//!   application's code has computed (`place.rs`, `secondary_index.rs`, `stored_build.rs`; decision 0048).
//! - An index stays readable while the index moves between memory and disk, and a failed read of an index is
//!   an error (`content.rs`, `scan.rs`). `tests/src/sim/operator/index_oracle.rs` checks the entries.
//! - The build of a stored index holds no table in memory (`disk_build.rs`, `build_scan.rs`), and revives no
//!   removed entry (`checkpoint/entry_fill.rs`). The build waits while its volume is too full
//!   (`build_room.rs`).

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
