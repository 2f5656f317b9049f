//! The stretches of a disc-only table that deletions have emptied since its checkpoint.

use std::ops::Bound;

use crate::maps::OrderedMap;
use crate::table::row::RowRef;

/// Ranges of keys in which an overlay hides every older record, so that a scan can jump over them. Without them each read
/// of the head of a queue would step over all that was taken from it. Cloning shares everything.
///
/// Invariant: no two gaps overlap. The map has the first key of each, and its last key as the value.
#[derive(Clone, Default)]
pub(crate) struct Gaps(OrderedMap);

/// The keys from `first` to `last`, both included.
#[derive(Clone, Copy)]
pub(crate) struct Gap<'a> {
    pub(crate) first: &'a [u8],
    pub(crate) last: &'a [u8],
}

impl Gaps {
    /// The gap that the key is in.
    pub(crate) fn around(&self, key: &[u8]) -> Option<Gap<'_>> {
        self.last_upto(key).filter(|gap| key <= gap.last)
    }

    /// Adds a gap, and joins it with those that it overlaps.
    pub(crate) fn add(&mut self, gap: Gap<'_>) {
        let (mut first, mut last) = (gap.first.to_vec(), gap.last.to_vec());
        while let Some(other) = self.last_upto(gap.last).filter(|other| gap.first <= other.last) {
            last = last.max(other.last.to_vec());
            let other_first = other.first.to_vec();
            self.0.remove(&other_first);
            first = first.min(other_first);
        }
        self.0.insert(&first, RowRef::new(0, None, &last));
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.0.heap_bytes()
    }

    /// The last gap that starts at or before the key.
    fn last_upto(&self, key: &[u8]) -> Option<Gap<'_>> {
        if self.0.is_empty() {
            return None;
        }
        let (first, row) = self.0.range((Bound::Unbounded, Bound::Included(key))).next_back()?;
        Some(Gap { first, last: row.value() })
    }
}
