//! Fills a map with the records of another map, which come in the order of their hashes.
//!
//! The size of that map tells how many leading bits of the hash a page will cover. So each page is built once, and is not split
//! again and again as it grows.

use super::leaf::likely_prefix_len;
use super::map::HashedMap;
use crate::maps::page_builder::PageBuilder;
use crate::table::row::RowRef;

/// Keeps the offsets of a page within their 32 bits.
const PAYLOAD_BYTES_MAX: usize = 64 << 20;

pub(super) struct OrderedFill {
    prefix_len: u32,
    /// The records of the present page, their hashes, and the bytes of their keys and values.
    page: PageBuilder,
    hashes: Vec<u32>,
    payload_bytes: usize,
}

impl OrderedFill {
    /// Also returns the map to fill. A wrong size only takes more time or memory.
    pub(super) fn new(seed: u64, records: u64, payload_bytes: u64) -> (Self, HashedMap) {
        let prefix_len = likely_prefix_len(records, payload_bytes);
        let fill = Self { prefix_len, page: PageBuilder::default(), hashes: Vec::new(), payload_bytes: 0 };
        (fill, HashedMap::with_empty_pages(seed, prefix_len))
    }

    /// False if the record was not taken, because it does not follow the last record or the size was far too low.
    pub(super) fn push(&mut self, map: &mut HashedMap, key: &[u8], row: RowRef<'_>) -> bool {
        let hash = map.hashing().hash(key);
        if let Some(&last_hash) = self.hashes.last() {
            if hash < last_hash || (hash == last_hash && Some(key) <= self.page.last_key()) {
                return false;
            }
            if (hash ^ last_hash).leading_zeros() < self.prefix_len {
                self.finish_page(map);
            } else if self.payload_bytes > PAYLOAD_BYTES_MAX {
                return false;
            }
        }

        self.page.push(key, row);
        self.hashes.push(hash);
        self.payload_bytes += key.len() + row.value().len();
        true
    }

    pub(super) fn finish(mut self, map: &mut HashedMap) {
        self.finish_page(map);
    }

    fn finish_page(&mut self, map: &mut HashedMap) {
        let page = self.page.finish_with_heads(self.prefix_len, self.hashes.drain(..));
        map.fill_empty_page(page, std::mem::take(&mut self.payload_bytes));
    }
}
