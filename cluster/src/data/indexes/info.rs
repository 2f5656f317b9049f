//! The state of a node's indexes.

use std::sync::Arc;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::{IndexDef, TableName};
use tabularaft_store::{IndexState, TableView};

use crate::node::handle::Node;

/// A secondary index on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct IndexInfo {
    /// Its definition.
    pub def: IndexDef,
    /// Whether all nodes have built it, so that uniqueness is enforced.
    pub active: bool,
    /// Whether it can be read on this node.
    pub state: IndexState,
    /// How many entries it has: one for each value of each record.
    pub entries: u64,
    /// Bytes of memory that it takes, as an estimate.
    pub bytes: u64,
}

impl IndexInfo {
    pub(crate) fn all(copy: &TableView) -> Vec<Self> {
        let info = |index: &tabularaft_store::IndexView| Self {
            def: IndexDef::clone(index.def()),
            active: index.is_active(),
            state: index.state(),
            entries: index.len() as u64,
            bytes: index.bytes() as u64,
        };
        copy.indexes().iter().map(info).collect()
    }
}

/// # Listing indexes
impl Node {
    /// The secondary indexes of a table on this node.
    ///
    /// # Errors
    ///
    /// When there is no such table, or this node holds no copy.
    pub fn indexes(&self, table: &TableName) -> Result<Vec<IndexInfo>, ReadError> {
        Ok(IndexInfo::all(&*self.copy_named(table)?))
    }

    pub(super) fn copy_named(&self, table: &TableName) -> Result<Arc<TableView>, ReadError> {
        let replica = self.inner.replica_to_read()?;
        let view = replica.store.view();
        let known =
            view.schema().table(table.as_str()).ok_or_else(|| ReadError::NoSuchTable(table.clone()))?;
        view.table(known.id).cloned().ok_or_else(|| ReadError::NoCopy(table.clone()))
    }
}
