//! One table at one log index, as this node holds it.

use std::borrow::Cow;
use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, Mutex, Weak};

use tabularaft_schema::{CopyMode, IndexValues, Key, Layout, TableDef, TableId, Upgrade};

use super::first_save::FirstSave;
use crate::copy::CopyChunk;
use crate::copy::chunk_writer::ChunkWriter;
use crate::entry::position::LogIndex;
use crate::error::StoreError;
use crate::indexes::{self, BuildProgress, IndexReadError, IndexState, IndexView};
use crate::maps::MemoryTable;
use crate::table::bag_key::key_of_storage_key;
use crate::table::bounds::{ALL_KEYS, KeyBounds};
use crate::table::content_digest::ContentDigest;
use crate::table::digest::TableDigest;
use crate::table::disk_records::DiskRecords;
use crate::table::migrated_record::record_of;
use crate::table::range::TableRange;
use crate::table::row::RowRef;
use crate::table::sorted_scan;
use crate::table::stored_record::StoredRecord;
use crate::table::visitor::try_visit;

/// An immutable state of one table. Reading it never waits for the writer to apply or to save changes.
pub struct TableView {
    pub(crate) id: TableId,
    pub(crate) def: Arc<TableDef>,
    pub(crate) layout: Arc<Layout>,
    pub(crate) mode: CopyMode,
    pub(crate) state: CopyState,
    pub(crate) records: Records,
    /// How records of former versions are read; `Some` while there may be any.
    pub(crate) upgrade: Option<Arc<Upgrade>>,
    pub(crate) indexes: Vec<IndexView>,
    pub(crate) added_at: Option<LogIndex>,
    pub(crate) restarted_at: Option<LogIndex>,
    pub(crate) first_save: FirstSave,
    pub(crate) refill: Option<Arc<BuildProgress>>,
    /// Leases of one state are one allocation, so that a source computes one digest for all its receivers.
    pub(crate) records_lease: Mutex<Weak<TableView>>,
}

/// Whether a copy can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CopyState {
    /// It holds every record of the table at the view's log index.
    Ready,
    /// Its records have not all arrived.
    Loading {
        /// A copy taken at this log index or later can be installed.
        floor: LogIndex,
        /// How much of the log is kept to be applied after the records have arrived.
        buffered_bytes: usize,
    },
}

/// Where the records are. Cloning shares everything.
#[derive(Clone)]
#[expect(clippy::large_enum_variant, reason = "a box would slow reads")]
pub(crate) enum Records {
    Memory(MemoryTable),
    Disk(DiskRecords),
}

impl TableView {
    /// The table's id, which outlives its name.
    pub fn id(&self) -> TableId {
        self.id
    }

    /// The table's definition.
    #[inline]
    pub fn def(&self) -> &Arc<TableDef> {
        &self.def
    }

    /// What the fields of its records mean.
    #[inline]
    pub fn layout(&self) -> &Arc<Layout> {
        &self.layout
    }

    /// How this node holds the table.
    pub fn mode(&self) -> CopyMode {
        self.mode
    }

    /// Whether the copy can be read.
    pub fn state(&self) -> CopyState {
        self.state
    }

    /// Whether the copy can be read.
    pub fn is_ready(&self) -> bool {
        self.state == CopyState::Ready
    }

    /// Whether the copy's records have yet to arrive.
    pub fn is_loading(&self) -> bool {
        !self.is_ready()
    }

    /// The entry that gave this node a copy of the existing table; `None` for a copy that came in another way.
    #[doc(hidden)]
    pub fn added_at(&self) -> Option<LogIndex> {
        self.added_at
    }

    /// The entry that started the table empty while this copy waited for records. Only the memory of the open store has it.
    #[doc(hidden)]
    pub fn restarted_at(&self) -> Option<LogIndex> {
        self.restarted_at
    }

    /// Whether the records are not in memory. After a change of the mode, that takes a while to follow.
    #[doc(hidden)]
    pub fn is_read_from_disk(&self) -> bool {
        matches!(self.records, Records::Disk(_))
    }

    /// While the records are on their way from disk into memory: how many have been read, and how many there are.
    #[doc(hidden)]
    pub fn refill_progress(&self) -> Option<(u64, u64)> {
        self.refill.as_ref().map(|progress| progress.get())
    }

    /// How many records the copy holds.
    pub fn len(&self) -> u64 {
        self.records.len()
    }

    /// Whether iterating goes in key order; sets in memory have no order.
    pub fn is_ordered(&self) -> bool {
        !matches!(self.records, Records::Memory(MemoryTable::Hashed(_)))
    }

    /// Whether the copy holds no record.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// An estimate of what the records take: heap where they lie in memory, keys and values where they lie on disk.
    pub fn bytes(&self) -> u64 {
        match &self.records {
            Records::Memory(records) => records.heap_bytes() as u64,
            Records::Disk(records) => records.bytes,
        }
    }

    /// The secondary indexes, in the order of the definition, ready or not.
    pub fn indexes(&self) -> &[IndexView] {
        &self.indexes
    }

    /// A secondary index, to be read.
    ///
    /// # Errors
    /// There is none of this name, it is being built, this program lacks its function, or the table is still loading.
    pub fn index(&self, name: &str) -> Result<&IndexView, StoreError> {
        self.readable()?;
        Ok(self.readable_index(name)?)
    }

    fn readable_index(&self, name: &str) -> Result<&IndexView, IndexReadError> {
        let (table, index) = (|| self.def.name.clone(), || name.to_owned());
        let Some(found) = self.indexes.iter().find(|known| known.def().name == name) else {
            let known: Vec<&str> = self.indexes.iter().map(|known| known.def().name.as_str()).collect();
            return Err(IndexReadError::NoSuchIndex {
                table: table(),
                index: index(),
                known: known.join(", "),
            });
        };
        match found.state() {
            IndexState::Ready => Ok(found),
            IndexState::Building { records, records_total } => {
                Err(IndexReadError::Building { table: table(), index: index(), records, records_total })
            }
            IndexState::Unavailable { why } => Err(IndexReadError::Unavailable { why: why.to_string() }),
        }
    }

    /// Computes the encoded values of a record for one of the table's indexes.
    pub fn index_values(&self, index: &IndexView, record: &[u8], values: &mut IndexValues) {
        let Some(keys) = index.keys() else { return values.clear() };
        let row = RowRef::new(0, None, record).with_record_version(self.def.shape.version);
        indexes::values_of(&self.def, self.upgrade.as_deref(), keys, row, values);
    }

    /// Bytes of all keys and records, exactly, wherever they lie.
    pub fn payload_bytes(&self) -> u64 {
        match &self.records {
            Records::Memory(records) => records.payload_bytes() as u64,
            Records::Disk(records) => records.bytes,
        }
    }

    /// The records whose storage keys begin with `prefix`.
    pub fn prefix(&self, prefix: &[u8]) -> TableRange<'_> {
        let end = Key::successor_of_prefix(prefix);
        let end = end.as_ref().map_or(Bound::Unbounded, |end| Bound::Excluded(end.as_bytes()));
        self.range((Bound::Included(prefix), end), false, None)
    }

    /// At most `limit` records between two bounds on storage keys, in key order or in reverse.
    ///
    /// A set in memory has no order: all its records are read, those within the bounds are returned in no
    /// particular order, and `reverse` has no effect. Errors are returned as items.
    pub fn range(&self, bounds: KeyBounds<'_>, reverse: bool, limit: Option<usize>) -> TableRange<'_> {
        if let Err(error) = self.readable() {
            return TableRange::failed(error);
        }
        self.records.range(bounds, reverse, limit)
    }

    /// As [`range`](Self::range), in key order or in reverse whatever the table's kind.
    ///
    /// Of a set in memory all records are read, unless the bounds are one key, and those within the bounds are
    /// sorted; with a limit, no more than twice as many as it are held at once.
    pub fn in_key_order(&self, bounds: KeyBounds<'_>, reverse: bool, limit: Option<usize>) -> TableRange<'_> {
        match &self.records {
            Records::Memory(records) if self.is_ready() && !self.is_ordered() => {
                if let Some(key) = only_key(bounds) {
                    let found = records.get(key).filter(|_| limit != Some(0));
                    return TableRange::one(found.map(|row| StoredRecord::owned(key.to_vec(), row.to_row())));
                }
                TableRange::sorted(sorted_scan::first(records.iter(), bounds, reverse, limit))
            }
            _ => self.range(bounds, reverse, limit),
        }
    }

    /// The records that follow `key` in the view's own order, which is key order unless the table is a set in
    /// memory. Resumes an iteration over this view after the last key it returned.
    pub fn rows_after(&self, key: Option<&[u8]>) -> TableRange<'_> {
        match self.readable() {
            Ok(()) => self.records.iter_after(key),
            Err(error) => TableRange::failed(error),
        }
    }

    /// All records, in key order unless the table is a set in memory.
    pub fn rows(&self) -> TableRange<'_> {
        self.range(ALL_KEYS, false, None)
    }

    /// The bytes of the record in the table's present shape: those of a former version are migrated.
    ///
    /// # Errors
    /// The record is of a former version, and this program lacks the migration, or it refuses the record.
    pub fn record_bytes<'r>(&self, record: &'r StoredRecord<'_>) -> Result<Cow<'r, [u8]>, StoreError> {
        self.record_of(record.row())
    }

    /// As [`record_bytes`](Self::record_bytes), of a row.
    ///
    /// # Errors
    /// As [`record_bytes`](Self::record_bytes).
    #[inline]
    pub fn record_of<'r>(&self, row: RowRef<'r>) -> Result<Cow<'r, [u8]>, StoreError> {
        if row.record_version() == self.def.shape.version {
            Ok(Cow::Borrowed(row.value()))
        } else {
            self.migrated(row)
        }
    }

    #[cold]
    fn migrated<'r>(&self, row: RowRef<'r>) -> Result<Cow<'r, [u8]>, StoreError> {
        Ok(record_of(&self.def, self.upgrade.as_deref(), row)?)
    }

    /// How records of former versions are read; `None` if there are none.
    pub fn upgrade(&self) -> Option<&Upgrade> {
        self.upgrade.as_deref()
    }

    /// The encoded key of the record: in a bag it is only the beginning of the storage key.
    pub fn record_key<'r>(&self, record: &'r StoredRecord<'_>) -> &'r [u8] {
        key_of_storage_key(&self.def, record.key())
    }

    /// The digest of all records. Reads all of them.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn digest(&self) -> Result<TableDigest, StoreError> {
        let mut digest = TableDigest::default();
        self.visit_rows(ALL_KEYS, &mut |key, row| {
            digest.add_row(key, row);
            ControlFlow::Continue(())
        })?;
        Ok(digest)
    }

    /// The digest of the content of all records, which does not depend on the writes that led to it. Reads all of
    /// them.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn content_digest(&self) -> Result<ContentDigest, StoreError> {
        let mut digest = ContentDigest::default();
        let add = |_: &[u8], row: RowRef<'_>| {
            digest.add(&self.record_of(row)?);
            Ok(ControlFlow::Continue(()))
        };
        try_visit(|each| self.visit_rows(ALL_KEYS, each), add).map(|_| digest)
    }

    /// The records that follow `cursor` (all, if there is none) in this view's own order, up to about `bytes_max`,
    /// packed to be sent. Nothing is kept between calls, so that a broken stream resumes from its last cursor as long
    /// as the view is held.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn chunk_after(&self, cursor: Option<&[u8]>, bytes_max: usize) -> Result<CopyChunk, StoreError> {
        let mut chunk = ChunkWriter::new(bytes_max);
        self.visit_rows_after(cursor, &mut |key, row| {
            if chunk.push(key, row) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(chunk.finish(self.id, cursor))
    }

    /// What the order of the chunks' records depends on, if this is a set in memory. For
    /// [`TableBuilder::expect_order`](crate::TableBuilder::expect_order).
    #[doc(hidden)]
    pub fn order_seed(&self) -> Option<u64> {
        match &self.records {
            Records::Memory(MemoryTable::Hashed(map)) => Some(map.seed()),
            _ => None,
        }
    }

    #[inline]
    pub(super) fn readable(&self) -> Result<(), StoreError> {
        match self.state {
            CopyState::Ready => Ok(()),
            CopyState::Loading { .. } => Err(StoreError::TableLoading { table: self.def.name.clone() }),
        }
    }
}

/// The one key between the bounds, if there is only one for certain.
fn only_key(bounds: KeyBounds<'_>) -> Option<&[u8]> {
    match bounds {
        (Bound::Included(low), Bound::Included(high)) if low == high => Some(low),
        _ => None,
    }
}

impl Records {
    pub(crate) fn len(&self) -> u64 {
        match self {
            Records::Memory(records) => records.len() as u64,
            Records::Disk(records) => records.len,
        }
    }

    pub(crate) fn range(&self, bounds: KeyBounds<'_>, reverse: bool, limit: Option<usize>) -> TableRange<'_> {
        match self {
            Records::Memory(records) => match records.range(bounds) {
                Some(range) => TableRange::ordered(range, reverse, limit),
                None => TableRange::filtered(records.iter(), bounds, limit),
            },
            Records::Disk(records) => records.range(bounds, reverse, limit),
        }
    }

    fn iter_after(&self, cursor: Option<&[u8]>) -> TableRange<'_> {
        match self {
            Records::Memory(records) => TableRange::filtered(records.iter_after(cursor), ALL_KEYS, None),
            Records::Disk(_) => {
                let low = cursor.map_or(Bound::Unbounded, Bound::Excluded);
                self.range((low, Bound::Unbounded), false, None)
            }
        }
    }
}

impl std::fmt::Debug for TableView {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TableView")
            .field("table", &self.def.name)
            .field("mode", &self.mode)
            .field("state", &self.state)
            .field("records", &self.len())
            .finish_non_exhaustive()
    }
}
