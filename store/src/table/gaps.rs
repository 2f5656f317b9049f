//! The stretches of a disc-only table that deletions have emptied since its checkpoint.

use std::ops::Bound;

use crate::maps::OrderedMap;
use crate::table::row::RowRef;

/// Ranges of keys in which an overlay hides every older record, so that a scan can jump over them. Without them each read
/// of the head of a queue would step over all that was taken from it. Cloning shares everything.
///
/// Invariant: no two gaps overlap or touch. The map has the start of each, and its end as the value, or nothing.
#[derive(Clone, Default)]
pub(crate) struct Gaps(OrderedMap);

/// The keys from `start` to before `end`.
#[derive(Clone, Copy)]
pub(crate) struct Gap<'a> {
    pub(crate) start: &'a [u8],
    /// `None`: all further keys. Otherwise `start < end`, so it is never empty.
    pub(crate) end: Option<&'a [u8]>,
}

impl Gaps {
    /// The gap that the key is in.
    pub(crate) fn around(&self, key: &[u8]) -> Option<Gap<'_>> {
        self.last_upto(Some(key)).filter(|gap| gap.end.is_none_or(|end| key < end))
    }

    /// Adds a gap, and joins it with those that it overlaps or touches.
    pub(crate) fn add(&mut self, gap: Gap<'_>) {
        let mut start = gap.start.to_vec();
        let mut end = gap.end.map(<[u8]>::to_vec);
        let touches = |other: &Gap<'_>| other.end.is_none_or(|end| gap.start <= end);
        while let Some(other) = self.last_upto(gap.end).filter(touches) {
            end = end.zip(other.end).map(|(own, other)| own.max(other.to_vec()));
            let other_start = other.start.to_vec();
            self.0.remove(&other_start);
            start = start.min(other_start);
        }
        self.0.insert(&start, RowRef::new(0, None, &end.unwrap_or_default()));
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.0.heap_bytes()
    }

    /// The last gap that starts at or before the key; without a key, the last of all.
    fn last_upto(&self, key: Option<&[u8]>) -> Option<Gap<'_>> {
        let bounds = (Bound::Unbounded, key.map_or(Bound::Unbounded, Bound::Included));
        let (start, row) = self.0.range(bounds).next_back()?;
        Some(Gap { start, end: Some(row.value()).filter(|end| !end.is_empty()) })
    }
}
