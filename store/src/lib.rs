//! The storage of Tabularaft: views, copies in memory and on disk, and the Raft log. Blocking, with threads of its own;
//! it knows nothing of networks, of Raft's rules or of async.
//!
//! The one [`Applier`] applies a log of effects ([`Batch`]es at [`Position`]s) and publishes [`View`]s, immutable
//! states of all tables at one log index. A checkpoint on disk follows the log, so that the log can be purged and a
//! restart is quick.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod data_dir;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub mod decoders;
pub mod log;
pub mod maps;
pub mod os;

mod apply;
mod backup;
mod checkpoint;
mod copy;
mod entry;
mod error;
mod history;
mod indexes;
mod lease;
mod open;
mod options;
mod replicated;
mod room;
mod snapshot;
mod sort;
mod store;
mod store_leases;
mod store_shared;
mod table;
mod view;

pub use apply::applier::{Applied, Applier};
pub use backup::{
    BackedUp, BackupDecoder, BackupError, BackupFile, BackupHeader, BackupItem, BackupPart, BackupReader,
    BackupRecord, BackupSource, BackupSummary, BackupTable, BackupWriter, RESTORING_PREFIX, TableSummary,
};
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub use checkpoint::TRUSTS_PAGES;
pub use checkpoint::{OnChange, Volume};
#[doc(hidden)]
pub use copy::CatchUp;
pub use copy::{ChunkError, CopyChunk, LoadedTable, Received, TableBuilder, UncheckedTable};
pub use data_dir::identity::{Identity, IdentityError, KnownPeer, Removal, current_boot_id};
pub use data_dir::incarnation::Incarnation;
pub use data_dir::{DataDir, DataDirError, Retired};
pub use entry::batch::{Batch, BatchError, Link, batch_needs_sync};
pub use entry::effect::Effect;
#[doc(hidden)]
pub use entry::op_results::OpResults;
pub use entry::position::{LogIndex, Position};
pub use entry::request::{Decided, OpResult, RequestId, Seen};
pub use error::StoreError;
pub use history::{
    Change, ChangedMember, History, HistoryEntry, HistoryError, HistoryPage, HistoryScope, NewRow, TableEvent,
};
#[doc(hidden)]
pub use indexes::IndexMismatch;
pub use indexes::{
    DuplicateFinder, Duplicates, IndexBounds, IndexEntries, IndexEntry, IndexReadError, IndexScan,
    IndexState, IndexView, ScannedEntry,
};
pub use options::StoreOptions;
pub use os::atomic_file::SmallFileError;
pub use os::checksummed::SealError;
pub use replicated::dedup_window::{OUTCOMES_PER_INCARNATION, RESULT_BYTES_PER_INCARNATION};
pub use replicated::feature_level;
pub use replicated::member::{LabelOverride, Labels, Member, MemberStatus, RemovalReason};
pub use replicated::member_change::MemberChange;
pub use replicated::membership::{Cluster, MemberError, RemovedMember, SystemState};
pub use replicated::quorum_recovery::Recovery;
pub use replicated::version_clock::ClockMark;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub use room::IGNORES_ROOM;
#[doc(hidden)]
pub use room::{NoRoom, Room, TableSize};
pub use snapshot::retained_tables::RetainedTables;
pub use snapshot::staged::{HeldTable, Staging};
#[doc(hidden)]
pub use sort::{SortSpace, Sorted, SortedCursor, Sorter};
pub use store::Store;
pub use table::bag_key::{bag_storage_key, key_of_storage_key};
pub use table::bounds::{ALL_KEYS, KeyBounds};
pub use table::content_digest::ContentDigest;
pub use table::digest::TableDigest;
#[doc(hidden)]
pub use table::key_order::KeyOrder;
pub use table::range::TableRange;
pub use table::row::{Row, RowRef};
pub use table::stored_record::StoredRecord;
pub use table::view::{CopyState, TableView};
pub use view::{View, ViewPeriod};
