//! Reading a leased tree: the undo tree decides for its keys, and the newest commit for all other keys.

use std::cmp::Ordering;
use std::ops::Bound;

use redb::{AccessGuard, ReadOnlyTable, StorageError};

use super::disk_cursor::{StoredPair, TreeCursor};
use super::integrity;
use super::layout::{self, Bytes};
use super::leased_tree::{ABSENT, LeasedTree, OpenedTrees};
use crate::error::StoreError;
use crate::maps::excludes_all;
use crate::table::bounds::KeyBounds;
use crate::table::row::{Row, RowRef};

/// A range begins a new read transaction after this many bytes.
const SLICE_BYTES: usize = 256 * 1024;

/// A place among the records of a leased tree, used as a [`DiskCursor`](super::DiskCursor) is.
pub(crate) struct LeasedCursor<'a> {
    tree: &'a LeasedTree,
    /// The bounds of what the earlier slices have left.
    low: Bound<Vec<u8>>,
    high: Bound<Vec<u8>>,
    reverse: bool,
    slice: Option<RangeSlice>,
    head: Option<Head>,
}

/// A key and its stored row, which has been checked.
enum Head {
    InPage(StoredPair),
    /// The last record of a slice, whose transaction has ended.
    Copied(Vec<u8>, Vec<u8>),
}

/// The part of a range that is read in one transaction.
struct RangeSlice {
    newest: TreeCursor,
    undo: Option<TreeCursor>,
    read_bytes: usize,
}

impl LeasedTree {
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        integrity::guard(self.file.path(), "reading", || {
            let stored = self.open()?.get(key).map_err(|error| self.file.failed("reading", error))?;
            stored.map_or(Ok(None), |stored| self.row(key, stored.value()))
        })
    }

    pub(crate) fn cursor(&self, (low, high): KeyBounds<'_>, reverse: bool) -> LeasedCursor<'_> {
        let low = low.map(<[u8]>::to_vec);
        let high = high.map(<[u8]>::to_vec);
        LeasedCursor { tree: self, low, high, reverse, slice: None, head: None }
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

impl LeasedCursor<'_> {
    /// Moves to the next record, and checks it against its checksum.
    pub(crate) fn advance(&mut self) -> Result<(), StoreError> {
        let tree = self.tree;
        integrity::guard(tree.file.path(), "reading", || {
            self.head = None;
            self.head = self.next_head()?;
            Ok(())
        })
    }

    #[inline]
    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.head.as_ref().map(|head| head.parts().0)
    }

    #[inline]
    pub(crate) fn head(&self) -> Option<(&[u8], RowRef<'_>)> {
        let (key, stored) = self.head.as_ref()?.parts();
        Some((key, layout::checked_row(stored)))
    }

    fn next_head(&mut self) -> Result<Option<Head>, StoreError> {
        while let Some(head) = self.next_stored()? {
            let (key, stored) = head.parts();
            if stored != ABSENT {
                layout::row(&self.tree.file, &self.tree.name, key, stored)?;
                return Ok(Some(head));
            }
        }
        Ok(None)
    }

    /// The next key of either tree. The transaction ends with its slice, or with the range.
    fn next_stored(&mut self) -> Result<Option<Head>, StoreError> {
        if self.slice.is_none() {
            self.slice = self.next_slice()?;
        }
        let Some(slice) = &mut self.slice else { return Ok(None) };
        let Some(pair) = slice.take_first().map_err(|error| self.tree.file.failed("reading", error))? else {
            self.slice = None;
            return Ok(None);
        };

        let (key, stored) = (pair.0.value(), pair.1.value());
        slice.read_bytes += key.len() + stored.len();
        if slice.read_bytes < SLICE_BYTES {
            return Ok(Some(Head::InPage(pair)));
        }

        let last = Head::Copied(key.to_vec(), stored.to_vec());
        let passed = if self.reverse { &mut self.high } else { &mut self.low };
        *passed = Bound::Excluded(key.to_vec());
        drop(pair);
        self.slice = None;
        Ok(Some(last))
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

impl Head {
    #[inline]
    fn parts(&self) -> (&[u8], &[u8]) {
        match self {
            Self::InPage((key, stored)) => (key.value(), stored.value()),
            Self::Copied(key, stored) => (key, stored),
        }
    }
}

impl RangeSlice {
    fn new(trees: &OpenedTrees, bounds: KeyBounds<'_>, reverse: bool) -> Result<Self, StorageError> {
        let newest = TreeCursor::at_first(&trees.newest, bounds, reverse)?;
        let undo = trees.undo.as_ref().map(|undo| TreeCursor::at_first(undo, bounds, reverse)).transpose()?;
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
    fn at_first(
        tree: &ReadOnlyTable<Bytes, Bytes>,
        bounds: KeyBounds<'_>,
        reverse: bool,
    ) -> Result<Self, StorageError> {
        let mut cursor = Self::before(tree.range::<&[u8]>(bounds)?, reverse);
        cursor.advance()?;
        Ok(cursor)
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
