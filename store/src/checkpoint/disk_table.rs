//! A table's records on disk as of one commit.

use std::ops::Bound;
use std::sync::Arc;

use redb::{Range, ReadOnlyTable, ReadTransaction, ReadableTableMetadata};
use tabularaft_schema::TableId;

use super::database::TablesFile;
use super::integrity;
use super::layout::{self, Bytes};
use super::lease_list::LeaseList;
use super::leased_tree::LeasedTree;
use crate::error::StoreError;
use crate::table::bounds::KeyBounds;
use crate::table::row::{Row, RowRef};
use crate::table::stored_record::StoredRecord;

/// Records in the database file as of the commit at which this was opened; later commits are not visible.
pub(crate) struct DiskTable {
    table: ReadOnlyTable<Bytes, Bytes>,
    name: Arc<str>,
    file: Arc<TablesFile>,
}

impl TablesFile {
    /// The records of a table as of the last commit; `None` if there are none under this name.
    pub(crate) fn disk_table(
        self: &Arc<Self>,
        transaction: &ReadTransaction,
        name: &str,
    ) -> Result<Option<DiskTable>, StoreError> {
        let table = layout::existing_tree(self, transaction, name)?;
        Ok(table.map(|table| DiskTable { table, name: name.into(), file: Arc::clone(self) }))
    }

    /// As [`disk_table`](Self::disk_table), for a tree that a checkpoint has written.
    pub(super) fn referred_table(
        self: &Arc<Self>,
        transaction: &ReadTransaction,
        name: &str,
    ) -> Result<Arc<DiskTable>, StoreError> {
        self.disk_table(transaction, name)?.map(Arc::new).ok_or_else(|| StoreError::Damaged {
            file: self.path().to_owned(),
            what: format!("table {name}"),
            why: "the checkpoint refers to it, but it is not there".to_owned(),
        })
    }
}

impl DiskTable {
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        integrity::guard(self.file.path(), "reading", || {
            let stored = self.table.get(key).map_err(|error| self.file.failed("reading", error))?;
            stored
                .map(|stored| Ok(layout::row(&self.file, &self.name, key, stored.value())?.to_row()))
                .transpose()
        })
    }

    /// The same tree without the read transaction; `None` if the tree is being swept.
    pub(crate) fn leased(
        &self,
        leases: &mut LeaseList,
        table: TableId,
        bytes: u64,
    ) -> Option<Arc<LeasedTree>> {
        leases.lease(&self.file, table, layout::generation_of(&self.name)?, bytes)
    }

    pub(crate) fn len(&self) -> Result<u64, StoreError> {
        self.table.len().map_err(|error| self.file.failed("reading", error))
    }

    /// Calls `each` with the records from a bound on in key order, copying none. Returns the key for which it has returned false.
    pub(crate) fn read_while(
        &self,
        from: Bound<&[u8]>,
        mut each: impl FnMut(&[u8], RowRef<'_>) -> bool,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        integrity::guard(self.file.path(), "reading", || {
            let range = self.table.range::<&[u8]>((from, Bound::Unbounded));
            for stored in range.map_err(|error| self.file.failed("reading", error))? {
                let (key, value) = stored.map_err(|error| self.file.failed("reading", error))?;
                if !each(key.value(), layout::row(&self.file, &self.name, key.value(), value.value())?) {
                    return Ok(Some(key.value().to_vec()));
                }
            }
            Ok(None)
        })
    }

    /// The records between two bounds, from both ends. Bounds that exclude each other give nothing.
    pub(crate) fn range(&self, bounds: KeyBounds<'_>) -> Result<DiskRange, StoreError> {
        let range = integrity::guard(self.file.path(), "reading", || {
            self.table.range::<&[u8]>(bounds).map_err(|error| self.file.failed("reading", error))
        })?;
        Ok(DiskRange { range, name: Arc::clone(&self.name), file: Arc::clone(&self.file), failed: false })
    }
}

/// Iterates over records on disk; each is checked against its checksum.
pub(crate) struct DiskRange {
    range: Range<'static, Bytes, Bytes>,
    name: Arc<str>,
    file: Arc<TablesFile>,
    failed: bool,
}

type Stored =
    Result<(redb::AccessGuard<'static, Bytes>, redb::AccessGuard<'static, Bytes>), redb::StorageError>;

impl DiskRange {
    /// The next record from one of the ends. After damage there is none: an iterator that continued could return
    /// the same damage again and again.
    fn take(
        &mut self,
        next: impl FnOnce(&mut Range<'static, Bytes, Bytes>) -> Option<Stored>,
    ) -> Option<Result<StoredRecord<'static>, StoreError>> {
        if self.failed {
            return None;
        }
        let range = &mut self.range;
        let stored = integrity::guard(self.file.path(), "reading", || Ok(next(range)));
        let record = stored.transpose()?.and_then(|stored| self.record(stored));
        self.failed = record.is_err();
        Some(record)
    }

    fn record(&self, stored: Stored) -> Result<StoredRecord<'static>, StoreError> {
        let (key, value) = stored.map_err(|error| self.file.failed("reading", error))?;
        let row = layout::row(&self.file, &self.name, key.value(), value.value())?;
        Ok(StoredRecord::owned(key.value().to_vec(), row.to_row()))
    }
}

impl Iterator for DiskRange {
    type Item = Result<StoredRecord<'static>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.take(Range::next)
    }
}

impl DoubleEndedIterator for DiskRange {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.take(Range::next_back)
    }
}
