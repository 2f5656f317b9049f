//! A leaf of the trie: a page that never changes, and cells with the writes since it was built.
//!
//! When the cells are full, the writer *folds* them into a new page. Older versions keep the old leaf, which gets no further
//! write. So a version holds at most one leaf for each of its own, however long it is kept.

use std::sync::Arc;

use super::cells::{Cells, Write};
use super::hashing::Hashing;
use super::stamps::Stamps;
use crate::maps::page::{Added, Edit, PAGE_BYTES, Page, Parts};
use crate::maps::page_builder::PageBuilder;
use crate::maps::record::read_record;
use crate::table::row::RowRef;

/// The size at which a page of small records splits. Large pages keep the trie small enough for the processor's cache.
const LEAF_BYTES: usize = 64 * 1024 - 32;
/// Few larger records fit into cells, so most of their writes copy the page. Such a page splits at [`PAGE_BYTES`].
const SMALL_RECORD_BYTES: usize = 1024;

#[derive(Clone)]
pub(super) struct Leaf {
    page: Page,
    cells: Option<Arc<Cells>>,
    /// These two repeat the front of the page, which a search then need not load.
    count: u32,
    prefix_len: u32,
}

impl Leaf {
    pub(super) fn of(page: Page) -> Self {
        Self { count: page.len() as u32, prefix_len: page.prefix_len(), page, cells: None }
    }

    /// How many leading bits of the hashes the leaf covers.
    #[inline]
    pub(super) fn prefix_len(&self) -> u32 {
        self.prefix_len
    }

    /// The number of records in the page, and its sections.
    #[inline]
    pub(super) fn parts(&self) -> (usize, Parts<'_>) {
        (self.count as usize, self.page.parts_of(self.count as usize))
    }

    pub(super) fn heap_bytes(&self, stamps: &Stamps) -> usize {
        self.page.heap_bytes() + self.cells.as_ref().map_or(0, |cells| cells.heap_bytes(stamps))
    }

    #[inline]
    pub(super) fn get(&self, hash: u32, key: &[u8], stamps: &Stamps) -> Option<RowRef<'_>> {
        if let Some(write) = self.cells.as_ref().and_then(|cells| cells.find(hash, key, stamps)) {
            return write.row;
        }
        self.find(hash, key).ok().map(|position| read_record(self.parts().1.record(position)).1)
    }

    /// The packed record with the number of a [`Place`](super::places::Place).
    #[inline]
    pub(super) fn record_at(&self, number: usize) -> &[u8] {
        let (count, parts) = self.parts();
        let Some(index) = number.checked_sub(count) else { return parts.record(number) };
        self.cells().and_then(|cells| cells.record_at(index)).expect("the place was found in this version")
    }

    /// The position of a key in the page, or where it would be inserted.
    #[inline]
    pub(super) fn find(&self, hash: u32, key: &[u8]) -> Result<usize, usize> {
        let (_, parts) = self.parts();
        parts.find_from(parts.heads_below_near(hash, self.expected(hash)), hash, key)
    }

    /// Loads what a search reads first.
    #[inline]
    pub(super) fn touch_entries(&self, hash: u32) -> usize {
        self.parts().1.touch_entries(self.expected(hash))
            + self.cells.as_ref().map_or(0, |cells| cells.touch(hash))
    }

    /// The record of the page that a search reads next.
    #[inline]
    pub(super) fn likely_record(&self, hash: u32) -> &[u8] {
        let (count, parts) = self.parts();
        let position = parts.heads_below_near(hash, self.expected(hash));
        if position < count { parts.record(position) } else { &[] }
    }

    #[inline]
    pub(super) fn cells(&self) -> Option<&Cells> {
        self.cells.as_deref()
    }

    /// Loads the page from front to back, which memory serves several times faster than record by record. Of a page with one
    /// huge record only the front is loaded.
    pub(super) fn touch_page(&self) -> usize {
        self.page.touch_first(LEAF_BYTES)
    }

    /// Loads the reference counts.
    pub(super) fn touch(&self) -> usize {
        self.page.touch() + self.cells.as_ref().map_or(0, Arc::strong_count)
    }

    /// Adds the present write to the cells, and returns the heap that it takes; `None` if there is no room.
    pub(super) fn add(&self, write: Write<'_>, cost: usize, stamps: &Stamps) -> Option<usize> {
        self.cells.as_ref()?.add(write, cost, stamps)
    }

    /// The leaf after a write for which its cells have no room.
    pub(super) fn renewed(&self, write: Write<'_>, cost: usize, stamps: &Stamps) -> Self {
        let Some(cells) = Cells::for_page(self.page.bytes(), cost, stamps) else {
            return self.folded(&[write], stamps);
        };
        let leaf = match self.cells {
            None if cells.add(write, cost, stamps).is_some() => self.clone(),
            _ => self.folded(&[write], stamps),
        };
        Self { cells: (!leaf.must_split()).then(|| Arc::new(cells)), ..leaf }
    }

    /// What turns the page into the records that this version sees after some further writes.
    pub(super) fn edits<'a>(&'a self, further: &[Write<'a>], stamps: &Stamps) -> Vec<Edit<'a>> {
        let in_cells = self.cells.as_ref().map_or(0, |cells| cells.touch_all(stamps));
        let mut writes = Vec::with_capacity(in_cells + further.len());
        self.cells.iter().for_each(|cells| writes.extend(cells.writes(stamps)));
        writes.extend_from_slice(further);
        // Numbers are sorted faster than the writes themselves. The stable sort keeps the last write to a key the last.
        let mut order: Vec<u64> =
            writes.iter().zip(0..).map(|(write, place)| u64::from(write.hash) << 32 | place).collect();
        order.sort_unstable();
        let write = |number: &u64| writes.get(*number as u32 as usize).expect("the low half is a place");
        let mut edits = Vec::with_capacity(writes.len());
        for of_hash in order.chunk_by_mut(|left, right| left >> 32 == right >> 32) {
            of_hash.sort_by_key(|number| write(number).key);
            let of_keys = of_hash.chunk_by(|left, right| write(left).key == write(right).key);
            edits.extend(of_keys.filter_map(<[_]>::last).map(write).map(|&Write { hash, key, row }| {
                Edit::of(self.find(hash, key), row.map(|row| Added { head: hash, key, row }))
            }));
        }
        edits
    }

    /// A leaf without cells that has the same records, and these further writes.
    pub(super) fn folded(&self, further: &[Write<'_>], stamps: &Stamps) -> Self {
        // The searches for the edits would otherwise wait for one record after the other.
        std::hint::black_box(self.page.touch_records(0..self.page.len()));
        Self::of(self.page.edited(&self.edits(further, stamps), self.prefix_len))
    }

    /// As [`folded`](Self::folded), for many records with different keys in the order of the page. Also returns the number and
    /// the payload of the records that they replace.
    pub(super) fn with_records(&self, records: &[Write<'_>], stamps: &Stamps) -> (Self, (usize, usize)) {
        if self.cells.is_some() {
            return self.folded(&[], stamps).with_records(records, stamps);
        }
        let ((_, parts), mut replaced) = (self.parts(), (0, 0));
        let mut position = 0;
        let edit = |&Write { hash, key, row }| {
            position = parts.heads_below_from(hash, position);
            let found = parts.find_from(position, hash, key);
            if let Ok((key, old)) = found.map(|found| self.page.record(found)) {
                replaced = (replaced.0 + 1, replaced.1 + key.len() + old.value().len());
            }
            Edit::of(found, row.map(|row| Added { head: hash, key, row }))
        };
        let edits: Vec<_> = records.iter().map(edit).collect();
        (Self::of(self.page.edited(&edits, self.prefix_len)), replaced)
    }

    /// Whether the page is too large, and a bit of the hash distinguishes its records.
    pub(super) fn must_split(&self) -> bool {
        self.page.bytes() > bytes_max(self.page.len(), self.page.bytes())
            && self.page.first_head() != self.page.last_head()
    }

    /// Splits a leaf without cells by the first bit that it does not cover yet.
    pub(super) fn split(&self) -> (Self, Self) {
        let first = self.page.first_head().unwrap_or_default();
        let bit = 1_u32 << (u32::BITS - 1 - self.prefix_len);
        let middle = self.page.heads_below((first & !(bit | (bit - 1))) | bit);
        let without =
            |removed| Self::of(self.page.edited(&[Edit { removed, added: None }], self.prefix_len + 1));
        (without(middle..self.page.len()), without(0..middle))
    }

    /// One leaf of two that differ in their last bit, if their pages together are half empty.
    pub(super) fn joined(low: &Self, high: &Self, hashing: Hashing, stamps: &Stamps) -> Option<Self> {
        let fit = |low: &Self, high: &Self| {
            let bytes = low.page.bytes() + high.page.bytes();
            bytes <= bytes_max((low.count + high.count) as usize, bytes) / 2
        };
        if !fit(low, high) {
            return None;
        }
        let (low, high) = (low.folded(&[], stamps), high.folded(&[], stamps));
        fit(&low, &high).then(|| {
            let mut joined = PageBuilder::default();
            [&low.page, &high.page].into_iter().for_each(|page| joined.extend(page, 0..page.len()));
            Self::of(joined.finish(low.prefix_len - 1, |key| hashing.hash(key)))
        })
    }

    /// Hashes are spread evenly, so a hash says roughly where in the page it is.
    #[inline]
    fn expected(&self, hash: u32) -> usize {
        let fraction = (u64::from(hash) << self.prefix_len) as u32;
        ((u64::from(fraction) * u64::from(self.count)) >> u32::BITS) as usize
    }
}

/// How many leading bits of the hash most leaves cover in a map of this size.
pub(super) fn likely_prefix_len(records: u64, payload_bytes: u64) -> u32 {
    /// The entry, the length of the key, and the header of the row.
    const RECORD_OVERHEAD_BYTES: u64 = 18;
    /// Bounds the empty pages that a wrong size can cause. The pages of a larger map are split.
    const PREFIX_LEN_MAX: u32 = 20;

    let bytes = payload_bytes.saturating_add(records.saturating_mul(RECORD_OVERHEAD_BYTES));
    let pages = bytes.div_ceil(bytes_max(records.min(u32::MAX.into()) as usize, bytes as usize) as u64);
    pages.min(records / 2).min(1 << PREFIX_LEN_MAX).next_power_of_two().ilog2()
}

fn bytes_max(count: usize, bytes: usize) -> usize {
    if bytes <= count * SMALL_RECORD_BYTES { LEAF_BYTES } else { PAGE_BYTES }
}
