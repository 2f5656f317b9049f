//! The writes to a page since it was built, each in a cell that is filled once.
//!
//! One writer adds cells while any number of readers search them. Cells with similar hashes form a chain from the newest to the
//! oldest. No cell is changed or freed while a version can reach it, so readers need no validation and can borrow its record.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use super::stamps::Stamps;
use crate::maps::heap;
use crate::maps::record::{record_bytes, split_key, touch_front, write_key, write_record};
use crate::table::row::RowRef;

const CHAINS: usize = 64;
/// A page has one cell for this many of its bytes, which is what a write costs in copying on average.
const PAGE_BYTES_PER_CELL: usize = 768;
const CELLS_MIN: usize = 8;
const CELLS_MAX: usize = u8::MAX as usize;
/// Cells, and what they hide in the page, take at most this part of the page's size, or the minimum.
const BUDGET_DIVISOR: usize = 4;
const BUDGET_BYTES_MIN: usize = 1024;

/// A record to put, or a key to delete.
#[derive(Clone, Copy)]
pub(super) struct Write<'a> {
    pub(super) hash: u32,
    pub(super) key: &'a [u8],
    pub(super) row: Option<RowRef<'a>>,
}

pub(super) struct Cells {
    /// The low byte is the number of the chain's newest cell, from 1. The other bits are a filter of the hashes in the chain, so
    /// that a search for another key seldom reads a cell.
    chains: [AtomicU32; CHAINS],
    cells: Box<[OnceLock<Cell>]>,
    /// The stamp of the first cell.
    born: u64,
    /// Only the writer uses these two.
    used: AtomicUsize,
    budget_bytes: AtomicUsize,
}

struct Cell {
    stamp: u64,
    hash: u32,
    /// The number of the cell before it in the chain; 0 if there is none.
    previous: u8,
    /// For a deletion the key alone.
    record: Box<[u8]>,
}

impl Write<'_> {
    pub(super) fn bytes(&self) -> usize {
        record_bytes(self.key, self.row.unwrap_or(RowRef::EMPTY))
    }
}

impl Cells {
    /// Empty cells for a page of this size; `None` if a write of this cost would not fit.
    pub(super) fn for_page(page_bytes: usize, cost: usize, stamps: &Stamps) -> Option<Self> {
        let budget_bytes = (page_bytes / BUDGET_DIVISOR).max(BUDGET_BYTES_MIN);
        let count = (page_bytes / PAGE_BYTES_PER_CELL).clamp(CELLS_MIN, CELLS_MAX);
        (cost <= budget_bytes).then(|| Self {
            chains: [const { AtomicU32::new(0) }; CHAINS],
            cells: std::iter::repeat_with(OnceLock::new).take(count).collect(),
            born: stamps.last(),
            used: AtomicUsize::new(0),
            budget_bytes: budget_bytes.into(),
        })
    }

    /// Adds the present write, and returns the heap that it takes; `None` if it does not fit.
    pub(super) fn add(&self, write: Write<'_>, cost: usize, stamps: &Stamps) -> Option<usize> {
        if !stamps.may_add_to(self.born) {
            return None;
        }
        let used = self.used.load(Ordering::Relaxed);
        let (free, left) =
            (self.cells.get(used)?, self.budget_bytes.load(Ordering::Relaxed).checked_sub(cost)?);
        let mut record = Vec::with_capacity(write.bytes());
        match write.row {
            Some(row) => write_record(&mut record, write.key, row),
            None => write_key(&mut record, write.key),
        }
        let (chain, bit) = self.chain(write.hash);
        let before = chain.load(Ordering::Relaxed);
        let cell =
            Cell { stamp: stamps.last(), hash: write.hash, previous: before as u8, record: record.into() };
        let heap_bytes = cell.heap_bytes();
        assert!(free.set(cell).is_ok(), "only the version with the newest stamp adds cells");
        self.used.store(used + 1, Ordering::Relaxed);
        self.budget_bytes.store(left, Ordering::Relaxed);
        chain.store(before & !u32::from(u8::MAX) | bit | (used as u32 + 1), Ordering::Release);
        Some(heap_bytes)
    }

    /// The last write to the key that this version sees.
    #[inline]
    pub(super) fn find(&self, hash: u32, key: &[u8], stamps: &Stamps) -> Option<Write<'_>> {
        self.find_cell(hash, key, stamps).map(|(_, cell)| cell.write())
    }

    /// The index of that write's cell, and its packed record.
    pub(super) fn find_indexed(&self, hash: u32, key: &[u8], stamps: &Stamps) -> Option<(usize, &[u8])> {
        self.find_cell(hash, key, stamps).map(|(index, cell)| (index, &*cell.record))
    }

    /// The packed record of a cell that is filled.
    #[inline]
    pub(super) fn record_at(&self, index: usize) -> Option<&[u8]> {
        Some(&self.cells.get(index)?.get()?.record)
    }

    #[inline]
    fn find_cell(&self, hash: u32, key: &[u8], stamps: &Stamps) -> Option<(usize, &Cell)> {
        let (mut number, limit) = (self.newest(hash)?, stamps.limit(self.born));
        loop {
            let index = usize::from(number.checked_sub(1)?);
            let cell = self.cells.get(index)?.get()?;
            if cell.hash == hash && cell.stamp <= limit && split_key(&cell.record).0 == key {
                return Some((index, cell));
            }
            number = cell.previous;
        }
    }

    /// The writes that this version sees, from the oldest.
    pub(super) fn writes(&self, stamps: &Stamps) -> impl Iterator<Item = Write<'_>> {
        self.seen(stamps).map(Cell::write)
    }

    pub(super) fn heap_bytes(&self, stamps: &Stamps) -> usize {
        let empty = heap::allocation_bytes(size_of::<Self>() + size_of_val(&*self.cells));
        empty + self.seen(stamps).map(Cell::heap_bytes).sum::<usize>()
    }

    /// Loads what a search reads first.
    #[inline]
    pub(super) fn touch(&self, hash: u32) -> usize {
        self.chain(hash).0.load(Ordering::Relaxed) as usize
            + self.cells.len()
            + self.used.load(Ordering::Relaxed)
    }

    /// Loads the cell that is filled next.
    #[inline]
    pub(super) fn touch_free(&self) -> usize {
        self.touch_cell(self.used.load(Ordering::Relaxed))
    }

    /// Loads the cell that a search reads first, if it reads any.
    #[inline]
    pub(super) fn touch_newest(&self, hash: u32) -> usize {
        self.newest(hash).map_or(0, |number| self.touch_cell(usize::from(number) - 1))
    }

    /// The record of that cell.
    #[inline]
    pub(super) fn likely_record(&self, hash: u32) -> Option<&[u8]> {
        self.record_at(usize::from(self.newest(hash)?) - 1)
    }

    #[inline]
    fn touch_cell(&self, place: usize) -> usize {
        self.cells.get(place).map_or(0, |cell| cell.get().is_some().into())
    }

    /// The number of the newest cell of the hash's chain, unless the filter says that none has this hash.
    #[inline]
    fn newest(&self, hash: u32) -> Option<u8> {
        let (chain, bit) = self.chain(hash);
        Some(chain.load(Ordering::Acquire)).filter(|newest| newest & bit != 0).map(|newest| newest as u8)
    }

    /// Loads the cells that this version sees, with their records, and counts them.
    pub(super) fn touch_all(&self, stamps: &Stamps) -> usize {
        let count = self.seen(stamps).count();
        std::hint::black_box(self.seen(stamps).map(|cell| touch_front(&cell.record)).sum::<usize>());
        count
    }

    fn seen(&self, stamps: &Stamps) -> impl Iterator<Item = &Cell> {
        let limit = stamps.limit(self.born);
        self.cells.iter().map_while(move |cell| cell.get().filter(|cell| cell.stamp <= limit))
    }

    /// The chain of a hash, and its bit in the filter. The trie takes the high bits of a hash, so these take the low ones.
    #[inline]
    fn chain(&self, hash: u32) -> (&AtomicU32, u32) {
        let chain = self.chains.get(hash as usize % CHAINS).expect("the remainder is below the length");
        (chain, 1 << (u8::BITS + hash / CHAINS as u32 % 16))
    }
}

impl Cell {
    fn write(&self) -> Write<'_> {
        let (key, row) = split_key(&self.record);
        Write { hash: self.hash, key, row: RowRef::from_bytes(row) }
    }

    fn heap_bytes(&self) -> usize {
        self.record.len().next_multiple_of(16)
    }
}
