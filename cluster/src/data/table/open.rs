//! Creates and opens the tables of record types.

use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, TableError};
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{Record, TableName};

use crate::data::ddl::declare::ensure;
use crate::data::ddl::spread::await_members;
use crate::data::ddl::wanted::Wanted;
use crate::data::table::Table;
use crate::node::example::example;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// # Tables
impl Node {
    /// Creates the table of a record type, or expands the existing one for it.
    ///
    /// An expansion adds the type's new optional or defaulted fields, enum variants and indexes, renames fields that have
    /// an alias, and widens numbers. It destroys nothing, and programs with the former type keep working beside this
    /// one until [`Node::contract`]. A higher record version also brings its changed copy mode, time to live and limits:
    /// at once if that can lose nothing, and otherwise at the contraction. What an operator has set stays unless the
    /// declaration changes it. Any other difference is a warning in the log and in the status.
    ///
    /// A call that creates the table also waits, for up to two seconds, until the other members can open the table.
    ///
    #[doc = example!(
        "node.create_table::<User>().await?;"
        "node.create_table::<User>().await?; // The table exists, which is no error."
    )]
    ///
    /// # Errors
    ///
    /// [`TableError`] names the differing fields if the change needs a migration.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn create_table<R: Record>(&self) -> Result<(), TableError> {
        self.create_table_named::<R>(&R::declaration().def.name).await
    }

    /// A typed table of this cluster.
    ///
    #[doc = example!(
        "let users = node.table::<User>()?;"
        "assert_eq!(users.count()?, 1);"
    )]
    ///
    /// # Errors
    ///
    /// When there is no such table, or the record type cannot use it; see [`Node::create_table`].
    pub fn table<R: Record>(&self) -> Result<Table<R>, ReadError> {
        self.table_named(&R::declaration().def.name)
    }

    /// As [`Node::create_table`], under another name than the type declares. One record type may have many tables.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// # #[derive(Record, Serialize, Deserialize)]
    /// # #[record(table = "job", copy = "ram")]
    /// # struct Job { #[key] id: u64 }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// let failed = "job.failed".parse()?;
    /// node.create_table_named::<Job>(&failed).await?;
    /// node.table_named::<Job>(&failed)?.insert(&Job { id: 7 }).await?;
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Node::create_table`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::create_table`].
    pub async fn create_table_named<R: Record>(&self, table: &TableName) -> Result<(), TableError> {
        self.inner.change_tables(create(&self.inner, table, R::declaration())).await
    }

    /// As [`Node::table`], for a table of [`Node::create_table_named`]. Transactions and views take it with `open`.
    ///
    /// # Errors
    ///
    /// As [`Node::table`].
    pub fn table_named<R: Record>(&self, table: &TableName) -> Result<Table<R>, ReadError> {
        Table::open(Arc::clone(&self.inner), table)
    }
}

fn create<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    own: &'static Declaration,
) -> runtime::Boxed<'a, Result<(), TableError>> {
    runtime::boxed(async move {
        let store_view = node.replica().map(|replica| replica.store.view());
        let is_new = store_view.is_some_and(|view| view.schema().table(table.as_str()).is_none());

        let attempt = ensure(node, &Wanted::named(table, own)).await?;
        node.record_types.note(table, own, attempt);

        let applied = node.replica().map(|replica| replica.store.view().applied_index());
        if is_new && let Some(applied) = applied {
            await_members(node, applied).await;
        }
        Ok(())
    })
}
