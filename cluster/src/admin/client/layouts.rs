//! The client's requests about layouts, and those that an older node may not know.

use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use tabularaft_schema::__private::Loss;
use tabularaft_schema::{Layout, TableDef, TableId, TableName};

use super::admin_client::{AdminClient, Written};
use super::example::admin_example;
use crate::admin::protocol::document::TableInfo;
use crate::admin::protocol::error::{AdminError, reshaped};
use crate::admin::protocol::{
    AdminRequest, LayoutRequest, OperationStatus, TableChange, TableLayout, TableRef,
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
        match self.stored_layout(name).await? {
            Some(found) if (found.id, found.stored_version) == (table.id, shape.version) => {
                Ok(Arc::new(found.layout.for_json(&table.def)))
            }
            Some(_) => Err(AdminError::not_ready(reshaped(name))),

            None => Ok(Arc::new(Layout::of_shape(shape))),
        }
    }

    /// With as many details as the node's release has; `None` if that release has no layouts.
    pub(crate) async fn stored_layout(&self, table: &TableName) -> Result<Option<TableLayout>, AdminError> {
        match self.ask_if_known(&AdminRequest::Layouts(LayoutRequest::DetailedLayout(table.clone()))).await? {
            None => self.ask_if_known(&AdminRequest::Layouts(LayoutRequest::Layout(table.clone()))).await,
            detailed => Ok(detailed),
        }
    }

    /// The record versions with which the running members use a table; none if the node runs release 0.1.0.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn record_versions(&self, table: &TableName) -> Result<Vec<MemberVersions>, AdminError> {
        let request = AdminRequest::Layouts(LayoutRequest::Versions(table.clone()));
        Ok(self.ask_if_known(&request).await?.unwrap_or_default())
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
        self.operate(&AdminRequest::Layouts(LayoutRequest::ContractTo(table.clone(), version)), progress)
            .await
            .map(drop)
    }

    /// What a contraction to this record version would destroy or change, in words; `None` if the node is too old to say.
    ///
    /// # Cancel safety
    ///
    /// It only reads.
    #[doc(hidden)]
    pub async fn contraction_losses(
        &self,
        table: &TableName,
        version: u32,
    ) -> Result<Option<Vec<String>>, AdminError> {
        self.ask_json(LayoutRequest::Losses(table.clone(), version)).await
    }

    /// What a change would lose; `None` if the node's release has no such check.
    ///
    /// # Cancel safety
    ///
    /// It only reads.
    #[doc(hidden)]
    pub async fn check_change(
        &self,
        table: &TableName,
        change: &TableChange,
    ) -> Result<Option<Vec<Loss>>, AdminError> {
        self.ask_json(LayoutRequest::Check(table.clone(), change.clone())).await
    }

    /// The document with which the node answers; `None` if its release does not know the request.
    async fn ask_json<T: DeserializeOwned>(&self, request: LayoutRequest) -> Result<Option<T>, AdminError> {
        self.ask_for_json(&AdminRequest::Layouts(request)).await
    }

    /// Makes a change, unless it loses more than [`AdminClient::check_change`] has said.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    #[doc(hidden)]
    pub async fn make_change(
        &self,
        table: &TableName,
        change: TableChange,
        accepted: &[Loss],
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        let accepted = accepted.iter().map(|loss| loss.what.clone()).collect();
        let request = LayoutRequest::Change { table: table.clone(), change, accepted };
        self.operate(&AdminRequest::Layouts(request), progress).await.map(drop)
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
            Err(error) if error.is_unknown_request() => self.put_many(&table, records).await,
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
            Err(error) if error.is_unknown_request() => {
                let mut deleted = 0;
                for key in keys {
                    deleted += self.delete(table, key).await?.records;
                }
                Ok(deleted)
            }
            outcome => Ok(outcome?.records),
        }
    }

    /// Deletes exactly these encoded records, and returns how many of them the table still had.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    #[doc(hidden)]
    pub async fn delete_records(&self, table: &TableInfo, records: Vec<Bytes>) -> Result<u64, AdminError> {
        let stored_version = table.def.shape.version;
        let table = TableRef { name: table.def.name.clone(), id: table.id };
        let request = LayoutRequest::DeleteRecords { table, stored_version, records };

        match self.write(&AdminRequest::Layouts(request)).await {
            // Deleting the keys instead could take a record that no longer meets the caller's conditions.
            Err(error) if error.is_unknown_request() => Err(AdminError::refused(
                "the node runs a release before 0.1.4, which cannot delete by a condition; upgrade the node, or ask another node",
            )),
            outcome => Ok(outcome?.records),
        }
    }
}
