//! Changes of a disc-only table that its checkpoint does not hold yet.

use crate::maps::OrderedMap;
use crate::table::noted_gaps::NotedGaps;
use crate::table::record_change::RecordChange;
use crate::table::row::RowRef;

/// An overlay of records and deletions over an older state. Cloning shares everything.
#[derive(Clone, Default)]
pub(crate) struct Overlay {
    /// The older state is not used any more: the table was cleared or is new.
    whole: bool,
    puts: OrderedMap,
    /// Keys without a record; disjoint from the keys of `puts`. The rows are empty.
    deletes: OrderedMap,
    /// Only a shortcut for scans: a deleted key need not be in one. They are true only as long as no key leaves both maps.
    pub(super) gaps: NotedGaps,
}

/// What an overlay contains for a key.
pub(crate) enum Overlaid<'a> {
    /// There is this record.
    Record(RowRef<'a>),
    /// There is no record.
    Nothing,
    /// The older state decides.
    Unchanged,
}

impl Overlay {
    /// The changes that make up a table's whole content.
    pub(crate) fn whole() -> Self {
        Self { whole: true, ..Self::default() }
    }

    /// The two maps have no key in common.
    pub(crate) fn of(whole: bool, puts: OrderedMap, deletes: OrderedMap) -> Self {
        Self { whole, puts, deletes, gaps: NotedGaps::default() }
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.whole
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.whole && self.puts.is_empty() && self.deletes.is_empty()
    }

    pub(crate) fn get(&self, key: &[u8]) -> Overlaid<'_> {
        match self.puts.get(key) {
            Some(row) => Overlaid::Record(row),
            None if self.whole || self.deletes.get(key).is_some() => Overlaid::Nothing,
            None => Overlaid::Unchanged,
        }
    }

    pub(crate) fn apply(&mut self, change: RecordChange<'_>) {
        match change {
            RecordChange::Put { key, row } => self.put(key, row),
            RecordChange::Delete { key } => self.delete(key),
            RecordChange::Clear => *self = Self::whole(),
        }
    }

    pub(crate) fn put(&mut self, key: &[u8], row: RowRef<'_>) {
        self.gaps.advance();
        self.puts.insert(key, row);
        if !self.deletes.is_empty() {
            self.deletes.remove(key);
        }
    }

    pub(crate) fn delete(&mut self, key: &[u8]) {
        self.gaps.advance();
        self.puts.remove(key);
        if !self.whole {
            self.deletes.insert(key, RowRef::EMPTY);
        }
    }

    pub(crate) fn puts(&self) -> &OrderedMap {
        &self.puts
    }

    /// The deleted keys, with empty rows.
    pub(crate) fn deletions(&self) -> &OrderedMap {
        &self.deletes
    }

    /// Changes that put an empty row under each key that these changes delete.
    pub(crate) fn deletions_as_puts(&self) -> Self {
        Self::of(false, self.deletes.clone(), OrderedMap::new())
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.puts.heap_bytes() + self.deletes.heap_bytes() + self.gaps.heap_bytes()
    }

    /// The deleted keys in order.
    pub(crate) fn deleted_keys(&self) -> impl Iterator<Item = &[u8]> {
        self.deletes.iter().map(|(key, _)| key)
    }
}
