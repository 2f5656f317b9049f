use std::ops::Range;

use super::page::{Page, page_bytes};
use super::record::{read_record, record_bytes, split_key, write_record};
use crate::table::row::RowRef;

/// Gathers records in order for a page that is built as a whole, or for a bulk write.
#[derive(Default)]
pub(crate) struct PageBuilder {
    ends: Vec<usize>,
    records: Vec<u8>,
}

impl PageBuilder {
    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Length of the page if it were built with one more record.
    pub(super) fn bytes_with(&self, key: &[u8], row: RowRef<'_>) -> usize {
        page_bytes(self.len() + 1, self.records.len() + record_bytes(key, row))
    }

    #[inline]
    pub(crate) fn push(&mut self, key: &[u8], row: RowRef<'_>) {
        write_record(&mut self.records, key, row);
        self.ends.push(self.records.len());
    }

    /// Takes over some records of another page.
    pub(super) fn extend(&mut self, page: &Page, range: Range<usize>) {
        let parts = page.parts_of(page.len());
        for position in range {
            self.records.extend_from_slice(parts.record(position));
            self.ends.push(self.records.len());
        }
    }

    /// Builds the page and leaves the builder empty.
    pub(super) fn finish(&mut self, prefix_len: u32, head_of: impl Fn(&[u8]) -> u32) -> Page {
        let starts = std::iter::once(&0).chain(&self.ends);
        let head_at = |start: &usize| head_of(split_key(self.records.split_at(*start).1).0);
        let page = Page::of(starts.take(self.len()).map(head_at), &self.ends, &self.records, prefix_len);
        self.clear();
        page
    }

    /// As [`Self::finish`], with the head of each record.
    pub(super) fn finish_with_heads(&mut self, prefix_len: u32, heads: impl Iterator<Item = u32>) -> Page {
        let page = Page::of(heads, &self.ends, &self.records, prefix_len);
        self.clear();
        page
    }

    pub(crate) fn clear(&mut self) {
        self.ends.clear();
        self.records.clear();
    }

    pub(crate) fn record_bytes(&self) -> usize {
        self.records.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], RowRef<'_>)> {
        (0..self.len()).filter_map(|position| self.record(position)).map(read_record)
    }

    pub(super) fn last_key(&self) -> Option<&[u8]> {
        Some(split_key(self.record(self.len().checked_sub(1)?)?).0)
    }

    #[inline]
    fn record(&self, position: usize) -> Option<&[u8]> {
        let start = position.checked_sub(1).map_or(Some(&0), |before| self.ends.get(before))?;
        self.records.get(*start..*self.ends.get(position)?)
    }
}
