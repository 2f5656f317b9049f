use std::hint::black_box;

use super::cells::{Cells, Write};
use super::hashing::Hashing;
use super::iter::HashedIter;
use super::leaf::Leaf;
use super::stamps::Stamps;
use super::trie::{Branch, Change};
use crate::maps::heap::HeapTally;
use crate::maps::page::Page;
use crate::maps::record::{split_key, touch_front};
use crate::table::row::{Row, RowRef};

/// How many lookups wait for memory together. A processor has about as many loads in flight.
pub(crate) const STAGED_KEYS: usize = 16;

/// Records in the order of their keys' hashes: the table structure of sets.
///
/// A clone takes nanoseconds and is a version of its own: writes to either never show in the other. Keys are any bytes,
/// also none; each is stored once.
#[derive(Clone)]
pub struct HashedMap {
    root: Branch,
    hashing: Hashing,
    stamps: Stamps,
    len: usize,
    /// Bytes of all keys and values.
    payload_bytes: usize,
    tally: HeapTally,
}

impl HashedMap {
    /// A map without records, hashing with the seed of this process.
    #[must_use]
    pub fn new() -> Self {
        Self::with_hashing(Hashing::of_process())
    }

    /// A map without records whose order depends on nothing but `seed` and the keys.
    #[must_use]
    pub fn with_seed(seed: u64) -> Self {
        Self::with_hashing(Hashing::with_seed(seed))
    }

    pub(super) fn with_hashing(hashing: Hashing) -> Self {
        Self::empty(hashing, 0)
    }

    /// A map without records, with a page for each value of the first `prefix_len` bits of the hash.
    pub(super) fn with_empty_pages(seed: u64, prefix_len: u32) -> Self {
        Self::empty(Hashing::with_seed(seed), prefix_len)
    }

    fn empty(hashing: Hashing, prefix_len: u32) -> Self {
        let stamps = Stamps::default();
        let mut tally = HeapTally::default();
        let root = Branch::empty(prefix_len, 0, &stamps, &mut tally);
        Self { root, hashing, stamps, len: 0, payload_bytes: 0, tally }
    }

    pub(super) fn hashing(&self) -> Hashing {
        self.hashing
    }

    /// What decides which records this version has, and where they lie.
    pub(super) fn version(&self) -> (&Branch, &Stamps) {
        (&self.root, &self.stamps)
    }

    pub(crate) fn seed(&self) -> u64 {
        self.hashing.seed()
    }

    /// A map in which keys collide, since only these bits of their hashes count.
    #[cfg(test)]
    pub(in crate::maps) fn with_hash_mask(mask: u32) -> Self {
        Self::with_hashing(Hashing::with_mask(mask))
    }

    /// Counts the heap of the map again.
    #[cfg(test)]
    pub(in crate::maps) fn recount_heap_bytes(&self) -> usize {
        self.root.recount_heap_bytes(0, &self.stamps)
    }

    /// The heap that this version keeps alive, with the cells that it does not see.
    #[cfg(test)]
    pub(in crate::maps) fn reachable_bytes(&self) -> usize {
        self.root.recount_heap_bytes(0, &self.stamps.newest())
    }

    /// The same records without cells.
    #[cfg(test)]
    pub(in crate::maps) fn folded(&self) -> Self {
        let mut folded = self.clone();
        let again = |(key, row)| Write { hash: self.hashing.hash(key), key, row: Some(row) };
        folded.put_sorted(self.iter().map(again));
        folded
    }

    /// How many records the map holds.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the map holds no record.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Bytes of heap this version reaches, as an estimate; what clones share is counted in each.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        self.tally.bytes()
    }

    /// Bytes of all keys and values, exactly.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        self.payload_bytes
    }

    /// The row under `key`.
    #[must_use]
    #[inline]
    pub fn get(&self, key: &[u8]) -> Option<RowRef<'_>> {
        let hash = self.hashing.hash(key);
        self.root.leaf(hash).get(hash, key, &self.stamps)
    }

    /// Loads the records of the first [`STAGED_KEYS`] keys into the processor's cache. A lookup waits for memory twice; in
    /// stages, the waits of all keys overlap.
    pub(crate) fn prefetch<'k>(&self, keys: impl Iterator<Item = &'k [u8]>, writes: bool) {
        self.likely_records(keys, writes);
    }

    /// The rows of the first [`STAGED_KEYS`] keys, which are loaded together.
    #[inline]
    pub(crate) fn get_staged<'k>(
        &self,
        keys: impl Iterator<Item = &'k [u8]> + Clone,
    ) -> impl Iterator<Item = Option<RowRef<'_>>> {
        self.likely_records(keys.clone(), false).into_iter().zip(keys).map(|(likely, key)| {
            match likely.map(split_key) {
                Some((found, row)) if found == key => RowRef::from_bytes(row),
                _ => self.get(key),
            }
        })
    }

    /// Loads the record that each key probably has. Returns those of the records that no cell can hide.
    fn likely_records<'k>(
        &self,
        keys: impl Iterator<Item = &'k [u8]>,
        writes: bool,
    ) -> [Option<&[u8]>; STAGED_KEYS] {
        let mut places = [None; STAGED_KEYS];
        for (place, key) in places.iter_mut().zip(keys) {
            let hash = self.hashing.hash(key);
            *place = Some((hash, self.root.leaf(hash)));
        }
        // The loops that load are short, so that the processor has many of their loads in flight.
        let places = places.iter().flatten();
        let cells = places.clone().filter_map(|(hash, leaf)| Some((*hash, leaf.cells()?)));
        black_box(places.clone().map(|(hash, leaf)| leaf.touch_entries(*hash)).sum::<usize>());
        black_box(cells.clone().map(|(hash, cells)| cells.touch_newest(hash)).sum::<usize>());
        black_box(cells.filter(|_| writes).map(|(_, cells)| cells.touch_free()).sum::<usize>());
        let mut records = [&[][..]; STAGED_KEYS];
        let mut unhidden = [None; STAGED_KEYS];
        for ((record, unhidden), (hash, leaf)) in records.iter_mut().zip(&mut unhidden).zip(places) {
            let in_cell = leaf.cells().and_then(|cells| cells.likely_record(*hash));
            *record = in_cell.unwrap_or_else(|| leaf.likely_record(*hash));
            *unhidden = Some(*record).filter(|record| in_cell.is_none() && !record.is_empty());
        }
        black_box(records.into_iter().map(touch_front).sum::<usize>());
        unhidden
    }

    /// Puts `row` under `key` and returns the row it replaces.
    pub fn insert(&mut self, key: &[u8], row: RowRef<'_>) -> Option<Row> {
        self.write(Write { hash: self.hashing.hash(key), key, row: Some(row) })
    }

    /// Takes the row under `key` out of the map.
    pub fn remove(&mut self, key: &[u8]) -> Option<Row> {
        let removed = self.write(Write { hash: self.hashing.hash(key), key, row: None })?;
        if self.is_empty() {
            *self = Self::with_hashing(self.hashing);
        }
        Some(removed)
    }

    fn write(&mut self, write: Write<'_>) -> Option<Row> {
        let leaf = self.root.leaf(write.hash);
        black_box(leaf.touch_entries(write.hash) + leaf.cells().map_or(0, Cells::touch_free));
        let old = leaf.get(write.hash, write.key, &self.stamps);
        if old.is_none() && write.row.is_none() {
            return None;
        }
        // What a cell hides stays in memory until the fold, so it counts too.
        let cost = write.bytes().max(Write { row: old, ..write }.bytes());
        let payload = |row: Option<RowRef<'_>>| row.map_or(0, |row| write.key.len() + row.value().len());
        self.len = self.len + usize::from(write.row.is_some()) - usize::from(old.is_some());
        self.payload_bytes = self.payload_bytes + payload(write.row) - payload(old);
        let old = old.map(|row| row.to_row());
        self.stamps.advance();
        match leaf.add(write, cost, &self.stamps) {
            Some(heap_bytes) => self.tally.add(heap_bytes),
            None => self.replace(write.hash, leaf.renewed(write, cost, &self.stamps)),
        }
        old
    }

    /// Puts records with different keys, in the order of their hashes. Each leaf is built once, for all of its records.
    pub(super) fn put_sorted<'w>(&mut self, writes: impl Iterator<Item = Write<'w>>) {
        let (mut writes, mut run) = (writes.peekable(), Vec::new());
        while let Some(&Write { hash, .. }) = writes.peek() {
            let leaf = self.root.leaf(hash);
            let is_covered = |next: &Write<'_>| (next.hash ^ hash).leading_zeros() >= leaf.prefix_len();
            run.clear();
            run.extend(std::iter::from_fn(|| writes.next_if(is_covered)));
            let (folded, replaced) = leaf.with_records(&run, &self.stamps);
            self.len = self.len + run.len() - replaced.0;
            let added =
                run.iter().map(|write| write.key.len() + write.row.map_or(0, |row| row.value().len()));
            self.payload_bytes = self.payload_bytes + added.sum::<usize>() - replaced.1;
            self.replace(hash, folded);
        }
    }

    /// Puts a page in the place of the empty page that covers the same hashes.
    pub(super) fn fill_empty_page(&mut self, page: Page, payload_bytes: usize) {
        let Some(hash) = page.first_head() else { return };
        let empty = self.root.leaf(hash);
        assert!(empty.parts().0 == 0 && empty.prefix_len() == page.prefix_len(), "each page is filled once");

        self.len += page.len();
        self.payload_bytes += payload_bytes;
        let mut change =
            Change { hashing: self.hashing, stamps: &self.stamps, tally: &mut self.tally, may_join: false };
        self.root.replace(hash, Leaf::of(page), 0, &mut change);
    }

    fn replace(&mut self, hash: u32, leaf: Leaf) {
        let mut change =
            Change { hashing: self.hashing, stamps: &self.stamps, tally: &mut self.tally, may_join: true };
        self.root.replace(hash, leaf, 0, &mut change);
    }

    /// All records, in the order of their keys' hashes.
    #[must_use]
    pub fn iter(&self) -> HashedIter<'_> {
        HashedIter::all(&self.root, &self.stamps)
    }

    /// The records that follow `key` in the order of [`HashedMap::iter`].
    ///
    /// This resumes an iteration over the same version, or another clone of the same map, after the last key it
    /// returned: a table can be sent in chunks without holding an iterator. The key itself may have been removed
    /// meanwhile. The order is the same only within one process, or for one seed.
    #[must_use]
    pub fn iter_after(&self, key: &[u8]) -> HashedIter<'_> {
        HashedIter::after(&self.root, &self.stamps, self.hashing.hash(key), key)
    }
}

impl Default for HashedMap {
    fn default() -> Self {
        Self::new()
    }
}

impl std::fmt::Debug for HashedMap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HashedMap")
            .field("len", &self.len)
            .field("heap_bytes", &self.heap_bytes())
            .finish_non_exhaustive()
    }
}
