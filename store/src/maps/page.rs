//! A page: some records, sorted and packed into one shared allocation.
//!
//! ```text
//! count: u32 | prefix_len: u32 | entries: count × (end: u32, head: u32) | key length, key, row | key length, key, row | …
//! ```
//!
//! Records sort by (head, key). The head is four bytes that stand for the key in comparisons. A search reads the
//! entries, which lie side by side and are loaded into the cache together, and then one record. The map defines the
//! head and the prefix length: ordered maps take the key bytes after those that all keys of the page share and store how many
//! these are, hashed maps take the key's hash and store how many leading bits of it the page covers.
//!
//! Packing beats one allocation per record in three ways: it takes less memory, scans run through memory in order, and a
//! copy of a page is one `memcpy` instead of an atomic increment on a cold cache line for each of its records.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use super::heap;
use super::record::{fill_record, read_record, record_bytes, small, split_key, take, touch, touch_front};
use crate::table::row::{Row, RowRef};

const FRONT_BYTES: usize = 8;
const ENTRY_BYTES: usize = 8;

/// A page splits when it is larger than this and holds more than one record. A record larger than this has a page of
/// its own, so that writes beside it need not copy it.
pub(super) const PAGE_BYTES: usize = 4096 - 32;

/// How many entries around its expected place are searched for a hash at once.
const NEAR_ENTRIES: usize = 24;

/// Sorted records in one shared allocation; cloning shares it.
#[derive(Clone)]
pub(super) struct Page {
    bytes: Arc<[u8]>,
}

/// The sections of a page.
#[derive(Clone, Copy, Default)]
pub(super) struct Parts<'a> {
    entries: &'a [Entry],
    records: &'a [u8],
}

/// As a little-endian number: in the upper half the record's head, in the lower where it ends among the records.
type Entry = [u8; ENTRY_BYTES];

impl Page {
    /// A page of records that have these heads, and end at these offsets.
    pub(super) fn of(
        heads: impl Iterator<Item = u32>,
        ends: &[usize],
        records: &[u8],
        prefix_len: u32,
    ) -> Self {
        Self::build(ends.len(), records.len(), prefix_len, |entries, room| {
            entries.iter_mut().zip(heads.zip(ends)).for_each(|(room, (head, end))| *room = entry(head, *end));
            room.copy_from_slice(records);
        })
    }

    pub(super) fn len(&self) -> usize {
        self.front().0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn prefix_len(&self) -> u32 {
        self.front().1
    }

    /// Length of the page itself, without what the allocator adds.
    pub(super) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        heap::slice_bytes(&self.bytes)
    }

    /// Whether the page is too large to be copied at each write, and can be made smaller.
    pub(super) fn is_oversize(&self) -> bool {
        self.bytes.len() > PAGE_BYTES && self.len() > 1
    }

    /// Loads the cache line that holds the reference count, so that many of them can be loaded at once.
    pub(super) fn touch(&self) -> usize {
        Arc::strong_count(&self.bytes)
    }

    /// Loads the front of the page, with the entries of a usual page.
    #[inline]
    pub(super) fn touch_entries(&self) -> usize {
        touch_front(&self.bytes)
    }

    /// Loads this many bytes of the page, as far as it has them.
    pub(super) fn touch_first(&self, bytes: usize) -> usize {
        touch(self.bytes.get(..bytes).unwrap_or(&self.bytes))
    }

    /// Loads the records at these positions, as far as there are any.
    #[inline]
    pub(super) fn touch_records(&self, positions: Range<usize>) -> usize {
        let (parts, end) = (self.parts(), positions.end.min(self.len()));
        touch(
            parts
                .records
                .get(parts.record_start(positions.start)..parts.record_start(end))
                .unwrap_or_default(),
        )
    }

    /// The position of the record with this head and key, or where it would have to be inserted.
    #[inline]
    pub(super) fn find(&self, head: u32, key: &[u8]) -> Result<usize, usize> {
        let parts = self.parts();
        parts.find_from(heads_below(parts.entries, head), head, key)
    }

    /// The sections of a page that has `count` records, without a wait for its first cache line.
    #[inline]
    pub(super) fn parts_of(&self, count: usize) -> Parts<'_> {
        let (entries, records) = after(&self.bytes, FRONT_BYTES).split_at(count * ENTRY_BYTES);
        Parts { entries: entries.as_chunks().0, records }
    }

    /// The key and the row at a position below `len`.
    #[inline(always)]
    pub(super) fn record(&self, position: usize) -> (&[u8], RowRef<'_>) {
        read_record(self.parts().record(position))
    }

    #[inline]
    pub(super) fn row(&self, position: usize) -> RowRef<'_> {
        self.record(position).1
    }

    #[inline]
    pub(super) fn key(&self, position: usize) -> &[u8] {
        split_key(self.parts().record(position)).0
    }

    /// A copy of the row that outlives the page.
    pub(super) fn to_row(&self, position: usize) -> Row {
        Row::from_encoded(split_key(self.parts().record(position)).1)
    }

    pub(super) fn first_head(&self) -> Option<u32> {
        self.parts().entries.first().map(entry_head)
    }

    pub(super) fn last_head(&self) -> Option<u32> {
        self.parts().entries.last().map(entry_head)
    }

    /// How many records have a head below this one.
    pub(super) fn heads_below(&self, head: u32) -> usize {
        heads_below(self.parts().entries, head)
    }

    /// The position that cuts the page into two of about the same size, neither of them empty.
    ///
    /// The page holds at least two records.
    pub(super) fn middle(&self) -> usize {
        let parts = self.parts();
        let half = parts.records.len() / 2;
        let middle = parts.entries.partition_point(|entry| entry_end(entry) <= half);
        middle.clamp(1, self.len() - 1)
    }

    /// Inserts a record before `position`.
    pub(super) fn insert(&mut self, position: usize, head: u32, key: &[u8], row: RowRef<'_>) {
        self.splice(position..position, Some(Added { head, key, row }));
    }

    /// Puts another row under the key at `position`, in place if no other version shares the page and the size stays.
    pub(super) fn replace(&mut self, position: usize, head: u32, key: &[u8], row: RowRef<'_>) {
        let parts = self.parts();
        let old = parts.record_range(position);
        let front_bytes = self.bytes.len() - parts.records.len();
        let added = Added { head, key, row };
        if old.len() == added.record_bytes() {
            let record =
                Arc::make_mut(&mut self.bytes).get_mut(front_bytes + old.start..front_bytes + old.end);
            fill_record(record.expect("a record lies within its page"), key, row);
        } else {
            self.splice(position..position + 1, Some(added));
        }
    }

    /// Takes the record at `position` out.
    pub(super) fn remove(&mut self, position: usize) {
        self.splice(position..position + 1, None);
    }

    fn splice(&mut self, removed: Range<usize>, added: Option<Added<'_>>) {
        *self = self.edited(&[Edit { removed, added }], self.prefix_len());
    }

    /// Another page with these edits, which are in the order of their positions.
    pub(super) fn edited(&self, edits: &[Edit<'_>], prefix_len: u32) -> Self {
        let old = self.parts();
        let added = edits.iter().filter(|edit| edit.added.is_some()).count();
        let count = old.entries.len() + added - edits.iter().map(|edit| edit.removed.len()).sum::<usize>();
        let last = Edit { removed: old.entries.len()..old.entries.len(), added: None };
        let removed_bytes =
            |edit: &Edit<'_>| old.record_start(edit.removed.end) - old.record_start(edit.removed.start);
        let added_bytes: usize =
            edits.iter().filter_map(|edit| edit.added).map(|added| added.record_bytes()).sum();
        let records_bytes = old.records.len() + added_bytes - edits.iter().map(removed_bytes).sum::<usize>();
        Self::build(count, records_bytes, prefix_len, |mut entries, mut records| {
            let (mut from, mut end) = (0, 0);
            for edit in edits.iter().chain([&last]) {
                let kept = old.record_start(from)..old.record_start(edit.removed.start);
                let shift = (end as u64).wrapping_sub(kept.start as u64);
                let moved = after(before(old.entries, edit.removed.start), from);
                for (entry, moved) in take(&mut entries, moved.len()).iter_mut().zip(moved) {
                    *entry = u64::from_le_bytes(*moved).wrapping_add(shift).to_le_bytes();
                }
                take(&mut records, kept.len())
                    .copy_from_slice(after(before(old.records, kept.end), kept.start));
                end += kept.len();
                if let Some(added) = edit.added {
                    let bytes = added.record_bytes();
                    end += bytes;
                    fill_record(take(&mut records, bytes), added.key, added.row);
                    take(&mut entries, 1).fill(entry(added.head, end));
                }
                from = edit.removed.end;
            }
        })
    }

    /// A page whose entries and records `fill` writes.
    fn build(
        count: usize,
        records_bytes: usize,
        prefix_len: u32,
        fill: impl FnOnce(&mut [Entry], &mut [u8]),
    ) -> Self {
        let mut bytes: Arc<[u8]> =
            std::iter::repeat_n(0, small(page_bytes(count, records_bytes)) as usize).collect();
        let mut rest = Arc::get_mut(&mut bytes).expect("it is not shared yet");
        take(&mut rest, FRONT_BYTES).copy_from_slice(&front(count, prefix_len));
        fill(take(&mut rest, count * ENTRY_BYTES).as_chunks_mut().0, rest);
        Self { bytes }
    }

    /// The number of records, and the prefix length.
    #[inline]
    fn front(&self) -> (usize, u32) {
        let front = u64::from_le_bytes(*self.bytes.first_chunk().expect("a page is only built whole"));
        (front as u32 as usize, (front >> 32) as u32)
    }

    #[inline]
    fn parts(&self) -> Parts<'_> {
        self.parts_of(self.len())
    }
}

/// An empty page with prefix length 0.
impl Default for Page {
    fn default() -> Self {
        Self { bytes: Arc::from([0; FRONT_BYTES]) }
    }
}

impl<'a> Parts<'a> {
    /// How many records have a head below this one, which is probably close to `expected`.
    #[inline]
    pub(super) fn heads_below_near(&self, head: u32, expected: usize) -> usize {
        let start = expected.saturating_sub(NEAR_ENTRIES / 2).min(self.entries.len());
        let near = after(self.entries, start).first_chunk::<NEAR_ENTRIES>();
        self.heads_below_from(head, near.map_or(start, |near| start + heads_below(near, head)))
    }

    /// The same by a walk from this position.
    #[inline]
    pub(super) fn heads_below_from(&self, head: u32, mut position: usize) -> usize {
        let is_below = |position| self.entries.get(position).is_some_and(|entry| entry_head(entry) < head);
        while is_below(position) {
            position += 1;
        }
        while position > 0 && !is_below(position - 1) {
            position -= 1;
        }
        position
    }

    /// Loads the entries that [`heads_below_near`](Self::heads_below_near) reads first.
    #[inline]
    pub(super) fn touch_entries(&self, expected: usize) -> usize {
        let near = self.entries.get(expected.saturating_sub(NEAR_ENTRIES / 2)..).unwrap_or_default();
        touch_front(near.get(..NEAR_ENTRIES).unwrap_or(near).as_flattened())
    }

    /// As [`Page::find`]. `low` records have a head below this one.
    #[inline]
    pub(super) fn find_from(&self, mut low: usize, head: u32, key: &[u8]) -> Result<usize, usize> {
        let mut high = low;
        while self.entries.get(high).is_some_and(|entry| entry_head(entry) == head) {
            high += 1;
        }
        while low < high {
            let middle = low.midpoint(high);
            let record = self.record(middle);
            // Most callers read the row next.
            std::hint::black_box(touch_front(record));
            match split_key(record).0.cmp(key) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// Where the record's bytes begin; the end of all records for `position == count`.
    #[inline]
    fn record_start(&self, position: usize) -> usize {
        let previous = position.checked_sub(1).and_then(|previous| self.entries.get(previous));
        previous.map_or(0, entry_end)
    }

    #[inline]
    fn record_range(&self, position: usize) -> Range<usize> {
        self.record_start(position)..self.record_start(position + 1)
    }

    /// The head of the record at a position below the count.
    #[inline]
    pub(super) fn head(&self, position: usize) -> u32 {
        entry_head(self.entries.get(position).expect("the position is below the count"))
    }

    /// The bytes of the record at a position below the count.
    #[inline]
    pub(super) fn record(&self, position: usize) -> &'a [u8] {
        self.records.get(self.record_range(position)).expect("records lie within the page")
    }
}

/// A binary search in such a short run would wait for one cache line after the other; counting loads them all at once.
#[inline]
fn heads_below(entries: &[Entry], head: u32) -> usize {
    // Every processor compares and adds several numbers of 32 bits at once.
    entries.iter().map(|entry| u32::from(entry_head(entry) < head)).sum::<u32>() as usize
}

/// Takes the records at some positions out, and puts one in their place.
#[derive(Clone)]
pub(super) struct Edit<'a> {
    pub(super) removed: Range<usize>,
    pub(super) added: Option<Added<'a>>,
}

/// A record to be written into a page.
#[derive(Clone, Copy)]
pub(super) struct Added<'a> {
    pub(super) head: u32,
    pub(super) key: &'a [u8],
    pub(super) row: RowRef<'a>,
}

impl<'a> Edit<'a> {
    /// The edit at a place that [`Page::find`] has returned.
    pub(super) fn of(place: Result<usize, usize>, added: Option<Added<'a>>) -> Self {
        Self { removed: place.map_or_else(|place| place..place, |found| found..found + 1), added }
    }
}

impl Added<'_> {
    fn record_bytes(&self) -> usize {
        record_bytes(self.key, self.row)
    }
}

fn front(count: usize, prefix_len: u32) -> [u8; FRONT_BYTES] {
    (u64::from(small(count)) | u64::from(prefix_len) << 32).to_le_bytes()
}

fn entry(head: u32, end: usize) -> Entry {
    (u64::from(head) << 32 | u64::from(small(end))).to_le_bytes()
}

#[inline]
fn entry_head(entry: &Entry) -> u32 {
    let [_, _, _, _, head @ ..] = *entry;
    u32::from_le_bytes(head)
}

#[inline]
fn entry_end(entry: &Entry) -> usize {
    (u64::from_le_bytes(*entry) & u64::from(u32::MAX)) as usize
}

/// Length of a page with this many records of this total size.
pub(super) fn page_bytes(count: usize, records_bytes: usize) -> usize {
    FRONT_BYTES + count * ENTRY_BYTES + records_bytes
}

fn before<T>(slice: &[T], end: usize) -> &[T] {
    slice.get(..end).expect("ranges lie within the page")
}

fn after<T>(slice: &[T], start: usize) -> &[T] {
    slice.get(start..).expect("ranges lie within the page")
}
