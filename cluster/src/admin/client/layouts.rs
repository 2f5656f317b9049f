//! The client's requests about layouts, changes of tables, and records of a known shape.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::__private::Loss;
use tabularaft_schema::{Layout, TableDef, TableId, TableName};

use super::admin_client::{AdminClient, Written};
use super::example::admin_example;
use crate::admin::protocol::document::TableInfo;
use crate::admin::protocol::error::{AdminError, reshaped};
use crate::admin::protocol::{
    AdminRequest, LayoutRequest, OperationStatus, Outcome, TableChange, TableLayout, TableRef,
};
use crate::data::ddl::versions::MemberVersions;

/// Layouts and record versions. Errors are the same as for all requests.
impl AdminClient {
    /// The layout that converts the records of this table from and to JSON.
    ///
    #[doc = admin_example!(
        r#"let name = "user".parse()?;"#
        "let layout = admin.layout(&admin.table(&name).await?).await?;"
        r#"let record = layout.from_json(&serde_json::json!({ "id": 2, "name": "bob", "visits": 0 }))?;"#
        r#"assert_eq!(User::decode(&record)?.name, "bob");"#
        r#"assert_eq!(layout.to_json(&record)?["name"], "bob");"#
    )]
    ///
    /// # Errors
    /// Also [`NotReady`](crate::admin::AdminErrorKind::NotReady) if the table has changed its shape
    /// since `table` was read. Ask again after reading
    /// records to be sure that they were of this shape.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn layout(&self, table: &TableInfo) -> Result<Arc<Layout>, AdminError> {
        let TableDef { name, shape, .. } = &table.def;
        let found = self.stored_layout(name).await?;
        if (found.id, found.stored_version) != (table.id, shape.version) {
            return Err(AdminError::not_ready(reshaped(name)));
        }
        Ok(Arc::new(found.layout.for_json(&table.def)))
    }

    pub(crate) async fn stored_layout(&self, table: &TableName) -> Result<TableLayout, AdminError> {
        self.ask_for(&AdminRequest::Layouts(LayoutRequest::Layout(table.clone()))).await
    }

    /// The record versions with which the running members use a table.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn record_versions(&self, table: &TableName) -> Result<Vec<MemberVersions>, AdminError> {
        self.ask_for(&AdminRequest::Layouts(LayoutRequest::Versions(table.clone()))).await
    }

    /// As [`AdminClient::create_table`], with a layout.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_table_with(
        &self,
        def: TableDef,
        mut layout: Layout,
    ) -> Result<(TableId, bool), AdminError> {
        if layout.is_only(&def.shape) {
            return self.create_table(def).await;
        }
        // As without the option, the first program that declares such a table gives its fields their ranges.
        if layout.stores_indexes() && layout.with_stored_indexes(false).is_only(&def.shape) {
            layout = Layout::of_shape(&def.shape).with_stored_indexes(true);
        }

        let request = LayoutRequest::Create { def: Box::new(def), layout: Arc::new(layout), restores: false };
        self.ask_for(&AdminRequest::Layouts(request)).await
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
        self.change(table, TableChange::Transform { layout: Arc::new(layout), now }, None, progress)
            .await
            .map(drop)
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
        self.change(table, TableChange::Contract(None), None, progress).await.map(drop)
    }

    /// Contracts a table to this record version. A former one abandons the newer versions, and destroys their fields.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn contract_table_to(
        &self,
        table: &TableName,
        version: u32,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.change(table, TableChange::Contract(Some(version)), None, progress).await.map(drop)
    }

    /// Returns a log index at which the table has the change.
    pub(super) async fn change(
        &self,
        table: &TableName,
        change: TableChange,
        accepted: Option<Vec<String>>,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<u64, AdminError> {
        let request = LayoutRequest::Change { table: table.clone(), change, accepted };
        match self.operate(&AdminRequest::Layouts(request), progress).await? {
            Outcome::Changed { log_index } => Ok(log_index),
            _ => Err(self.unexpected()),
        }
    }

    /// As [`AdminClient::put_many`], but refused if the table no longer has the shape that it has in `table`.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn put_records(&self, table: &TableInfo, records: Vec<Bytes>) -> Result<Written, AdminError> {
        let stored_version = Some(table.def.shape.version);
        let table = TableRef { name: table.def.name.clone(), id: table.id };
        self.write(&AdminRequest::Layouts(LayoutRequest::Put {
            table,
            stored_version,
            records,
            is_copy: false,
        }))
        .await
    }

    /// Deletes all records of these encoded keys, and returns how many they were.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn delete_many(&self, table: &TableRef, keys: Vec<Bytes>) -> Result<u64, AdminError> {
        let request = LayoutRequest::Delete { table: table.clone(), keys };
        Ok(self.write(&AdminRequest::Layouts(request)).await?.records)
    }
}

/// For our other crates.
#[doc(hidden)]
impl AdminClient {
    /// What a change would lose.
    ///
    /// # Cancel safety
    ///
    /// It only reads.
    pub async fn losses_of(&self, table: &TableName, change: &TableChange) -> Result<Vec<Loss>, AdminError> {
        self.ask_for_json(&AdminRequest::Layouts(LayoutRequest::Check(table.clone(), change.clone()))).await
    }

    /// Makes a change, unless it loses more than [`AdminClient::losses_of`] has said.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn make_change(
        &self,
        table: &TableName,
        change: TableChange,
        accepted: &[Loss],
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        let accepted = accepted.iter().map(|loss| loss.what.clone()).collect();
        self.change(table, change, Some(accepted), progress).await.map(drop)
    }

    /// Deletes exactly these encoded records, and returns how many of them the table still had.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn delete_records(&self, table: &TableInfo, records: Vec<Bytes>) -> Result<u64, AdminError> {
        let stored_version = table.def.shape.version;
        let table = TableRef { name: table.def.name.clone(), id: table.id };
        let request = LayoutRequest::DeleteRecords { table, stored_version, records };
        Ok(self.write(&AdminRequest::Layouts(request)).await?.records)
    }
}
