//! One secondary index as the writer has it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tabularaft_schema::{IndexDef, IndexError, IndexKeys, Layout, TableDef};

use super::entry_set::{EntryChanges, EntrySet};
use super::view::{IndexView, ViewedEntries};

/// An index with its entries, which may still have to be built.
pub(crate) struct SecondaryIndex {
    pub(crate) def: Arc<IndexDef>,
    /// Whether the index is complete wherever the cluster needs it, so that its uniqueness can be enforced.
    pub(crate) active: bool,
    pub(crate) keys: Result<Arc<IndexKeys>, Arc<IndexError>>,
    pub(crate) content: Content,
    /// Whether it was in use before a change of the layout discarded its entries.
    pub(crate) is_rebuilt: bool,
}

/// The entries of an index.
pub(crate) enum Content {
    /// Those of all records.
    Ready(EntrySet),
    /// None yet: they have to be built from the records.
    Wanted,
    /// Being built from the records of an earlier view.
    Building(Building),
}

/// An index that is being built.
pub(crate) struct Building {
    /// Distinguishes this attempt from an earlier one that was cancelled.
    pub(crate) ticket: u64,
    /// How the entries have changed since that view, or since the builder last asked.
    pub(crate) since: EntryChanges,
    pub(crate) progress: Arc<BuildProgress>,
}

/// How far the building of an index is.
#[derive(Debug, Default)]
pub(crate) struct BuildProgress {
    records: AtomicU64,
    records_total: u64,
}

impl BuildProgress {
    pub(crate) fn new(records_total: u64) -> Self {
        Self { records: AtomicU64::new(0), records_total }
    }

    pub(crate) fn reached(&self, records: u64) {
        self.records.store(records, Ordering::Relaxed);
    }

    /// Records read so far, and how many there are to read.
    pub(crate) fn get(&self) -> (u64, u64) {
        (self.records.load(Ordering::Relaxed), self.records_total)
    }
}

impl SecondaryIndex {
    pub(crate) fn new(table: &TableDef, layout: &Arc<Layout>, def: &IndexDef, content: Content) -> Self {
        let keys = IndexKeys::with_layout(table, layout, def).map(Arc::new).map_err(Arc::new);
        Self { def: Arc::new(def.clone()), active: true, keys, content, is_rebuilt: false }
    }

    /// Whether its building has to be started.
    pub(crate) fn is_wanted(&self) -> bool {
        matches!(self.content, Content::Wanted) && self.keys.is_ok()
    }

    /// How its values are found, if it follows changes of the records.
    pub(crate) fn followed(&self) -> Option<&Arc<IndexKeys>> {
        match self.content {
            Content::Wanted => None,
            Content::Ready(_) | Content::Building(_) => self.keys.as_ref().ok(),
        }
    }

    pub(crate) fn insert(&mut self, value: &[u8], storage_key: &[u8], scratch: &mut Vec<u8>) {
        match &mut self.content {
            Content::Ready(entries) => entries.insert(value, storage_key, scratch),
            Content::Building(building) => building.since.insert(value, storage_key, scratch),
            Content::Wanted => {}
        }
    }

    pub(crate) fn remove(&mut self, value: &[u8], storage_key: &[u8], scratch: &mut Vec<u8>) {
        match &mut self.content {
            Content::Ready(entries) => entries.remove(value, storage_key, scratch),
            Content::Building(building) => building.since.remove(value, storage_key, scratch),
            Content::Wanted => {}
        }
    }

    /// All records were deleted.
    pub(crate) fn clear(&mut self) {
        match &mut self.content {
            Content::Building(building) => building.since = EntryChanges::cleared(),
            Content::Ready(_) | Content::Wanted => self.content = Content::Ready(EntrySet::default()),
        }
    }

    pub(crate) fn view(&self) -> IndexView {
        let entries = match &self.content {
            _ if self.keys.is_err() => ViewedEntries::Building(Arc::default()),
            Content::Ready(entries) => ViewedEntries::Ready(entries.clone()),
            Content::Building(building) => ViewedEntries::Building(Arc::clone(&building.progress)),
            Content::Wanted => ViewedEntries::Building(Arc::default()),
        };
        IndexView {
            def: Arc::clone(&self.def),
            active: self.active,
            is_rebuilt: self.is_rebuilt,
            keys: self.keys.clone(),
            entries,
        }
    }
}
