use super::cells::Write;
use super::hashing::Hashing;
use super::map::{HashedMap, STAGED_KEYS};
use super::ordered_fill::OrderedFill;
use crate::maps::record::{read_record, small, split_key, touch_front, write_record};
use crate::table::row::RowRef;

/// A batch has this part of the map's size. With smaller ones, pages are copied more often. Larger ones take more memory,
/// which most allocators keep afterwards.
const BATCH_DIVISOR: usize = 3;
const BATCH_BYTES_MIN: usize = 2 << 20;
const BATCH_BYTES_MAX: usize = 1 << 30;

/// Builds a [`HashedMap`] from records in any order, faster than inserting them: it gathers them in batches, and copies each
/// page once for a batch.
///
/// ```
/// use tabularaft_store::{RowRef, maps::HashedBuilder};
///
/// let mut builder = HashedBuilder::new();
/// builder.push(b"b", RowRef::new(1, None, b"first"));
/// builder.push(b"a", RowRef::new(2, None, b"second"));
/// builder.push(b"b", RowRef::new(3, None, b"instead"));
/// let map = builder.finish();
/// assert_eq!(map.len(), 2);
/// assert_eq!(map.get(b"b").map(|row| row.value()), Some(b"instead".as_slice()));
/// ```
pub struct HashedBuilder {
    map: HashedMap,
    batch: RecordBatch,
    /// `Some` as long as the records come in the order of the map.
    in_order: Option<OrderedFill>,
}

/// Records that are put into a map together.
pub(crate) struct RecordBatch {
    hashing: Hashing,
    records: Vec<u8>,
    entries: Vec<Entry>,
    bytes_max: usize,
}

#[derive(Clone, Copy)]
struct Entry {
    hash: u32,
    start: u32,
    end: u32,
}

impl HashedBuilder {
    /// A builder without records, for a map that hashes with the seed of this process.
    #[must_use]
    pub fn new() -> Self {
        Self::adding_to(HashedMap::new())
    }

    pub(in crate::maps) fn adding_to(map: HashedMap) -> Self {
        Self { batch: RecordBatch::for_map(&map), map, in_order: None }
    }

    /// A builder for the records of a map with this seed and size, in that map's order. Another order only takes longer.
    pub(crate) fn in_order_of(seed: u64, records: u64, payload_bytes: u64) -> Self {
        let (fill, map) = OrderedFill::new(seed, records, payload_bytes);
        Self { in_order: Some(fill), ..Self::adding_to(map) }
    }

    /// Adds a record, in place of one with the same key that was pushed before.
    pub fn push(&mut self, key: &[u8], row: RowRef<'_>) {
        if self.in_order.as_mut().is_some_and(|fill| fill.push(&mut self.map, key, row)) {
            return;
        }
        self.end_order();

        self.batch.push(key, row);
        if self.batch.is_full() {
            self.batch.empty_into(&mut self.map);
            self.batch = RecordBatch::for_map(&self.map);
        }
    }

    fn end_order(&mut self) {
        if let Some(fill) = self.in_order.take() {
            fill.finish(&mut self.map);
        }
    }

    /// The map of all records pushed.
    #[must_use]
    pub fn finish(mut self) -> HashedMap {
        self.end_order();
        self.batch.empty_into(&mut self.map);
        self.map
    }
}

impl Default for HashedBuilder {
    fn default() -> Self {
        Self::new()
    }
}

impl RecordBatch {
    pub(crate) fn for_map(map: &HashedMap) -> Self {
        let bytes_max = (map.heap_bytes() / BATCH_DIVISOR).clamp(BATCH_BYTES_MIN, BATCH_BYTES_MAX);
        // A small table needs no room in advance.
        let room = if map.is_empty() { 0 } else { bytes_max + bytes_max / 16 };
        Self { hashing: map.hashing(), records: Vec::with_capacity(room), entries: Vec::new(), bytes_max }
    }

    pub(crate) fn push(&mut self, key: &[u8], row: RowRef<'_>) {
        let start = small(self.records.len());
        write_record(&mut self.records, key, row);
        self.entries.push(Entry { hash: self.hashing.hash(key), start, end: small(self.records.len()) });
    }

    pub(crate) fn is_full(&self) -> bool {
        self.records.len() >= self.bytes_max
    }

    /// Puts the records into the map for which the batch was made.
    pub(crate) fn empty_into(&mut self, map: &mut HashedMap) {
        let Self { records, entries, .. } = self;
        let record = |entry: &Entry| records.split_at(entry.end as usize).0.split_at(entry.start as usize).1;
        let key = |entry: &Entry| split_key(record(entry)).0;
        entries.sort_unstable_by_key(|entry| entry.hash);
        // Of the records with one key the last one stays.
        for same in entries.chunk_by_mut(|left, right| left.hash == right.hash).filter(|same| same.len() > 1)
        {
            same.sort_unstable_by(|left, right| key(left).cmp(key(right)).then(right.start.cmp(&left.start)));
        }
        entries.dedup_by(|entry, kept| entry.hash == kept.hash && key(entry) == key(kept));
        let staged = entries.chunks(STAGED_KEYS).flat_map(|entries| {
            std::hint::black_box(entries.iter().map(|entry| touch_front(record(entry))).sum::<usize>());
            entries
        });
        map.put_sorted(staged.map(|entry| {
            let (key, row) = read_record(record(entry));
            Write { hash: entry.hash, key, row: Some(row) }
        }));
        records.clear();
        entries.clear();
    }
}
