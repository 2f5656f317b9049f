//! Changes the shape of a table's records while the table is in use.
//!
//! First every record of a view is checked for whether it can be migrated, while writes continue. Then the leader
//! checks what was written since, with nothing in flight, and logs the change: it happens as a whole or not at
//! all. From then on records are read through their migration, and the leader rewrites them in the background, see
//! `replica::migration`.

use std::sync::Arc;

use tabularaft_schema::{Record, RecordShape, SchemaChange, SchemaError, TableName, Upgrade};

use super::transform_check::check_records;
use crate::error::{TableError, WriteError};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;
use crate::progress::{OnProgress, Progress};
use crate::runtime;
use crate::write::{Op, Rejection};

const POLL_MS: u64 = 50;

impl Node {
    /// Gives the records of a table the shape of this type, which has a higher record version than the table.
    /// Fields may be dropped, reordered and made optional, and new ones may be optional, lists or maps; everything
    /// else needs a migration, which is registered with [`register_migration!`](crate::schema::register_migration)
    /// in the programs of all nodes.
    ///
    /// Returns as soon as the change is in the log. Records are read through their migration from then on, and the
    /// leader rewrites them in the background; [`Node::transformed`] waits for the end of that. Programs with the
    /// former type get an error that the definition differs; the leader migrates their writes in flight.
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
    /// [`Rejection::Migration`] names the record that cannot be migrated, [`Rejection::Schema`] the field that
    /// needs a migration, [`Rejection::Duplicates`] the keys whose records would get the same value of a unique
    /// index; the table is unchanged then. Also if this node holds no loaded copy of the table.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn transform<R: Record>(&self) -> Result<(), TableError> {
        let def = R::table_def();
        self.transform_table(&def.name, def.shape).await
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
        transform(&self.inner, table, shape, Arc::new(|_| {})).await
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
        transformed(&self.inner, table, &|_| {}).await
    }
}

pub(crate) async fn transform(
    node: &Arc<NodeShared>,
    table: &TableName,
    shape: RecordShape,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let replica = node.replica().ok_or(WriteError::Stopped)?;
    let view = replica.store.view();
    let change = SchemaChange::Transform { table: table.clone(), shape: shape.clone() };
    let refused = |error: &dyn std::fmt::Display| WriteError::Rejected(Rejection::Schema(error.to_string()));
    let next = match view.schema().apply(&change) {
        Ok(Some(next)) => next,
        Ok(None) => return Ok(()),
        Err(SchemaError::NoSuchTable { table }) => return Err(WriteError::NoSuchTable(table).into()),
        Err(error) => return Err(refused(&error).into()),
    };
    let next = next.table(table.as_str()).cloned().ok_or_else(|| WriteError::NoSuchTable(table.clone()))?;
    let upgrade = Upgrade::of(&next);
    upgrade.check().map_err(|error| refused(&error))?;
    let (checked, held) = (view.last_version(), view.table(next.id).filter(|copy| copy.is_ready()).cloned());
    let held = held.ok_or_else(|| {
        TableError::Copy(format!("this node holds no loaded copy of {table} whose records it could check"))
    })?;
    drop((view, replica));
    let checking = runtime::blocking(move || check_records(&held, &next.def, &upgrade, 0, &*on_progress));
    checking.await.map_err(|_| WriteError::Stopped)?.map_err(WriteError::Rejected)?;
    let op = Op::Transform { table: table.clone(), shape, checked };
    node.write_op(op).await?;
    Ok(())
}

pub(crate) async fn transformed(
    node: &NodeShared,
    table: &TableName,
    on_progress: &OnProgress<'_>,
) -> Result<(), TableError> {
    loop {
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        let view = replica.store.view();
        let found =
            view.schema().table(table.as_str()).ok_or_else(|| WriteError::NoSuchTable(table.clone()))?;
        if found.former.is_empty() {
            return Ok(());
        }
        if let (Some(copy), Some(done)) = (view.table(found.id), replica.rewriting.done(found.id)) {
            on_progress(Progress::of_records(done, copy.len()));
        }
        drop((view, replica));
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}
