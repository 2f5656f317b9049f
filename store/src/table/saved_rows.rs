//! The rows on disk below the overlays of a view.

use std::sync::Arc;

use tabularaft_schema::TableId;

use crate::checkpoint::{DiskTable, LeaseList, LeasedTree};
use crate::error::StoreError;
use crate::table::row::Row;

/// How a view keeps the rows of its checkpoint.
#[derive(Clone)]
pub(crate) enum SavedRows {
    /// By a read transaction. No page that a later commit frees is reused meanwhile, of whichever table.
    Pinned(Arc<DiskTable>),
    Leased(Arc<LeasedTree>),
}

impl From<Arc<DiskTable>> for SavedRows {
    fn from(table: Arc<DiskTable>) -> Self {
        Self::Pinned(table)
    }
}

impl SavedRows {
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        match self {
            Self::Pinned(table) => table.get(key),
            Self::Leased(tree) => tree.get(key),
        }
    }

    /// A tree that is being swept stays pinned.
    pub(super) fn leased(&self, leases: &mut LeaseList, table: TableId, bytes: u64) -> Self {
        let Self::Pinned(pinned) = self else { return self.clone() };
        pinned.leased(leases, table, bytes).map_or_else(|| self.clone(), Self::Leased)
    }
}
