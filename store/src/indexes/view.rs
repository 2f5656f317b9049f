//! A secondary index in a view.

use std::sync::Arc;

use tabularaft_schema::{FieldType, IndexDef, IndexError, IndexKeys, TableId};

use super::build_progress::BuildProgress;
use super::duplicates::{DuplicateFinder, Duplicates};
use super::entry::IndexBounds;
use super::entry_set::EntrySet;
use super::range::IndexEntries;
use super::scan::IndexScan;
use super::stored_entries::{ENTRY_OVERHEAD_BYTES, TREE_OVERHEAD_BYTES};
use crate::checkpoint::LeaseList;
use crate::error::StoreError;
use crate::table::disk_records::DiskRecords;

/// So many entries stand for the size of all entries of an index in memory.
const SAMPLE_ENTRIES: usize = 256;

/// A secondary index of a [`TableView`](crate::table::view::TableView), at the same log index as the records.
#[derive(Debug, Clone)]
pub struct IndexView {
    pub(crate) def: Arc<IndexDef>,
    pub(crate) active: bool,
    pub(crate) is_rebuilt: bool,
    pub(crate) keys: Result<Arc<IndexKeys>, Arc<IndexError>>,
    pub(crate) entries: ViewedEntries,
    /// `Some` while the entries are missing, or not where they belong.
    pub(crate) build: Option<Arc<BuildProgress>>,
}

#[derive(Debug, Clone)]
pub(crate) enum ViewedEntries {
    Memory(EntrySet),
    Stored(Arc<DiskRecords>),
    Missing,
}

/// Whether an index can be read on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum IndexState {
    /// It holds the entries of every record of its view.
    Ready,
    /// It is being built from the records.
    Building {
        /// How many records have been read.
        records: u64,
        /// How many there are to read; 0 before that is known.
        records_total: u64,
    },
    /// This program cannot find its values.
    Unavailable {
        /// Why not.
        why: Arc<IndexError>,
    },
}

impl IndexView {
    /// An index that its table does not have.
    pub(super) fn in_memory(def: &IndexDef, keys: IndexKeys, entries: EntrySet) -> Self {
        Self {
            def: Arc::new(def.clone()),
            active: false,
            is_rebuilt: false,
            keys: Ok(Arc::new(keys)),
            entries: ViewedEntries::Memory(entries),
            build: None,
        }
    }

    pub(crate) fn leased(&self, leases: &mut LeaseList, table: TableId) -> Self {
        let ViewedEntries::Stored(entries) = &self.entries else { return self.clone() };
        Self { entries: ViewedEntries::Stored(Arc::new(entries.leased(leases, table))), ..self.clone() }
    }

    pub(crate) fn without_stored_entries(&self) -> Self {
        if self.is_stored() { Self { entries: ViewedEntries::Missing, ..self.clone() } } else { self.clone() }
    }

    /// Whether it was in use, and is being built again for a changed layout.
    #[doc(hidden)]
    #[must_use]
    pub fn is_rebuilt(&self) -> bool {
        self.is_rebuilt && !self.is_ready()
    }

    /// Its definition.
    #[must_use]
    pub fn def(&self) -> &Arc<IndexDef> {
        &self.def
    }

    /// Whether the cluster may rely on it: an index that was added at run time is active once every node has built
    /// it.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.active
    }

    /// Whether it forbids two records with one value.
    #[must_use]
    pub fn is_enforced(&self) -> bool {
        self.active && self.def.unique
    }

    /// Whether it can be read on this node, which does not depend on [`is_active`](Self::is_active).
    #[must_use]
    pub fn state(&self) -> IndexState {
        match (&self.keys, &self.entries) {
            (Err(why), _) => IndexState::Unavailable { why: Arc::clone(why) },
            (Ok(_), ViewedEntries::Memory(_) | ViewedEntries::Stored(_)) => IndexState::Ready,
            (Ok(_), ViewedEntries::Missing) => {
                let (records, records_total) = self.progress().unwrap_or_default();
                IndexState::Building { records, records_total }
            }
        }
    }

    /// Whether it can be read on this node.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !matches!(self.entries, ViewedEntries::Missing)
    }

    /// Whether its entries are read from disk, so that a read may block and fail.
    #[must_use]
    pub fn is_stored(&self) -> bool {
        matches!(self.entries, ViewedEntries::Stored(_))
    }

    /// While a ready index is built again, as when it moves between memory and disk: how many records have been read, and how
    /// many there are to read. Both are 0 before the build begins.
    #[must_use]
    pub fn rebuild_progress(&self) -> Option<(u64, u64)> {
        self.progress().filter(|_| self.is_ready())
    }

    /// `Some` while its build on disk waits until the volume has this many free bytes.
    #[doc(hidden)]
    #[must_use]
    pub fn awaited_free_bytes(&self) -> Option<u64> {
        self.build.as_ref()?.awaited_free_bytes
    }

    /// How many entries it has; a record has one for each of its values.
    #[must_use]
    pub fn len(&self) -> usize {
        match &self.entries {
            ViewedEntries::Memory(entries) => entries.len(),
            ViewedEntries::Stored(entries) => usize::try_from(entries.len).unwrap_or(usize::MAX),
            ViewedEntries::Missing => 0,
        }
    }

    /// Whether it has no entry.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Bytes of heap that it takes, as an estimate. Those of a stored index are its changes since the last checkpoint.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match &self.entries {
            ViewedEntries::Memory(entries) => entries.heap_bytes(),
            ViewedEntries::Stored(entries) => entries.heap_bytes(),
            ViewedEntries::Missing => 0,
        }
    }

    /// Bytes that it takes on disk, as an estimate; 0 unless it [is stored](Self::is_stored).
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        match &self.entries {
            ViewedEntries::Stored(entries) => entries.bytes,
            ViewedEntries::Memory(_) | ViewedEntries::Missing => 0,
        }
    }

    /// About how much of a volume the build of this index as a stored index takes: the runs of the sort, and the tree.
    #[doc(hidden)]
    #[must_use]
    pub fn build_bytes(&self) -> u64 {
        let entries = self.len() as u64;
        let entry_bytes = if self.is_stored() {
            self.stored_bytes().saturating_sub(entries * ENTRY_OVERHEAD_BYTES as u64)
        } else {
            // From the end, because missing values come first.
            let sample = self.entries(&IndexBounds::ALL, true).take(SAMPLE_ENTRIES);
            let sample_bytes: usize =
                sample.map(|entry| entry.value().len() + entry.storage_key().len()).sum();
            entries * (sample_bytes / self.len().clamp(1, SAMPLE_ENTRIES)) as u64
        };
        2 * entry_bytes + entries * TREE_OVERHEAD_BYTES
    }

    /// How its values are found in a record; `None` if this program cannot.
    #[must_use]
    pub fn keys(&self) -> Option<&IndexKeys> {
        self.keys.as_ref().ok().map(Arc::as_ref)
    }

    /// The type of its values; `None` if this program does not know.
    #[must_use]
    pub fn value_type(&self) -> Option<&FieldType> {
        self.keys().map(IndexKeys::value_type)
    }

    /// Whether this encoded value represents a missing one. Even a unique index may hold any number of these.
    #[must_use]
    pub fn is_missing(&self, value: &[u8]) -> bool {
        self.keys().is_some_and(|keys| keys.is_missing(value))
    }

    /// The entries within the bounds, in the order of their values or in reverse. An index that is not ready has none:
    /// [`TableView::index`](crate::table::view::TableView::index) gives only ready ones.
    #[inline]
    #[must_use]
    pub fn try_entries(&self, bounds: &IndexBounds, reverse: bool) -> IndexScan<'_> {
        match (&self.entries, self.value_type()) {
            (ViewedEntries::Stored(entries), Some(value_type)) => {
                IndexScan::stored(entries.range(bounds.as_bytes(), reverse, None), value_type)
            }
            _ => IndexScan::in_memory(self.entries(bounds, reverse)),
        }
    }

    /// As [`try_entries`](Self::try_entries), for an index in memory.
    ///
    /// # Panics
    /// If the index [is stored](Self::is_stored): this iterator could not report a failed read.
    #[must_use]
    pub fn entries(&self, bounds: &IndexBounds, reverse: bool) -> IndexEntries<'_> {
        assert!(!self.is_stored(), "index {} is stored on disk: read it with try_entries", self.def.name);
        let entries = match &self.entries {
            ViewedEntries::Memory(entries) => Some(entries),
            ViewedEntries::Stored(_) | ViewedEntries::Missing => None,
        };
        IndexEntries::new(entries.zip(self.value_type()), bounds, reverse)
    }

    /// The values that occur more than once, of which the first `limit` are listed. Looks at all entries.
    ///
    /// # Errors
    /// The index is stored, and the disk cannot be read.
    pub fn try_duplicates(&self, limit: usize) -> Result<Duplicates, StoreError> {
        let mut finder = DuplicateFinder::new(limit);
        for entry in self.try_entries(&IndexBounds::ALL, false) {
            let entry = entry?;
            if !self.is_missing(entry.value()) {
                finder.push(entry.value(), entry.storage_key());
            }
        }
        Ok(finder.finish())
    }

    /// As [`try_duplicates`](Self::try_duplicates).
    ///
    /// # Panics
    /// If the index is stored, and the disk cannot be read.
    #[must_use]
    pub fn duplicates(&self, limit: usize) -> Duplicates {
        self.try_duplicates(limit).expect("only a stored index can fail, and try_duplicates reports that")
    }

    fn progress(&self) -> Option<(u64, u64)> {
        self.build.as_ref().map(|progress| progress.get())
    }
}
