//! Stepping through the records on disk without copying them.

use redb::{AccessGuard, Range, StorageError};

use super::database::TablesFile;
use super::integrity;
use super::layout::{self, Bytes};
use crate::error::StoreError;
use crate::table::row::RowRef;

/// A key and its stored row, in their page.
pub(super) type StoredPair = (AccessGuard<'static, Bytes>, AccessGuard<'static, Bytes>);

/// A place among the records of one commit. It begins before the first record, and is not used after an error.
///
/// Only [`advance`](Self::advance) is guarded, so a panic of the code that borrows a record is not taken for damage.
pub(crate) struct DiskCursor<'a> {
    pub(super) file: &'a TablesFile,
    pub(super) name: &'a str,
    pub(super) tree: TreeCursor,
}

/// A place in a tree, whose rows it does not check.
pub(super) struct TreeCursor {
    range: Range<'static, Bytes, Bytes>,
    pub(super) reverse: bool,
    pub(super) head: Option<StoredPair>,
}

impl DiskCursor<'_> {
    /// Moves to the next record, and checks it against its checksum.
    pub(crate) fn advance(&mut self) -> Result<(), StoreError> {
        integrity::guard(self.file.path(), "reading", || {
            self.tree.advance().map_err(|error| self.file.failed("reading", error))?;
            let Some((key, stored)) = &self.tree.head else { return Ok(()) };
            layout::row(self.file, self.name, key.value(), stored.value()).map(drop)
        })
    }

    #[inline]
    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.tree.head.as_ref().map(|(key, _)| key.value())
    }

    #[inline]
    pub(crate) fn head(&self) -> Option<(&[u8], RowRef<'_>)> {
        self.tree.head.as_ref().map(|(key, stored)| (key.value(), layout::checked_row(stored.value())))
    }
}

impl TreeCursor {
    pub(super) fn before(range: Range<'static, Bytes, Bytes>, reverse: bool) -> Self {
        Self { range, reverse, head: None }
    }

    /// Returns the pair that it has left.
    #[inline]
    pub(super) fn advance(&mut self) -> Result<Option<StoredPair>, StorageError> {
        let next = if self.reverse { self.range.next_back() } else { self.range.next() };
        Ok(std::mem::replace(&mut self.head, next.transpose()?))
    }
}
