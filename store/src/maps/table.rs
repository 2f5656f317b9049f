use std::ops::Bound;

use super::hashed::STAGED_KEYS;
use super::sorted::{SortedKey, read_sorted};
use super::{HashedIter, HashedMap, OrderedMap, OrderedRange};
use crate::table::row::{Row, RowRef};

/// The records of one table in memory, in the structure its kind asks for. A clone takes nanoseconds.
#[derive(Clone, Debug)]
pub enum MemoryTable {
    /// A set: fastest by key, in no useful order.
    Hashed(HashedMap),
    /// An ordered set or a bag: in key order.
    Ordered(OrderedMap),
}

impl MemoryTable {
    /// An empty table for a set.
    #[must_use]
    pub fn hashed() -> Self {
        Self::Hashed(HashedMap::new())
    }

    /// An empty table for an ordered set or a bag.
    #[must_use]
    pub fn ordered() -> Self {
        Self::Ordered(OrderedMap::new())
    }

    /// How many records the table holds.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Hashed(map) => map.len(),
            Self::Ordered(map) => map.len(),
        }
    }

    /// Whether the table holds no record.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Bytes of heap this version reaches, as an estimate; what clones share is counted in each.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        match self {
            Self::Hashed(map) => map.heap_bytes(),
            Self::Ordered(map) => map.heap_bytes(),
        }
    }

    /// Bytes of all keys and values, exactly.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        match self {
            Self::Hashed(map) => map.payload_bytes(),
            Self::Ordered(map) => map.payload_bytes(),
        }
    }

    /// The row under `key`.
    #[must_use]
    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<RowRef<'_>> {
        match self {
            Self::Hashed(map) => map.get(key),
            Self::Ordered(map) => map.get(key),
        }
    }

    /// Puts `row` under `key` and returns the row it replaces.
    pub fn insert(&mut self, key: &[u8], row: RowRef<'_>) -> Option<Row> {
        match self {
            Self::Hashed(map) => map.insert(key, row),
            Self::Ordered(map) => map.insert(key, row),
        }
    }

    /// Takes the row under `key` out of the table.
    pub fn remove(&mut self, key: &[u8]) -> Option<Row> {
        match self {
            Self::Hashed(map) => map.remove(key),
            Self::Ordered(map) => map.remove(key),
        }
    }

    /// All records, in the table's own order.
    #[must_use]
    pub fn iter(&self) -> TableIter<'_> {
        match self {
            Self::Hashed(map) => TableIter::Hashed(map.iter()),
            Self::Ordered(map) => TableIter::Ordered(map.iter()),
        }
    }

    /// Prepares lookups or writes of the first [`STAGED_KEYS`](super::STAGED_KEYS) keys, where the structure gains from that.
    pub(crate) fn prefetch<'k>(&self, keys: impl Iterator<Item = &'k [u8]>, writes: bool) {
        if let Self::Hashed(map) = self {
            map.prefetch(keys, writes);
        }
    }

    /// Calls `read` with all records in key order.
    pub(crate) fn sorted<'a, T>(
        &'a self,
        read: impl FnOnce(&mut dyn Iterator<Item = (&'a [u8], RowRef<'a>)>) -> T,
    ) -> T {
        match self {
            Self::Hashed(map) => read_sorted(map, read),
            Self::Ordered(map) => read(&mut map.iter()),
        }
    }

    /// The records that follow `key` in the table's own order, or all of them.
    ///
    /// Resumes an iteration over one version after the last key it returned, for both kinds; see
    /// [`HashedMap::iter_after`] for what the order of a set depends on.
    #[must_use]
    pub fn iter_after(&self, key: Option<&[u8]>) -> TableIter<'_> {
        match (self, key) {
            (_, None) => self.iter(),
            (Self::Hashed(map), Some(key)) => TableIter::Hashed(map.iter_after(key)),
            (Self::Ordered(map), Some(key)) => {
                TableIter::Ordered(map.range((Bound::Excluded(key), Bound::Unbounded)))
            }
        }
    }

    /// The records between two bounds in key order; `None` if the table has no key order.
    #[must_use]
    pub fn range(&self, bounds: (Bound<&[u8]>, Bound<&[u8]>)) -> Option<OrderedRange<'_>> {
        let Self::Ordered(map) = self else { return None };
        Some(map.range(bounds))
    }
}

/// The records of a [`MemoryTable`] in its own order.
#[derive(Clone)]
pub enum TableIter<'a> {
    /// Of a set.
    Hashed(HashedIter<'a>),
    /// Of an ordered set or a bag.
    Ordered(OrderedRange<'a>),
}

impl<'a> Iterator for TableIter<'a> {
    type Item = (&'a [u8], RowRef<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::Hashed(iter) => iter.next(),
            Self::Ordered(iter) => iter.next(),
        }
    }
}

/// The keys, each with its row if the table has one.
pub(crate) fn in_key_order<'a>(
    keys: &[SortedKey<'a>],
    table: &'a MemoryTable,
) -> impl Iterator<Item = (&'a [u8], Option<RowRef<'a>>)> {
    keys.chunks(STAGED_KEYS).flat_map(move |staged| {
        let keys = staged.iter().map(|(_, key)| *key);
        std::hint::black_box(keys.clone().filter_map(<[u8]>::first).fold(0, |all, byte| all ^ byte));
        table.prefetch(keys.clone(), false);
        keys.map(move |key| (key, table.get(key)))
    })
}
