//! Changes the shape of a table's records while the table is in use.
//!
//! First every record of a view is checked for whether it can be migrated, while writes continue. Then the leader
//! checks what was written since, with nothing in flight, and logs the change: it happens as a whole or not at
//! all. From then on records are read through their migration, and the leader rewrites them in the background, see
//! `replica::migration`.

use std::sync::Arc;

use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{FieldType, Layout, Record, RecordShape, SchemaChange, SchemaError, TableName};
use tabularaft_store::Effect;
use tabularaft_store::feature_level::LAYOUTS;

use super::declare::refused;
use super::versions;
use crate::base::progress::{OnProgress, Progress};
use crate::base::runtime;
use crate::base::text::joined;
use crate::engine::error::{TableError, WriteError};
use crate::engine::write::Op;
use crate::engine::write::transform_check::Reshaping;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

const POLL_MS: u64 = 50;

/// # Migrating records
impl Node {
    /// Gives the records of a table the shape of this type, which has a higher record version than the table.
    /// Fields may be dropped, reordered, renamed with an alias, widened and made optional, and new ones may be optional,
    /// lists or maps, or have a default; everything else needs a migration, which is registered with [`register_migration!`](crate::schema::register_migration)
    /// in the programs of all nodes.
    ///
    /// Returns as soon as the change is in the log. Records are read through their migration from then on,
    /// and the leader rewrites them in the background; [`Node::transformed`] waits for the end of that.
    /// Programs with the former type get an error that the definition differs; the leader migrates their
    /// writes in flight. A warning in the log names the members that run one. [`Node::create_table`] expands
    /// a table while such programs keep running.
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
    /// index; the table is unchanged then. Also if this node holds no loaded copy of the table.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the change may or may not be made; work that follows from it continues in the
    /// background.
    pub async fn transform<R: Record>(&self) -> Result<(), TableError> {
        self.transform_named::<R>(&R::declaration().def.name).await
    }

    /// As [`Node::transform`], for a table of [`Node::create_table_named`].
    ///
    /// # Errors
    ///
    /// As [`Node::transform`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transform`].
    pub async fn transform_named<R: Record>(&self, table: &TableName) -> Result<(), TableError> {
        let own = R::declaration();
        transform(&self.inner, table, Arc::clone(&own.layout), Arc::new(|_| {})).await?;
        self.inner.record_types.declare(table, own);
        Ok(())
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
        transform_shape(&self.inner, table, &shape, Arc::new(|_| {})).await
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

/// Transforms a table to another shape. Fields that keep their names and stored types keep their logical types.
pub(crate) async fn transform_shape(
    node: &Arc<NodeShared>,
    table: &TableName,
    shape: &RecordShape,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let change = SchemaChange::Transform { table: table.clone(), shape: shape.clone() };
    reshape(node, table, Effect::Schema(change), on_progress).await
}

/// Transforms a table to a layout. One of the version to which the table is expanded contracts it.
pub(crate) async fn transform(
    node: &Arc<NodeShared>,
    table: &TableName,
    layout: Arc<Layout>,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let view = node.replica().ok_or(WriteError::Stopped)?.store.view();
    let found = view.schema().table(table.as_str()).ok_or_else(|| WriteError::NoSuchTable(table.clone()))?;
    let present = view.schema().layout(found);
    let allowed = view.system().require_level(LAYOUTS, "a record with these types or renamed fields");
    drop(view);
    if let Err(too_low) = allowed {
        let loses_values = present.is_renamed_in(&layout) && !present.awaits_migration(&layout);
        if loses_values || !layout.fits_its_shape() {
            return Err(refused(too_low).into());
        }
        return transform_shape(node, table, &layout.shape(layout.version()), on_progress).await;
    }
    let is_expanded = present.oldest_version() < present.version();
    let change = match layout.version() == present.version() {
        true if is_expanded => LayoutChange::Contract(table.clone(), layout),
        true if present.encodes_as(&layout) => return Ok(()),
        _ => LayoutChange::Transform(table.clone(), layout),
    };
    reshape(node, table, Effect::Layout(change), on_progress).await
}

/// Whether each field keeps its type or becomes optional. Release 0.1.0 converts no other change without a migration.
fn keeps_types(present: &RecordShape, next: &RecordShape) -> bool {
    present.fields.iter().all(|old| {
        let mut same = next.fields.iter().filter(|new| new.name == old.name);
        same.all(|new| {
            new.field_type == old.field_type || new.field_type == FieldType::optional(old.field_type.clone())
        })
    })
}

/// Tries the change on every record of this node's copy, and asks the leader for it.
pub(super) async fn reshape(
    node: &Arc<NodeShared>,
    table: &TableName,
    change: Effect,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let replica = node.replica().ok_or(WriteError::Stopped)?;
    let view = replica.store.view();
    let next = match Reshaping::of(view.schema(), table, &change) {
        Ok(Some((_, next))) => next,
        Ok(None) => return Ok(()),
        Err(SchemaError::NoSuchTable { table }) => return Err(WriteError::NoSuchTable(table).into()),
        Err(error) => return Err(refused(error).into()),
    };
    next.upgrade.check().map_err(refused)?;
    let present = view.schema().table(table.as_str()).filter(|_| next.upgrade.is_automatic());
    if present.is_some_and(|present| !keeps_types(&present.def.shape, &next.def.shape)) {
        view.system()
            .require_level(LAYOUTS, "this change of a field's type without a migration")
            .map_err(refused)?;
    }
    let (checked, held) =
        (view.last_version(), view.table_named(table).filter(|copy| copy.is_ready()).cloned());
    let held = held.ok_or_else(|| {
        TableError::Copy(format!("this node holds no loaded copy of {table} whose records it could check"))
    })?;
    drop((view, replica));
    let layout = Arc::clone(&next.layout);
    let members = versions::of_members(node, table).await?;
    if held.def().shape != next.def.shape {
        let checking = runtime::blocking(move || next.check_records(&held, 0, &*on_progress));
        checking.await.map_err(|_| WriteError::Stopped)?.map_err(WriteError::Rejected)?;
    }
    node.write_op(match change {
        Effect::Schema(SchemaChange::Transform { table, shape }) => Op::Transform { table, shape, checked },
        Effect::Layout(change) => Op::Reshape { change, checked },
        _ => Op::Nothing,
    })
    .await?;
    let broken = members.iter().filter(|member| member.node != node.name && member.is_broken_by(&layout));
    if let Some(members) =
        Some(joined(broken.map(|member| &member.node), ", ")).filter(|names| !names.is_empty())
    {
        tracing::warn!(%table, members, "members run programs that can no longer use the transformed table");
    }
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
        if found.former.is_empty() || found.def.options.local_content {
            return Ok(());
        }
        if let (Some(copy), Some(done)) = (view.table(found.id), replica.rewriting.done(found.id)) {
            on_progress(Progress::of_records(done, copy.len()));
        }
        drop((view, replica));
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}
