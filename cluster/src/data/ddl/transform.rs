//! Changes the shape of a table's records while the table is in use.
//!
//! First every record of a view is checked for whether it can be migrated, while writes continue. Then the leader
//! checks what was written since, with nothing in flight, and logs the change: it happens as a whole or not at
//! all. From then on records are read through their migration, and the leader rewrites them in the background, see
//! `replica::migration`.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_schema::__private::{Declaration, LayoutChange};
use tabularaft_schema::{FieldType, Layout, RecordShape, SchemaChange, TableName};
use tabularaft_store::feature_level::{DECLARATIONS, LAYOUTS};
use tabularaft_store::{Effect, View};

use super::declare::{follow_copy_mode, refused, view_of};
use super::trial::{reshaping, try_here};
use super::versions;
use super::wanted::{check_level, has_details};
use crate::base::progress::{OnProgress, Progress};
use crate::base::runtime::{self, Boxed};
use crate::base::text::joined;
use crate::engine::error::{TableError, WriteError};
use crate::engine::write::Op;
use crate::engine::write::transform_check::Reshaping;
use crate::node::shared::NodeShared;

const POLL_MS: u64 = 50;

/// Transforms a table to another shape. Fields that keep their names and stored types keep their logical types.
pub(crate) async fn transform_shape(
    node: &Arc<NodeShared>,
    table: &TableName,
    shape: &RecordShape,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let change = SchemaChange::Transform { table: table.clone(), shape: shape.clone() };
    reshape(node, table, Effect::Schema(change), None, on_progress).await
}

/// Transforms a table to a layout. One of the version to which the table is expanded contracts it.
pub(crate) fn transform<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    layout: Arc<Layout>,
    own: Option<&'a Declaration>,
    on_progress: Arc<OnProgress<'static>>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let view = node.replica().ok_or(WriteError::Stopped)?.store.view();
        let found =
            view.schema().table(table.as_str()).ok_or_else(|| WriteError::NoSuchTable(table.clone()))?;
        let present = view.schema().layout(found);
        let allowed = view.system().require_level(LAYOUTS, "a record with these types or renamed fields");
        check_level(&view, table, &layout).map_err(refused)?;
        let layout =
            if layout.version() > present.version() { migrated_to(&view, table, layout)? } else { layout };
        let layout = if has_details(&view) { layout } else { Arc::new(layout.without_details()) };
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
        reshape(node, table, Effect::Layout(change), own, on_progress).await
    })
}

/// The layout with the migrations by which this program reaches it.
fn migrated_to(view: &View, table: &TableName, layout: Arc<Layout>) -> Result<Arc<Layout>, WriteError> {
    let stored = view.schema().require(table).map_err(refused)?.def.shape.version;
    let change = Effect::Layout(LayoutChange::Transform(table.clone(), Arc::clone(&layout)));
    let next = reshaping(view, table, &change)?;
    Ok(next.map(|next| Arc::new(next.upgrade.named_in(&layout, stored))).unwrap_or(layout))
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

/// Tries the change on every record of this node's copy, and asks the leader for it. `own` is the new record type.
pub(super) async fn reshape(
    node: &Arc<NodeShared>,
    table: &TableName,
    change: Effect,
    own: Option<&Declaration>,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let view = view_of(node)?;
    let Some(next) = reshaping(&view, table, &change)? else { return Ok(()) };
    let before = Arc::clone(view.schema().require(table)?);
    if next.upgrade.is_automatic() && !keeps_types(&before.def.shape, &next.def.shape) {
        view.system()
            .require_level(LAYOUTS, "this change of a field's type without a migration")
            .map_err(refused)?;
    }
    if next.upgrade.is_mixed(before.def.shape.version) {
        let what = "a migration that does not lead from the table's record version to the program's";
        view.system().require_level(DECLARATIONS, what).map_err(refused)?;
    }
    let layout = Arc::clone(&next.layout);
    let reader = own.and_then(|own| own.reader);
    // A migration cannot be undone, so duplicates must refuse it, and not only the index that follows.
    let migrated = own.filter(|_| matches!(change, Effect::Layout(LayoutChange::Transform(..))));
    let declared = migrated.iter().flat_map(|own| &own.def.indexes);
    let coming =
        declared.filter(|index| index.unique && !next.def.indexes.contains(index)).cloned().collect();
    let checked = try_here(view, Reshaping { reader, coming, ..next }, on_progress).await?;
    let members = versions::of_members(node, table).await?;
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
    follow_copy_mode(node, &before).await
}

pub(crate) fn transformed<'a>(
    node: &'a NodeShared,
    table: &'a TableName,
    on_progress: &'a OnProgress<'a>,
) -> Boxed<'a, Result<(), TableError>> {
    Box::pin(async move {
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
    })
}
