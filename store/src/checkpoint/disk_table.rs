//! A table's records on disk as of one commit.

use std::ops::Bound;
use std::sync::Arc;

use redb::{ReadOnlyTable, ReadTransaction, ReadableTableMetadata};
use tabularaft_schema::TableId;

use super::database::TablesFile;
use super::disk_cursor::{DiskCursor, TreeCursor};
use super::integrity;
use super::layout::{self, Bytes};
use super::lease_list::LeaseList;
use super::leased_tree::LeasedTree;
use crate::error::StoreError;
use crate::table::bounds::KeyBounds;
use crate::table::row::{Row, RowRef};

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
    ///
    /// A panic of `each` is reported as damage, so it must run no code of the application.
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

    /// A cursor over the records between two bounds, which must not exclude each other.
    pub(crate) fn cursor(&self, bounds: KeyBounds<'_>, reverse: bool) -> Result<DiskCursor<'_>, StoreError> {
        let range = integrity::guard(self.file.path(), "reading", || {
            self.table.range::<&[u8]>(bounds).map_err(|error| self.file.failed("reading", error))
        })?;
        Ok(DiskCursor { file: &self.file, name: &self.name, tree: TreeCursor::before(range, reverse) })
    }
}
