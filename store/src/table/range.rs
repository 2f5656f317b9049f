//! Iterating over the records of a table, wherever they lie.

use std::ops::Bound;

use crate::error::StoreError;
use crate::maps::{OrderedRange, TableIter, excludes_all};
use crate::table::bounds::{KeyBounds, contains};
use crate::table::disk_overlay::{Overlaid, Overlay};
use crate::table::row::RowRef;
use crate::table::saved_rows::SavedRows;
use crate::table::stored_record::StoredRecord;

/// The records of a range of a table. After an error there is nothing more.
pub struct TableRange<'a> {
    source: Source<'a>,
    left: usize,
}

enum Source<'a> {
    Ordered(OrderedRange<'a>),
    Reversed(std::iter::Rev<OrderedRange<'a>>),
    /// A set in memory has no order, so bounds are a filter.
    Filtered {
        records: TableIter<'a>,
        bounds: (Bound<Vec<u8>>, Bound<Vec<u8>>),
    },
    /// The records of a set in memory, put in order.
    Sorted(std::vec::IntoIter<(&'a [u8], RowRef<'a>)>),
    /// The record of a key, if there is one.
    One(Option<StoredRecord<'a>>),
    Merged(Merged<'a>),
    Failed(Option<StoreError>),
}

impl<'a> TableRange<'a> {
    pub(crate) fn ordered(records: OrderedRange<'a>, reverse: bool, limit: Option<usize>) -> Self {
        let source = if reverse { Source::Reversed(records.rev()) } else { Source::Ordered(records) };
        Self::limited(source, limit)
    }

    pub(crate) fn filtered(records: TableIter<'a>, bounds: KeyBounds<'_>, limit: Option<usize>) -> Self {
        let bounds = (bounds.0.map(<[u8]>::to_vec), bounds.1.map(<[u8]>::to_vec));
        Self::limited(Source::Filtered { records, bounds }, limit)
    }

    pub(crate) fn one(record: Option<StoredRecord<'a>>) -> Self {
        Self::limited(Source::One(record), None)
    }

    pub(crate) fn sorted(records: Vec<(&'a [u8], RowRef<'a>)>) -> Self {
        Self::limited(Source::Sorted(records.into_iter()), None)
    }

    pub(crate) fn merged(merged: Merged<'a>, limit: Option<usize>) -> Self {
        Self::limited(Source::Merged(merged), limit)
    }

    pub(crate) fn failed(error: StoreError) -> Self {
        Self::limited(Source::Failed(Some(error)), None)
    }

    fn limited(source: Source<'a>, limit: Option<usize>) -> Self {
        Self { source, left: limit.unwrap_or(usize::MAX) }
    }
}

impl<'a> Iterator for TableRange<'a> {
    type Item = Result<StoredRecord<'a>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.left == 0 {
            return None;
        }
        self.left -= 1;
        let record = match &mut self.source {
            Source::Ordered(records) => records.next(),
            Source::Reversed(records) => records.next(),
            Source::Filtered { records, bounds } => records.find(|(key, _)| contains(as_slices(bounds), key)),
            Source::Sorted(records) => records.next(),
            Source::Merged(merged) => {
                let record = merged.next();
                if let Some(Err(_)) = record {
                    self.left = 0;
                }
                return record;
            }
            Source::One(record) => return record.take().map(Ok),
            Source::Failed(error) => return error.take().map(Err),
        };
        record.map(|(key, row)| Ok(StoredRecord::borrowed(key, row)))
    }
}

fn as_slices(bounds: &(Bound<Vec<u8>>, Bound<Vec<u8>>)) -> KeyBounds<'_> {
    (bounds.0.as_ref().map(Vec::as_slice), bounds.1.as_ref().map(Vec::as_slice))
}

/// Records on disk under up to two overlays of younger changes, in key order.
pub(crate) struct Merged<'a> {
    /// From the youngest to the oldest; a record counts unless a younger level hides its key.
    levels: Vec<Level<'a>>,
    reverse: bool,
    /// The bound at which the scan ends.
    until: Bound<Vec<u8>>,
}

/// Where the records of a level come from.
#[derive(Clone, Copy)]
enum Origin<'a> {
    Changes(&'a Overlay),
    Disk(&'a SavedRows),
}

type LevelRecords<'a> = Box<dyn Iterator<Item = Result<StoredRecord<'a>, StoreError>> + Send + 'a>;

struct Level<'a> {
    origin: Origin<'a>,
    records: LevelRecords<'a>,
    /// `None`: the level has ended.
    head: Option<StoredRecord<'a>>,
}

impl<'a> Merged<'a> {
    /// `overlays` are ordered from the youngest to the oldest; `disc` is below them.
    pub(crate) fn new(
        overlays: impl Iterator<Item = &'a Overlay>,
        disk: Option<&'a SavedRows>,
        bounds: KeyBounds<'_>,
        reverse: bool,
    ) -> Result<Self, StoreError> {
        let mut levels = Vec::with_capacity(3);
        let mut whole = false;
        for changes in overlays {
            if !whole {
                levels.push(Level::new(Origin::Changes(changes), bounds, reverse)?);
            }
            whole |= changes.is_whole();
        }
        if let Some(disk) = disk.filter(|_| !whole) {
            levels.push(Level::new(Origin::Disk(disk), bounds, reverse)?);
        }
        let until = if reverse { bounds.0 } else { bounds.1 };
        Ok(Self { levels, reverse, until: until.map(<[u8]>::to_vec) })
    }

    /// The level whose head comes first. Of equal keys the youngest level's comes first.
    fn first_level(&self) -> Option<usize> {
        let heads = self.levels.iter().enumerate().filter_map(|(level, of)| Some((level, of.head.as_ref()?)));
        let first = heads.min_by(|(_, left), (_, right)| match self.reverse {
            false => left.key().cmp(right.key()),
            true => right.key().cmp(left.key()),
        });
        first.map(|(level, _)| level)
    }

    fn younger_than(&self, level: usize) -> impl Iterator<Item = &'a Overlay> {
        self.levels.iter().take(level).filter_map(|level| match level.origin {
            Origin::Changes(changes) => Some(changes),
            Origin::Disk(_) => None,
        })
    }

    fn is_hidden(&self, level: usize, key: &[u8]) -> bool {
        self.younger_than(level).any(|changes| !matches!(changes.get(key), Overlaid::Unchanged))
    }

    /// If the head of a level is in a gap of a younger one, the level continues on the other side of that gap.
    fn skip_gap(&mut self, at: usize) -> Result<(), StoreError> {
        let head = self.levels.get(at).and_then(|level| level.head.as_ref());
        let gap =
            head.and_then(|head| self.younger_than(at).find_map(|changes| changes.gaps.around(head.key())));
        let Some(gap) = gap else { return Ok(()) };
        let Some(level) = self.levels.get_mut(at) else { return Ok(()) };
        let until = self.until.as_ref().map(Vec::as_slice);
        match (self.reverse, gap.end) {
            (true, _) => *level = Level::new(level.origin, (until, Bound::Excluded(gap.start)), true)?,
            (false, Some(end)) => *level = Level::new(level.origin, (Bound::Included(end), until), false)?,
            (false, None) => level.head = None,
        }
        Ok(())
    }

    fn take_first(&mut self) -> Result<Option<StoredRecord<'a>>, StoreError> {
        while let Some(first) = self.first_level() {
            let Some(level) = self.levels.get_mut(first) else { break };
            let Some(record) = level.advance()? else { break };
            if !self.is_hidden(first, record.key()) {
                return Ok(Some(record));
            }
            self.skip_gap(first)?;
        }
        Ok(None)
    }
}

impl<'a> Iterator for Merged<'a> {
    type Item = Result<StoredRecord<'a>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.take_first().transpose()
    }
}

impl<'a> Level<'a> {
    fn new(origin: Origin<'a>, bounds: KeyBounds<'_>, reverse: bool) -> Result<Self, StoreError> {
        let records: LevelRecords<'a> = match origin {
            // The database rejects such bounds.
            _ if excludes_all(bounds) => Box::new(std::iter::empty()),
            Origin::Changes(changes) => {
                Box::new(TableRange::ordered(changes.puts().range(bounds), reverse, None))
            }
            Origin::Disk(SavedRows::Leased(tree)) => {
                Box::new(tree.range(bounds, reverse).map(as_short_lived))
            }
            Origin::Disk(SavedRows::Pinned(disk)) if reverse => {
                Box::new(disk.range(bounds)?.rev().map(as_short_lived))
            }
            Origin::Disk(SavedRows::Pinned(disk)) => Box::new(disk.range(bounds)?.map(as_short_lived)),
        };
        let mut level = Self { origin, records, head: None };
        level.advance()?;
        Ok(level)
    }

    fn advance(&mut self) -> Result<Option<StoredRecord<'a>>, StoreError> {
        let next = self.records.next().transpose()?;
        Ok(std::mem::replace(&mut self.head, next))
    }
}

/// Boxed iterators need their items' exact type; an owned record may be used as a borrowed one.
fn as_short_lived<'a>(
    record: Result<StoredRecord<'static>, StoreError>,
) -> Result<StoredRecord<'a>, StoreError> {
    record
}
