//! The table that a command of several steps works on.
//!
//! A change of the schema names its table, and another table may take that name between two steps. So a command resolves the name
//! once, and the leader accepts each change only for the table with that id.

use std::sync::Arc;

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::as_checked::is_redefined;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::{SchemaChange, Table, TableId, TableName};
use tabularaft_store::LogIndex;

use super::current_schema::{catch_up, refused};
use crate::node::shared::NodeShared;

/// Makes a change for the table's present name.
pub(crate) type ChangeFor<'a> = dyn Fn(TableName) -> SchemaChange + Send + Sync + 'a;

pub(crate) struct ResolvedTable {
    pub(crate) id: TableId,
    /// As the command has given it.
    name: TableName,
}

impl ResolvedTable {
    pub(crate) fn new(id: TableId, name: &TableName) -> Self {
        Self { id, name: name.clone() }
    }

    pub(crate) fn named(replica: &Replica, name: &TableName) -> Result<Self, WriteError> {
        Ok(Self::new(replica.table_id(name)?, name))
    }

    /// The table as this node knows it now, under whichever name.
    pub(crate) fn current(&self, replica: &Replica) -> Result<Arc<Table>, WriteError> {
        replica
            .store
            .view()
            .schema()
            .table_by_id(self.id)
            .cloned()
            .ok_or_else(|| WriteError::NoSuchTable(self.name.clone()))
    }

    /// For messages. A table that was dropped keeps the given name.
    pub(crate) fn current_name(&self, replica: &Replica) -> TableName {
        self.current(replica).map_or_else(|_| self.name.clone(), |table| table.def.name.clone())
    }

    /// The command's first change. The table must still have its name, because the name may have been resolved on a stale view.
    pub(crate) async fn begin_change(
        &self,
        node: &NodeShared,
        change: &ChangeFor<'_>,
    ) -> Result<LogIndex, WriteError> {
        self.write(node, change, true).await
    }

    /// A later change, which follows the table to another name.
    pub(crate) async fn continue_change(
        &self,
        node: &NodeShared,
        change: &ChangeFor<'_>,
    ) -> Result<LogIndex, WriteError> {
        self.write(node, change, false).await
    }

    /// A request that the leader rejects if the table has another name or definition than at this node.
    pub(crate) fn request(&self, replica: &Replica, change: &ChangeFor<'_>) -> Result<Request, WriteError> {
        let view = replica.store.view();
        let table =
            view.schema().table_by_id(self.id).ok_or_else(|| WriteError::NoSuchTable(self.name.clone()))?;
        Ok(Request::one(Op::Schema(change(table.def.name.clone())))
            .if_defined_as(self.id, view.schema().digest(table)))
    }

    fn write<'a>(
        &'a self,
        node: &'a NodeShared,
        change: &'a ChangeFor<'a>,
        needs_name: bool,
    ) -> Boxed<'a, Result<LogIndex, WriteError>> {
        runtime::boxed(async move {
            let deadline = runtime::after(node.config.write_timeout());
            loop {
                let replica = node.replica_to_write()?;
                if needs_name && replica.table_id(&self.name)? != self.id {
                    return Err(name_taken(&self.name));
                }

                match node.write(self.request(&replica, change)?, deadline).await {
                    Err(error) if is_redefined(&error) && runtime::now() < deadline => catch_up(node).await?,
                    written => return Ok(written?.index),
                }
            }
        })
    }
}

pub(super) fn name_taken(name: &TableName) -> WriteError {
    refused(format!(
        "another table has taken the name {name} since the command began; nothing was changed, so check the table and run the command again"
    ))
}
