//! What a transaction has read: the guards of its request.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, RangeBounds};

use bytes::Bytes;
use tabularaft_engine::write::hot::marks;
use tabularaft_engine::write::{Guard, RecordKey, Space, bound_bytes};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::TableId;

/// The records and ranges that were read, each once.
#[derive(Debug, Default)]
pub(super) struct Reads {
    /// Versions by storage key; zero: there was no record.
    records: BTreeMap<(TableId, Bytes), u64>,
    /// Versions of the further records that scans of indexes have visited. The planner decides how many these are, so
    /// they never make a transaction too large.
    visited: BTreeMap<(TableId, Bytes), u64>,
    /// Contents by storage key, of records that were read after the leader had decided them, but perhaps before
    /// their commit.
    contents: BTreeMap<(TableId, Bytes), Option<Bytes>>,
    pub(super) ranges: Vec<Range>,
    tokens: Vec<Guard>,
    bytes: usize,
}

/// A range of storage keys or of entries of an index, of the view that the transaction reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Range {
    pub(super) table: TableId,
    pub(super) space: Space,
    pub(super) low: Bound<Bytes>,
    pub(super) high: Bound<Bytes>,
    pub(super) reverse: bool,
}

impl Range {
    /// The lock for all scans that begin where this one does.
    pub(super) fn mark(&self) -> RecordKey {
        marks::scan(self.table, &self.space, if self.reverse { &self.high } else { &self.low })
    }

    pub(super) fn may_have_found(&self, (table, key): &RecordKey) -> bool {
        let keys = (self.low.as_ref(), self.high.as_ref());
        self.table == *table && (self.space != Space::Primary || RangeBounds::<Bytes>::contains(&keys, key))
    }
}

/// What a transaction may still read within its limits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Room {
    pub(super) records: usize,
    pub(super) bytes: usize,
}

impl Reads {
    pub(super) fn record(&mut self, table: TableId, key: &Bytes, version: u64) {
        let before = self.records.insert((table, key.clone()), version);
        self.bytes += if before.is_none() { key.len() + 16 } else { 0 };
    }

    pub(super) fn visit(&mut self, table: TableId, key: Bytes, version: u64) {
        self.visited.insert((table, key), version);
    }

    pub(super) fn content(&mut self, table: TableId, key: &Bytes, record: Option<Bytes>) {
        let bytes = key.len() + record.as_ref().map_or(0, Bytes::len) + 16;
        let before = self.contents.insert((table, key.clone()), record);
        self.bytes += if before.is_none() { bytes } else { 0 };
    }

    pub(super) fn range(&mut self, range: Range) {
        if self.ranges.last() != Some(&range) {
            self.bytes += bound_bytes(&range.low) + bound_bytes(&range.high) + 24;
            self.ranges.push(range);
        }
    }

    pub(super) fn token(&mut self, guard: &Guard) {
        if !self.tokens.contains(guard) {
            self.bytes += guard.bytes();
            self.tokens.push(guard.clone());
        }
    }

    pub(super) fn tables(&self) -> impl Iterator<Item = TableId> {
        let of_records = self.records.keys().chain(self.contents.keys()).map(|(table, _)| *table);
        of_records.chain(self.ranges.iter().map(|range| range.table))
    }

    pub(super) fn count(&self) -> usize {
        self.records.len() + self.contents.len() + self.ranges.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The guards, of reads in a view whose last version is `at`.
    pub(super) fn into_guards(mut self, at: u64, room: Room) -> Vec<Guard> {
        self.guard_visited(room);

        let records = self.records.into_iter();
        let records = records.map(|((table, key), version)| Guard::Unchanged { table, key, version });
        let contents = self.contents.into_iter();
        let contents = contents.map(|((table, key), record)| Guard::Content { table, key, record });
        let range = |Range { table, space, low, high, .. }| Guard::Range { table, space, low, high, at };
        self.tokens
            .into_iter()
            .chain(records)
            .chain(contents)
            .chain(self.ranges.into_iter().map(range))
            .collect()
    }

    /// Guards each visited record, or their whole tables if the records do not fit.
    fn guard_visited(&mut self, room: Room) {
        let mut visited = std::mem::take(&mut self.visited);
        visited.retain(|key, _| !self.records.contains_key(key));

        let bytes: usize = visited.keys().map(|(_, key)| key.len() + 16).sum();
        if visited.len() <= room.records && bytes <= room.bytes {
            return self.records.extend(visited);
        }

        for table in visited.into_keys().map(|(table, _)| table).lean_collect::<BTreeSet<_>>() {
            // The whole table takes the place of its ranges, so the request does not grow.
            self.ranges.retain(|range| range.table != table);
            let (low, high) = (Bound::Unbounded, Bound::Unbounded);
            self.range(Range { table, space: Space::Primary, low, high, reverse: false });
        }
    }
}
