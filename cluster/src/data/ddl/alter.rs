//! Changing tables while they are in use.

use tabularaft_engine::error::TableError;
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableName, TableOption};
use tabularaft_store::LogIndex;

use super::{copies, settings};
use crate::node::handle::Node;

/// # Changing tables
///
/// Changes of tables. They are ordered in the log like writes, while other callers continue to read and write.
impl Node {
    /// Renames a table. Open handles stay with it; the table can no longer be opened by its old name.
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is no such table, or the new name is taken.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn rename_table(&self, table: &TableName, to: &TableName) -> Result<LogIndex, TableError> {
        let change = SchemaChange::RenameTable { from: table.clone(), to: to.clone() };
        self.inner.change_tables(self.inner.change_schema(change)).await
    }

    /// Changes an option of a table, as `store-admin table set --yes` does: a shorter time to live deletes the older records
    /// at once. The node logs what the change loses. After [`TableOption::StoredIndexes`] the nodes move the indexes in the
    /// background, and the indexes stay readable.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use tabularaft::schema::{FieldType, TableDef, TableOption};
    /// use tabularaft::Node;
    ///
    /// let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// let def = TableDef::builder("session")?.field("client", FieldType::String).key("client").build()?;
    /// let session = def.name.clone();
    /// node.create(def).await?;
    /// node.set_table_option(&session, TableOption::RecordsMax(Some(100_000))).await?;
    /// node.set_table_option(&session, TableOption::ReadOnly(true)).await?;
    /// # node.shutdown().await; Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is no such table, or the option contradicts another one.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn set_table_option(
        &self,
        table: &TableName,
        option: TableOption,
    ) -> Result<LogIndex, TableError> {
        self.inner.change_tables(settings::set_options(&self.inner, table, vec![option])).await
    }

    /// Sets the copy mode of a table on all nodes, including those with a mode of their own; a node without a copy
    /// still has none. Returns when all reachable nodes hold the table in this mode.
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is no such table, or a node does not change its copy mode before the timeout.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn set_copy_mode(&self, table: &TableName, mode: CopyMode) -> Result<(), TableError> {
        self.inner.change_tables(copies::set_default_copy(&self.inner, table, mode, &|_, _| {})).await
    }

    /// Makes `to` hold the table instead of `from`, in the same mode: first the copy is made and compared with the
    /// others at one log index, then the old one is deleted.
    ///
    /// # Errors
    ///
    /// [`TableError`] if `from` votes, since a voter holds every table; if it holds no copy; or if the copy is not
    /// made. Then `from` still holds its own.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the copy may or may not be made. The old one is deleted only if the future is
    /// polled to completion.
    pub async fn move_copy(
        &self,
        table: &TableName,
        from: &NodeName,
        to: &NodeName,
    ) -> Result<(), TableError> {
        self.inner
            .change_tables(async {
                let order =
                    copies::CopyOrder::Move { table: table.clone(), from: from.clone(), to: to.clone() };
                copies::carry_out(&self.inner, &order, &|_, _| {}).await.map(drop)
            })
            .await
    }

    /// Deletes a node's copy of a table.
    ///
    /// # Errors
    ///
    /// [`TableError`] if the node votes, since a voter holds every table, or is unknown.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn delete_copy(&self, table: &TableName, on: &NodeName) -> Result<(), TableError> {
        self.inner.change_tables(copies::delete_copy(&self.inner, table, on)).await
    }
}
