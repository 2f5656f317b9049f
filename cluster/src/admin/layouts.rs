//! Layouts by administrative request, and the client's side of those requests.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, TableDef, TableId, TableName};
use tabularaft_store::feature_level::LAYOUTS;

use super::client::{AdminClient, Written};
use super::document::TableInfo;
use super::error::{AdminError, AdminErrorKind};
use super::protocol::{
    AdminReply, AdminRequest, AdminResult, LayoutRequest, OperationStatus, Outcome, TableLayout, TableRef,
};
use super::response::{no_table, replica, start_operation};
use super::{records, table_changes};
use crate::data::ddl::versions::{self, MemberVersions};
use crate::data::ddl::{contract, transform};
use crate::engine::write::Op;
use crate::node::shared::NodeShared;

pub(super) async fn answer(node: &Arc<NodeShared>, request: LayoutRequest) -> AdminResult {
    match request {
        LayoutRequest::Layout(table) => {
            let view = replica(node)?.store.view();
            let found = view.schema().table(table.as_str()).ok_or_else(|| no_table(&table))?;
            let (id, stored_version) = (found.id, found.def.shape.version);
            Ok(AdminReply::Layout(TableLayout { id, stored_version, layout: view.schema().layout(found) }))
        }
        LayoutRequest::Versions(table) => Ok(AdminReply::Versions(versions::of_members(node, &table).await?)),
        LayoutRequest::Create { def, layout, restores } => create(node, def, layout, restores).await,
        LayoutRequest::Transform { table, layout, now } => {
            table_changes::reshape(node, table, now, |node, table, on_progress| async move {
                transform::transform(&node, &table, layout, on_progress).await
            })
        }
        LayoutRequest::Contract(table) => {
            start_operation(node, "checking the records", |node, reporter| async move {
                let checked = table.clone();
                contract(
                    &node,
                    &table,
                    None,
                    Arc::new(move |progress| reporter.working("checking", &checked, progress)),
                )
                .await?;
                Ok(Outcome::Done)
            })
        }
        LayoutRequest::Put { table, stored_version, records } => {
            records::put_many(node, &table, Some(stored_version), records).await
        }
        LayoutRequest::Delete { table, keys } => records::delete(node, &table, keys).await,
    }
}

async fn create(node: &NodeShared, def: Box<TableDef>, layout: Arc<Layout>, restores: bool) -> AdminResult {
    let (name, view) = (def.name.clone(), replica(node)?.store.view());
    if !restores {
        name.check_not_reserved().map_err(AdminError::refused)?;
    }
    let present = view.schema().table(name.as_str()).map(|table| view.schema().layout(table));
    if let Some(present) = present.filter(|present| !present.encodes_as(&layout)) {
        let differences = crate::base::text::joined(present.differences(&def, &layout, &def), "; ");
        return Err(AdminError::refused(format!(
            "table `{name}` exists with another definition: {differences}"
        )));
    }
    let allowed =
        view.system().require_level(LAYOUTS, &format!("table {name}, which has logical types or ranges,"));
    drop(view);
    let new = match allowed {
        Ok(()) => node
            .write_op(Op::Reshape { change: LayoutChange::Create(def, layout), checked: 0 })
            .await?
            .had_effect(),
        Err(_) if restores && layout.fits_its_shape() && layout.version() == def.shape.version => {
            node.create_reserved(*def).await?
        }
        Err(too_low) => return Err(AdminError::refused(too_low)),
    };
    table_changes::created(node, &name, new)
}

/// Whether the node does not know the request, because it runs release 0.1.0. Its tables have no layouts.
pub(crate) fn is_unknown_request(error: &AdminError) -> bool {
    error.kind == AdminErrorKind::Invalid && error.message.contains("cannot be read")
}

/// Layouts and record versions. Errors are the same as for all requests.
impl AdminClient {
    /// The layout that converts the records of this table from and to JSON.
    ///
    /// # Errors
    /// Also [`AdminErrorKind::NotReady`] if the table has changed its shape since `table` was read. Ask again after reading
    /// records to be sure that they were of this shape.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn layout(&self, table: &TableInfo) -> Result<Arc<Layout>, AdminError> {
        let TableDef { name, shape, .. } = &table.def;
        match self.ask(&AdminRequest::Layouts(LayoutRequest::Layout(name.clone()))).await {
            Ok(AdminReply::Layout(found))
                if (found.id, found.stored_version) == (table.id, shape.version) =>
            {
                Ok(found.layout)
            }
            Ok(AdminReply::Layout(_)) => Err(AdminError::not_ready(records::reshaped(name))),
            Ok(other) => Err(self.unexpected(&other)),
            Err(error) if is_unknown_request(&error) => Ok(Arc::new(Layout::of_shape(shape))),
            Err(error) => Err(error),
        }
    }

    /// The record versions with which the running members use a table; none if the node runs release 0.1.0.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn record_versions(&self, table: &TableName) -> Result<Vec<MemberVersions>, AdminError> {
        match self.ask(&AdminRequest::Layouts(LayoutRequest::Versions(table.clone()))).await {
            Ok(AdminReply::Versions(members)) => Ok(members),
            Ok(other) => Err(self.unexpected(&other)),
            Err(error) if is_unknown_request(&error) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// As [`AdminClient::create_table`], with a layout.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_table_with(
        &self,
        def: TableDef,
        layout: Layout,
    ) -> Result<(TableId, bool), AdminError> {
        if layout.is_only(&def.shape) {
            return self.create_table(def).await;
        }
        let request = LayoutRequest::Create { def: Box::new(def), layout: Arc::new(layout), restores: false };
        match self.ask(&AdminRequest::Layouts(request)).await? {
            AdminReply::TableCreated { id, new } => Ok((id, new)),
            other => Err(self.unexpected(&other)),
        }
    }

    /// As [`AdminClient::transform_table`], to a layout.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn transform_table_to(
        &self,
        table: &TableName,
        layout: Layout,
        now: bool,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        let request = LayoutRequest::Transform { table: table.clone(), layout: Arc::new(layout), now };
        self.operate(&AdminRequest::Layouts(request), progress).await.map(drop)
    }

    /// Contracts a table; see [`Node::contract_table`](crate::Node::contract_table).
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn contract_table(
        &self,
        table: &TableName,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.operate(&AdminRequest::Layouts(LayoutRequest::Contract(table.clone())), progress).await.map(drop)
    }

    /// As [`AdminClient::put_many`], but refused if the table no longer has the shape that it has in `table`.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn put_records(&self, table: &TableInfo, records: Vec<Bytes>) -> Result<Written, AdminError> {
        let (stored_version, table) =
            (table.def.shape.version, TableRef { name: table.def.name.clone(), id: table.id });
        let request = LayoutRequest::Put { table: table.clone(), stored_version, records: records.clone() };
        match self.write(&AdminRequest::Layouts(request)).await {
            Err(error) if is_unknown_request(&error) => self.put_many(&table, records).await,
            outcome => outcome,
        }
    }

    /// Deletes all records of these encoded keys, and returns how many they were.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn delete_many(&self, table: &TableRef, keys: Vec<Bytes>) -> Result<u64, AdminError> {
        let request = LayoutRequest::Delete { table: table.clone(), keys: keys.clone() };
        match self.write(&AdminRequest::Layouts(request)).await {
            Err(error) if is_unknown_request(&error) => {
                let mut deleted = 0;
                for key in keys {
                    deleted += self.delete(table, key).await?.records;
                }
                Ok(deleted)
            }
            outcome => Ok(outcome?.records),
        }
    }
}
