//! Index entries that point to their storage key, which is held once however many values its record has.

use std::cmp::Ordering;
use std::ops::Bound;
use std::sync::Arc;

use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use super::entry::{IndexBounds, IndexEntry};
use crate::maps::{allocation_bytes, excludes_all};

/// What a node of a tree takes with its element, as an estimate.
const NODE_BYTES: usize = 112;

#[derive(Debug, Clone, Default)]
pub(super) struct SharedKeys {
    entries: RedBlackTreeSetSync<SharedEntry>,
    /// Each storage key, with the number of its entries.
    keys: RedBlackTreeMapSync<Arc<[u8]>, usize>,
    heap_bytes: usize,
}

#[derive(Debug, Clone)]
struct SharedEntry {
    value: Box<[u8]>,
    key: Arc<[u8]>,
}

impl SharedKeys {
    pub(super) fn insert(&mut self, value: &[u8], storage_key: &[u8]) {
        let (key, count) = self.known(storage_key).unwrap_or_else(|| (storage_key.into(), 0));
        let before = self.len();
        self.entries.insert_mut(SharedEntry { value: value.into(), key: Arc::clone(&key) });
        if self.len() > before {
            self.heap_bytes += cost(value) + if count == 0 { cost(&key) } else { 0 };
            self.keys.insert_mut(key, count + 1);
        }
    }

    pub(super) fn remove(&mut self, value: &[u8], storage_key: &[u8]) {
        let Some((key, count)) = self.known(storage_key) else { return };
        if !self.entries.remove_mut(&SharedEntry { value: value.into(), key: Arc::clone(&key) }) {
            return;
        }
        self.heap_bytes -= cost(value);
        if count > 1 {
            self.keys.insert_mut(key, count - 1);
        } else {
            self.heap_bytes -= cost(&key);
            self.keys.remove_mut(storage_key);
        }
    }

    fn known(&self, storage_key: &[u8]) -> Option<(Arc<[u8]>, usize)> {
        self.keys.get_key_value(storage_key).map(|(key, count)| (Arc::clone(key), *count))
    }

    pub(super) fn len(&self) -> usize {
        self.entries.size()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.heap_bytes
    }

    /// Values and storage keys.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.entries.iter().map(|entry| (&*entry.value, &*entry.key))
    }

    pub(super) fn range(&self, bounds: &IndexBounds, reverse: bool) -> SharedRange<'_> {
        let bound = |bytes: &Vec<u8>| SharedEntry { value: bytes.as_slice().into(), key: Arc::default() };
        let (low, high) = (bounds.low.as_ref().map(bound), bounds.high.as_ref().map(bound));
        let ends = (!excludes_all(bounds.as_bytes())).then(|| self.entries.range((low, high))).and_then(
            |mut all| {
                let first = all.next()?;
                let last = all.next_back().unwrap_or(first);
                Some(if reverse { (last, first) } else { (first, last) })
            },
        );
        SharedRange { entries: &self.entries, ends, reverse }
    }
}

fn cost(bytes: &[u8]) -> usize {
    NODE_BYTES + allocation_bytes(bytes.len())
}

/// Entries between two bounds. The tree's own iterator cannot be cloned, so each step is a search.
#[derive(Clone)]
pub(super) struct SharedRange<'a> {
    entries: &'a RedBlackTreeSetSync<SharedEntry>,
    /// The next entry and the final one.
    ends: Option<(&'a SharedEntry, &'a SharedEntry)>,
    reverse: bool,
}

impl<'a> SharedRange<'a> {
    pub(super) fn peek(&self) -> Option<IndexEntry<'a>> {
        self.ends.map(|(next, _)| next.parts())
    }

    pub(super) fn advance(&mut self) {
        self.ends = self.ends.filter(|(next, end)| !std::ptr::eq(*next, *end)).and_then(|(next, end)| {
            let (entries, beyond) = (self.entries, Bound::Excluded(next));
            let following = if self.reverse {
                entries.range::<SharedEntry, _>((Bound::Unbounded, beyond)).next_back()
            } else {
                entries.range::<SharedEntry, _>((beyond, Bound::Unbounded)).next()
            };
            Some((following?, end))
        });
    }
}

impl SharedEntry {
    fn parts(&self) -> IndexEntry<'_> {
        IndexEntry::of(&self.value, &self.key)
    }
}

impl Ord for SharedEntry {
    fn cmp(&self, other: &Self) -> Ordering {
        self.parts().cmp_bytes(&other.parts())
    }
}

impl PartialOrd for SharedEntry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for SharedEntry {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for SharedEntry {}
