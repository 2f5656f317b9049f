use std::ops::Range;

use super::page::{Page, page_bytes};
use super::record::{record_bytes, split_key, write_record};
use crate::table::row::RowRef;

/// Gathers records in order for a page that is built as a whole.
#[derive(Default)]
pub(super) struct PageBuilder {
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

    pub(super) fn push(&mut self, key: &[u8], row: RowRef<'_>) {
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
        self.ends.clear();
        self.records.clear();
        page
    }
}
