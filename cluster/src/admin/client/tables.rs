//! Client requests that list and change tables.

use tabularaft_schema::{CopyMode, NodeName, RecordShape, TableDef, TableId, TableName, TableOption};

use super::admin_client::{AdminClient, Written};
use super::example::admin_example;
use crate::admin::protocol::document::{TableInfo, TableSummary};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminRequest, CopyOrder, OperationStatus, Outcome, TableChange};

/// Tables and their copies. Errors are the same as for all requests.
impl AdminClient {
    /// All tables.
    ///
    #[doc = admin_example!(
        "let tables = admin.tables().await?;"
        r#"assert!(tables.iter().any(|table| table.name.as_str() == "user"));"#
    )]
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn tables(&self) -> Result<Vec<TableSummary>, AdminError> {
        self.ask_for(&AdminRequest::TableList).await
    }

    /// The definition and the copies of a table.
    ///
    #[doc = admin_example!(
        r#"let name = "user".parse()?;"#
        "let table = admin.table(&name).await?;"
        "assert_eq!(table.def.copy, tabularaft::CopyMode::Ram);"
        "assert_eq!(table.copies.len(), 1);"
    )]
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn table(&self, table: &TableName) -> Result<TableInfo, AdminError> {
        self.ask_for(&AdminRequest::TableInfo { table: table.clone() }).await
    }

    /// Creates a table. Returns its id, and false when an identical one was there already.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn create_table(&self, def: TableDef) -> Result<(TableId, bool), AdminError> {
        self.ask_for(&AdminRequest::TableCreate { def }).await
    }

    /// Deletes a table and all its copies.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn drop_table(&self, table: &TableName) -> Result<Written, AdminError> {
        self.write(&AdminRequest::TableDrop { table: table.clone() }).await
    }

    /// Deletes all records of a table.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn clear_table(&self, table: &TableName) -> Result<Written, AdminError> {
        self.write(&AdminRequest::TableClear { table: table.clone() }).await
    }

    /// Gives the node `to` a copy of the table in this mode, or changes the mode of its copy. Ends with
    /// [`Outcome::Copied`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn copy_table(
        &self,
        table: &TableName,
        to: &NodeName,
        from: Option<&NodeName>,
        mode: CopyMode,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<Outcome, AdminError> {
        self.copy(
            CopyOrder::Copy { table: table.clone(), to: to.clone(), from: from.cloned(), mode },
            progress,
        )
        .await
    }

    /// Deletes the copy of the table on the node `on`.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn delete_copy(
        &self,
        table: &TableName,
        on: &NodeName,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        let request = AdminRequest::DeleteCopy { table: table.clone(), on: on.clone() };
        self.operate(&request, progress).await.map(drop)
    }

    /// Renames a table.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn rename_table(&self, table: &TableName, to: &TableName) -> Result<Written, AdminError> {
        self.write(&AdminRequest::TableRename { table: table.clone(), to: to.clone() }).await
    }

    /// Changes options of a table, all of them or none.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn set_table_options(
        &self,
        table: &TableName,
        options: Vec<TableOption>,
    ) -> Result<Written, AdminError> {
        let log_index = self.change(table, TableChange::Set { options, copy: None }, None, |_| {}).await?;
        Ok(Written { records: 0, log_index })
    }

    /// Makes all nodes hold the table in this mode.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn set_copy_mode(
        &self,
        table: &TableName,
        mode: CopyMode,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.operate(&AdminRequest::TableCopyMode { table: table.clone(), mode }, progress).await.map(drop)
    }

    /// Moves the copy of the table on the node `from` to the node `to`. Ends with [`Outcome::Copied`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn move_copy(
        &self,
        table: &TableName,
        from: &NodeName,
        to: &NodeName,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<Outcome, AdminError> {
        self.copy(CopyOrder::Move { table: table.clone(), from: from.clone(), to: to.clone() }, progress)
            .await
    }

    /// Changes the shape of a table's records; `now`: ends when all of them are rewritten.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn transform_table(
        &self,
        table: &TableName,
        shape: RecordShape,
        now: bool,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.change(table, TableChange::Reshape { shape, now }, None, progress).await.map(drop)
    }

    /// The shapes of former record versions that the table may still contain, by ascending version.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn former_shapes(&self, table: &TableName) -> Result<Vec<RecordShape>, AdminError> {
        self.ask_for(&AdminRequest::FormerShapes { table: table.clone() }).await
    }
}
