//! The methods of [`Node`] that migrate a table's records.

use std::sync::Arc;

use tabularaft_engine::error::TableError;
use tabularaft_schema::{Record, RecordShape, TableName};

use super::current_schema::view_of;
use super::renewal::update;
use super::transform::{after_migration, check_identity, transform, transform_shape, transformed};
use super::wanted::Wanted;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;

/// # Migrating records
impl Node {
    /// Gives the records of a table the shape of this type, which has a higher record version than the table.
    /// Fields may be reordered, renamed with an alias, widened and made optional, and new ones may be optional,
    /// lists or maps, or have a default; everything else needs a migration, which is registered with [`register_migration!`](crate::schema::register_migration)
    /// in the programs of all nodes.
    ///
    /// Returns as soon as the change is in the log and the new indexes of the type are built. Records are read through their migration from then on,
    /// and the leader rewrites them in the background; [`Node::transformed`] waits for the end of that.
    /// Programs with the former type get an error that the definition differs; the leader migrates their
    /// writes in flight. A warning in the log names the members that run one. [`Node::create_table`] expands
    /// a table while such programs keep running.
    ///
    /// Only a migration drops a field. If the type lacks a field otherwise, the table is expanded as by [`Node::create_table`],
    /// and keeps the values until [`Node::contract`].
    ///
    /// Any other table that is expanded to this version already is contracted. If a member runs a former
    /// program or does not answer, the table stays expanded instead, and the status warns. A former version that
    /// can still use the table changes nothing, so a program that calls this at its start can be rolled back.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::{Node, Record};
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "session", copy = "ram", crate = "tabularaft::schema")]
    /// struct SessionV1 { #[key] client: String }
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "session", copy = "ram", version = 2, crate = "tabularaft::schema")]
    /// struct Session { #[key] client: String, node: Option<String> }
    ///
    /// let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// node.create_table::<SessionV1>().await?;
    /// node.table::<SessionV1>()?.insert(&SessionV1 { client: "c1".into() }).await?;
    /// node.transform::<Session>().await?;
    /// assert_eq!(node.table::<Session>()?.get("c1")?.unwrap().node, None);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`Migration`](crate::Rejection::Migration) names the record that cannot be migrated, [`Schema`](crate::Rejection::Schema) the field that
    /// needs a migration, [`Duplicates`](crate::Rejection::Duplicates) the keys whose records would get the same value of a unique
    /// index; the table is unchanged then. Also if this node holds no loaded copy of the table, or if a program without a
    /// registered migration has taken the table past that migration's versions. If a step after the migration fails, such as
    /// a new index, the error is [`WriteError::Unknown`](crate::WriteError::Unknown) and says that the records are migrated.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn transform<R: Record>(&self) -> Result<(), TableError> {
        self.transform_named::<R>(&R::declaration().def.name).await
    }

    /// As [`Node::transform`], for a table of [`Node::create_table_named`], or for a shard's part `NAME.part` of a sharded table.
    ///
    /// # Errors
    ///
    /// As [`Node::transform`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transform`].
    pub async fn transform_named<R: Record>(&self, table: &TableName) -> Result<(), TableError> {
        self.inner
            .change_tables(async {
                let own = R::declaration();
                let migrates = {
                    let view = view_of(&self.inner)?;
                    check_identity(&view, table, own)?;
                    let schema = view.schema();
                    schema.table(table.as_str()).map(|it| schema.layout(it)).is_some_and(|it| {
                        it.version() < own.layout.version() && !it.loses_fields_to(&own.layout)
                    })
                };

                transform(&self.inner, table, Arc::clone(&own.declared), Some(own), Arc::new(|_| {})).await?;
                self.inner.record_types.declare(table, own);
                let updated = update(&self.inner, &Wanted::named(table, own), false).await;
                updated.map_err(|error| if migrates { after_migration(table, &error) } else { error })
            })
            .await
    }

    /// As [`Node::transform`], to a shape made at run time.
    ///
    /// # Errors
    ///
    /// As [`Node::transform`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn transform_table(&self, table: &TableName, shape: RecordShape) -> Result<(), TableError> {
        self.inner.change_tables(transform_shape(&self.inner, table, &shape, Arc::new(|_| {}))).await
    }

    /// Waits until no record of a former version is left in the table, as far as this node has applied the log. Until
    /// then former shapes and migrations are needed.
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is no such table, or the node stops.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn transformed(&self, table: &TableName) -> Result<(), TableError> {
        yield_if_retryable(transformed(&self.inner, table, &|_| {})).await
    }
}
