//! Reading a leased tree: the undo tree decides for its keys, and the newest commit for all other keys.

use std::cmp::Ordering;
use std::ops::Bound;

use redb::{AccessGuard, Range, ReadOnlyTable, StorageError};

use super::integrity;
use super::layout::{self, Bytes};
use super::leased_tree::{ABSENT, LeasedTree, OpenedTrees};
use crate::error::StoreError;
use crate::maps::excludes_all;
use crate::table::bounds::KeyBounds;
use crate::table::row::Row;
use crate::table::stored_record::StoredRecord;

/// A range begins a new read transaction after this many bytes.
const SLICE_BYTES: usize = 256 * 1024;

type StoredPair = (AccessGuard<'static, Bytes>, AccessGuard<'static, Bytes>);

/// The records of a leased tree between two bounds. After an error there is nothing more.
pub(crate) struct LeasedRange<'a> {
    tree: &'a LeasedTree,
    /// The bounds of what the earlier slices have left.
    low: Bound<Vec<u8>>,
    high: Bound<Vec<u8>>,
    reverse: bool,
    slice: Option<RangeSlice>,
    has_failed: bool,
}

/// The part of a range that is read in one transaction.
struct RangeSlice {
    newest: TreeCursor,
    undo: Option<TreeCursor>,
    read_bytes: usize,
}

struct TreeCursor {
    range: Range<'static, Bytes, Bytes>,
    reverse: bool,
    head: Option<StoredPair>,
}

impl LeasedTree {
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        integrity::guard(self.file.path(), "reading", || {
            let stored = self.open()?.get(key).map_err(|error| self.file.failed("reading", error))?;
            stored.map_or(Ok(None), |stored| self.row(key, stored.value()))
        })
    }

    pub(crate) fn range(&self, (low, high): KeyBounds<'_>, reverse: bool) -> LeasedRange<'_> {
        let low = low.map(<[u8]>::to_vec);
        let high = high.map(<[u8]>::to_vec);
        LeasedRange { tree: self, low, high, reverse, slice: None, has_failed: false }
    }

    fn row(&self, key: &[u8], stored: &[u8]) -> Result<Option<Row>, StoreError> {
        if stored == ABSENT {
            return Ok(None);
        }
        Ok(Some(layout::row(&self.file, &self.name, key, stored)?.to_row()))
    }
}

impl OpenedTrees {
    fn get(&self, key: &[u8]) -> Result<Option<AccessGuard<'static, Bytes>>, StorageError> {
        if let Some(undo) = &self.undo
            && let Some(former) = undo.get(key)?
        {
            return Ok(Some(former));
        }
        self.newest.get(key)
    }
}

impl LeasedRange<'_> {
    fn next_record(&mut self) -> Result<Option<StoredRecord<'static>>, StoreError> {
        let tree = self.tree;
        loop {
            if self.slice.is_none() {
                self.slice = self.next_slice()?;
            }
            let Some(slice) = &mut self.slice else { return Ok(None) };
            let pair = slice.take_first().map_err(|error| tree.file.failed("reading", error))?;
            let Some((key, value)) = pair else { return Ok(None) };

            let key = key.value();
            let row = tree.row(key, value.value())?;
            slice.read_bytes += key.len() + value.value().len();
            if slice.read_bytes >= SLICE_BYTES {
                let passed = if self.reverse { &mut self.high } else { &mut self.low };
                *passed = Bound::Excluded(key.to_vec());
                self.slice = None;
            }

            if let Some(row) = row {
                return Ok(Some(StoredRecord::owned(key.to_vec(), row)));
            }
        }
    }

    fn next_slice(&self) -> Result<Option<RangeSlice>, StoreError> {
        let bounds = (self.low.as_ref().map(Vec::as_slice), self.high.as_ref().map(Vec::as_slice));
        if excludes_all(bounds) {
            return Ok(None);
        }

        let slice = RangeSlice::new(&self.tree.open()?, bounds, self.reverse);
        slice.map(Some).map_err(|error| self.tree.file.failed("reading", error))
    }
}

impl Iterator for LeasedRange<'_> {
    type Item = Result<StoredRecord<'static>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_failed {
            return None;
        }

        let tree = self.tree;
        let record = integrity::guard(tree.file.path(), "reading", || self.next_record());
        self.has_failed = record.is_err();
        record.transpose()
    }
}

impl RangeSlice {
    fn new(trees: &OpenedTrees, bounds: KeyBounds<'_>, reverse: bool) -> Result<Self, StorageError> {
        let newest = TreeCursor::new(&trees.newest, bounds, reverse)?;
        let undo = trees.undo.as_ref().map(|undo| TreeCursor::new(undo, bounds, reverse)).transpose()?;
        Ok(Self { newest, undo, read_bytes: 0 })
    }

    fn take_first(&mut self) -> Result<Option<StoredPair>, StorageError> {
        let Some(undo) = &mut self.undo else { return self.newest.advance() };
        match undo.order_to(&self.newest) {
            Ordering::Less => undo.advance(),
            Ordering::Equal => self.newest.advance().and_then(|_| undo.advance()),
            Ordering::Greater => self.newest.advance(),
        }
    }
}

impl TreeCursor {
    fn new(
        tree: &ReadOnlyTable<Bytes, Bytes>,
        bounds: KeyBounds<'_>,
        reverse: bool,
    ) -> Result<Self, StorageError> {
        let mut cursor = Self { range: tree.range::<&[u8]>(bounds)?, reverse, head: None };
        cursor.advance()?;
        Ok(cursor)
    }

    fn advance(&mut self) -> Result<Option<StoredPair>, StorageError> {
        let next = if self.reverse { self.range.next_back() } else { self.range.next() };
        Ok(std::mem::replace(&mut self.head, next.transpose()?))
    }

    /// In the direction of the range. A cursor that has ended comes last.
    fn order_to(&self, other: &Self) -> Ordering {
        match (&self.head, &other.head) {
            (None, _) => Ordering::Greater,
            (Some(_), None) => Ordering::Less,
            (Some((own, _)), Some((other, _))) if self.reverse => other.value().cmp(own.value()),
            (Some((own, _)), Some((other, _))) => own.value().cmp(other.value()),
        }
    }
}
