//! The methods of a node that create, drop and copy tables.

use tabularaft_engine::error::TableError;
use tabularaft_schema::{CopyMode, NodeName, TableDef, TableName};
use tabularaft_store::LogIndex;

use super::copies::{self, CopyOrder};
use super::dropping;
use crate::node::example::example;
use crate::node::handle::Node;

/// # Creating, dropping and copying tables by name
impl Node {
    /// Creates a table from a definition made at run time. An existing table with the same definition is no error.
    /// Returns whether the table is new. For a record type, use [`Node::create_table`].
    ///
    /// # Errors
    ///
    /// [`TableError`] naming everything that differs when a table of this name has another definition.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn create(&self, def: TableDef) -> Result<bool, TableError> {
        self.inner.change_tables(self.inner.create(def)).await
    }

    /// Drops a table with all its copies.
    ///
    #[doc = example!(
        "node.drop_table(users.name()).await?;"
        "assert!(node.table::<User>().is_err());"
    )]
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is none.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn drop_table(&self, table: &TableName) -> Result<LogIndex, TableError> {
        self.inner.change_tables(dropping::drop_table(&self.inner, table)).await
    }

    /// Changes how a node of the cluster holds a table. The copy is made before this returns, and compared with the
    /// other copies at one log index.
    ///
    /// # Errors
    ///
    /// [`TableError`] when the table or node is unknown, or the copies differ.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the copy may or may not be made; it is not compared with the others then.
    pub async fn copy_table(
        &self,
        table: &TableName,
        to: &NodeName,
        mode: CopyMode,
    ) -> Result<(), TableError> {
        self.inner
            .change_tables(async {
                let order = CopyOrder::Copy { table: table.clone(), to: to.clone(), from: None, mode };
                copies::carry_out(&self.inner, &order, &|_, _| {}).await.map(|_| ())
            })
            .await
    }
}
