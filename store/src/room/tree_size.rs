//! How much of the database file a table takes when its records are written in key order.
//!
//! A page holds only whole records, and a larger record gets a power of two of pages. So the tree is up to twice as large as its
//! records: one of 2.1 kB takes 4 KiB, and one of 4.2 kB takes 8 KiB.

use crate::checkpoint::PAGE_BYTES;
use crate::maps::MemoryTable;
use crate::table::row::RowRef;

/// The checksum of a record, and its two offsets in the page.
const FRAME_BYTES: u64 = 12;
/// About what a row has besides its value.
const ROW_HEADER_BYTES: u64 = 8;
const PAGE_HEADER_BYTES: u64 = 4;
/// What a branch has for each page besides a key.
const LINK_BYTES: u64 = 28;

/// The size of a table's content.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct TableSize {
    pub records: u64,
    /// Keys and values together.
    pub bytes: u64,
}

/// Puts records into pages, and counts the bytes of the pages.
#[derive(Default)]
pub(crate) struct PageFill {
    pub(crate) size: TableSize,
    pub(crate) tree_bytes: u64,
    left_in_page: u64,
}

impl TableSize {
    pub fn new(records: u64, bytes: u64) -> Self {
        Self { records, bytes }
    }

    pub(crate) fn of(records: &MemoryTable) -> Self {
        Self::new(records.len() as u64, records.payload_bytes() as u64)
    }

    /// The tree if all its pages are full.
    pub fn packed_bytes(self) -> u64 {
        self.bytes.saturating_add(self.records.saturating_mul(FRAME_BYTES + ROW_HEADER_BYTES))
    }

    /// The tree of records whose single sizes are unknown. The larger the records are, the more of a page stays empty.
    pub fn likely_bytes(self) -> u64 {
        let packed_bytes = self.packed_bytes();
        let empty_per_page = (packed_bytes / self.records.max(1)).min(PAGE_BYTES / 2);
        packed_bytes.saturating_add(packed_bytes / PAGE_BYTES * empty_per_page)
    }

    fn mean_bytes(self) -> u64 {
        self.bytes / self.records.max(1)
    }
}

impl PageFill {
    pub(crate) fn of(records: &MemoryTable) -> Self {
        let mut fill = Self::default();
        records.iter().for_each(|(key, row)| fill.push(key, row));
        fill
    }

    pub(crate) fn push(&mut self, key: &[u8], row: RowRef<'_>) {
        self.size.records += 1;
        self.size.bytes += (key.len() + row.value().len()) as u64;

        let bytes = stored_bytes(key, row);
        if bytes > self.left_in_page {
            let page_bytes = (PAGE_HEADER_BYTES + bytes).next_power_of_two().max(PAGE_BYTES);
            self.tree_bytes += page_bytes + LINK_BYTES + key.len() as u64;
            self.left_in_page = PAGE_BYTES - PAGE_HEADER_BYTES;
        }
        self.left_in_page = self.left_in_page.saturating_sub(bytes);
    }

    /// The tree of a table of which these records are a part. They stand for the other records only if those are as large.
    pub(super) fn extended_to(&self, whole: TableSize) -> u64 {
        let rest = TableSize::new(
            whole.records.saturating_sub(self.size.records),
            whole.bytes.saturating_sub(self.size.bytes),
        );
        let is_alike = self.size.records > 0
            && rest.mean_bytes().abs_diff(self.size.mean_bytes()) <= rest.mean_bytes() / 8;

        match is_alike {
            true => scaled(self.tree_bytes, whole.packed_bytes(), self.size.packed_bytes()),
            false => self.tree_bytes + rest.likely_bytes(),
        }
    }
}

/// What a record takes of its page.
pub(crate) fn stored_bytes(key: &[u8], row: RowRef<'_>) -> u64 {
    (key.len() + row.encoded_bytes()) as u64 + FRAME_BYTES
}

pub(super) fn scaled(bytes: u64, numerator: u64, denominator: u64) -> u64 {
    u64::try_from(u128::from(bytes) * u128::from(numerator) / u128::from(denominator.max(1)))
        .unwrap_or(u64::MAX)
}
