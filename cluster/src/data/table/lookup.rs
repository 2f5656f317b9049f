//! How a handle finds its table in a view. None of this depends on the record type, so it is compiled once.

use std::sync::Arc;

use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::ready;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::TableName;
use tabularaft_store::{TableView, View};

use super::table_id_cache::TableIdCache;
use crate::data::ddl::record_types::InUse;
use crate::node::shared::NodeShared;

/// The parts of a handle that identify its table.
pub(crate) struct TableLookup<'t> {
    pub(crate) node: &'t NodeShared,
    pub(super) name: &'t TableName,
    pub(crate) own: &'t Declaration,
    pub(super) known: &'t TableIdCache,
}

/// Checks that a record type fits the table, and notes that the type is in use.
pub(super) fn open(
    node: &NodeShared,
    name: &TableName,
    own: &'static Declaration,
) -> Result<(InUse, Arc<TableIdCache>), ReadError> {
    let view = node.newest_view()?;
    let table = view.schema().table(name.as_str()).ok_or_else(|| ReadError::NoSuchTable(name.clone()))?;
    node.record_types.check(own, view.schema(), table)?;

    Ok((node.record_types.open(name, own), Arc::new(TableIdCache::new(&view, table.id))))
}

impl TableLookup<'_> {
    pub(super) fn newest_copy(&self) -> Result<Arc<TableView>, ReadError> {
        self.copy_in(&*self.node.newest_view()?).map(Arc::clone)
    }

    pub(crate) fn copy_in<'v>(&self, view: &'v View) -> Result<&'v Arc<TableView>, ReadError> {
        let copy = match self.known_copy(view) {
            None => view.table(self.find(view)?.id),
            known => known,
        };
        ready(copy, self.name)
    }

    /// This node's copy of the table under the id that is known, if it is still the same.
    pub(super) fn known_copy<'v>(&self, view: &'v View) -> Option<&'v Arc<TableView>> {
        let copy = view.table(self.known.id_in(view)?)?;
        // Under one id only the layout can change.
        self.own.can_use(copy.layout()).then_some(copy)
    }

    /// The table in this view. The handle follows its table when that is renamed. Once the table is dropped, or the node
    /// is in another cluster, the handle refers to the table that has its name.
    pub(super) fn find<'v>(&self, view: &'v View) -> Result<&'v tabularaft_schema::Table, ReadError> {
        let schema = view.schema();
        let known = self.known.id_in(view).and_then(|id| schema.table_by_id(id));
        let table = known.or_else(|| schema.table(self.name.as_str()));
        let table = table.ok_or_else(|| ReadError::NoSuchTable(self.name.clone()))?;
        self.node.record_types.check(self.own, schema, table)?;
        self.known.set(view, table.id);
        Ok(table)
    }
}
