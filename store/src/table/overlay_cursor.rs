//! Merging one overlay with the older records below it.

use std::cmp::Ordering;
use std::ops::Bound;

use crate::error::StoreError;
use crate::maps::{OrderedMap, OrderedRange};
use crate::table::bounds::KeyBounds;
use crate::table::disk_overlay::Overlay;
use crate::table::gaps::{Gap, Gaps};
use crate::table::layers::{LayerCursor, Layers};
use crate::table::noted_gaps::STEPS_PER_GAP;
use crate::table::row::RowRef;
use crate::table::stored_record::StoredRecord;

/// What a jump over a gap counts as: two jumps in a row join their gaps, and one alone notes nothing again.
const STEPS_PER_JUMP: usize = STEPS_PER_GAP / 2;

/// A [`LayerCursor`] over the records of an overlay, and the older records that the overlay neither replaces nor deletes.
pub(crate) struct OverlayCursor<'a> {
    overlay: &'a Overlay,
    puts: MapCursor<'a>,
    deletions: MapCursor<'a>,
    /// `None` until the scan meets a deleted record.
    gaps: Option<Gaps>,
    below: Layers<'a>,
    /// Never rests on a deleted record.
    older: LayerCursor<'a>,
    source: HeadSource,
    reverse: bool,
    /// The bound at which the scan ends.
    until: Bound<Vec<u8>>,
}

/// Which cursors are at the key of the head, and thus move next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HeadSource {
    Put,
    Older,
    /// The put replaces the older record. Also before the first record.
    Both,
}

/// A place in one of the overlay's maps.
struct MapCursor<'a> {
    rest: OrderedRange<'a>,
    head: Option<(&'a [u8], RowRef<'a>)>,
}

impl<'a> OverlayCursor<'a> {
    pub(super) fn new(
        overlay: &'a Overlay,
        below: Layers<'a>,
        bounds: KeyBounds<'_>,
        reverse: bool,
    ) -> Result<Self, StoreError> {
        let until = if reverse { bounds.0 } else { bounds.1 };
        Ok(Self {
            overlay,
            puts: MapCursor { rest: overlay.puts().range(bounds), head: None },
            deletions: MapCursor::at_first(overlay.deletions(), bounds, reverse),
            gaps: None,
            below,
            older: below.cursor(bounds, reverse)?,
            source: HeadSource::Both,
            reverse,
            until: until.map(<[u8]>::to_vec),
        })
    }

    pub(super) fn advance(&mut self) -> Result<(), StoreError> {
        if self.source != HeadSource::Older {
            self.puts.advance(self.reverse);
        }
        if self.source != HeadSource::Put {
            self.older.advance()?;
            self.skip_deleted()?;
        }

        self.source = match (self.puts.key(), self.older.key()) {
            (None, _) => HeadSource::Older,
            (Some(_), None) => HeadSource::Put,
            (Some(put), Some(older)) => match scan_order(put, older, self.reverse) {
                Ordering::Less => HeadSource::Put,
                Ordering::Equal => HeadSource::Both,
                Ordering::Greater => HeadSource::Older,
            },
        };
        Ok(())
    }

    pub(super) fn key(&self) -> Option<&[u8]> {
        if self.source == HeadSource::Older { self.older.key() } else { self.puts.key() }
    }

    pub(super) fn head(&self) -> Option<(&[u8], RowRef<'_>)> {
        if self.source == HeadSource::Older { self.older.head() } else { self.puts.head }
    }

    pub(super) fn record(&self) -> Option<StoredRecord<'a>> {
        if self.source == HeadSource::Older {
            return self.older.record();
        }
        self.puts.head.map(|(key, row)| StoredRecord::borrowed(key, row))
    }

    /// Moves the older cursor past the records that the overlay deletes, and notes them as a gap if that took long.
    fn skip_deleted(&mut self) -> Result<(), StoreError> {
        let Some(start) = self.deleted_older_key() else { return Ok(()) };
        let (mut end, mut steps) = (start, 0);

        loop {
            steps += if self.jump_over_gap(end)? { STEPS_PER_JUMP } else { 1 };
            self.older.advance()?;
            let Some(deleted) = self.deleted_older_key() else { break };
            end = deleted;
        }

        // The new gap overlaps each gap that was jumped over, so they all become one.
        if steps >= STEPS_PER_GAP {
            self.overlay.gaps.note(Gap { first: start.min(end), last: start.max(end) });
        }
        Ok(())
    }

    /// If the key is in a gap, the older cursor begins anew on the other side of that gap.
    fn jump_over_gap(&mut self, key: &[u8]) -> Result<bool, StoreError> {
        #[cfg(test)]
        super::scan_tests::count_step();

        let gaps = self.gaps.get_or_insert_with(|| self.overlay.gaps.known());
        let Some(gap) = gaps.around(key) else { return Ok(false) };

        let start = Bound::Excluded(if self.reverse { gap.first } else { gap.last });
        let rest = scan_bounds(start, self.until.as_ref().map(Vec::as_slice), self.reverse);
        self.older = self.below.cursor(rest, self.reverse)?;
        Ok(true)
    }

    /// The key of the older record, if the overlay deletes that record.
    #[inline]
    fn deleted_older_key(&mut self) -> Option<&'a [u8]> {
        let mut deleted = self.deletions.key()?;
        let older = self.older.key()?;

        if scan_order(deleted, older, self.reverse).is_lt() {
            self.deletions.advance(self.reverse);
            deleted = self.deletions.key()?;
        }
        // Any number of keys may have been put and deleted again between two older records, so steps would have no limit.
        if scan_order(deleted, older, self.reverse).is_lt() {
            let rest = scan_bounds(Bound::Included(older), Bound::Unbounded, self.reverse);
            self.deletions = MapCursor::at_first(self.overlay.deletions(), rest, self.reverse);
            deleted = self.deletions.key()?;
        }
        (deleted == older).then_some(deleted)
    }
}

impl<'a> MapCursor<'a> {
    fn at_first(map: &'a OrderedMap, bounds: KeyBounds<'_>, reverse: bool) -> Self {
        let mut cursor = Self { rest: map.range(bounds), head: None };
        cursor.advance(reverse);
        cursor
    }

    fn advance(&mut self, reverse: bool) {
        self.head = if reverse { self.rest.next_back() } else { self.rest.next() };
    }

    fn key(&self) -> Option<&'a [u8]> {
        self.head.as_ref().map(|(key, _)| *key)
    }
}

/// `Less` if a scan comes to `left` first.
#[inline]
fn scan_order(left: &[u8], right: &[u8], reverse: bool) -> Ordering {
    if reverse { right.cmp(left) } else { left.cmp(right) }
}

fn scan_bounds<'k>(start: Bound<&'k [u8]>, until: Bound<&'k [u8]>, reverse: bool) -> KeyBounds<'k> {
    if reverse { (until, start) } else { (start, until) }
}
