//! Iterating over the records of a table, wherever they lie.

use std::ops::Bound;

use crate::error::StoreError;
use crate::maps::{OrderedRange, TableIter};
use crate::table::bounds::{KeyBounds, contains};
use crate::table::layers::LayerCursor;
use crate::table::row::RowRef;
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
    Layers(LayerCursor<'a>),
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

    pub(crate) fn layers(cursor: LayerCursor<'a>, limit: Option<usize>) -> Self {
        Self::limited(Source::Layers(cursor), limit)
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
            Source::Layers(cursor) => {
                let record = cursor.advance().map(|()| cursor.record()).transpose();
                if !matches!(record, Some(Ok(_))) {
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
