//! Changes the shape of a table's records while the table is in use.
//!
//! First every record of a view is checked for whether it can be migrated, while writes continue. Then the leader
//! checks what was written since, see `write::open_checks`, and logs the change: it happens as a whole or not at
//! all. From then on records are read through their migration, and the leader rewrites them in the background, see
//! `replica::migration`.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::base::progress::{OnProgress, Progress};
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_schema::__private::{Declaration, LayoutChange};
use tabularaft_schema::{Layout, RecordShape, SchemaChange, TableDef, TableName};
use tabularaft_store::{Effect, View};

use super::checked::CheckedChange;
use super::contract::Target;
use super::current_schema::{catch_up, refused};
use super::plan::{Basis, Plan, Planner, Setback};
use super::sharded::declared_for;
use super::trial::reshaping;
use crate::node::shared::NodeShared;

const POLL_MS: u64 = 50;

/// Transforms a table to another shape. Fields that keep their names and stored types keep their logical types.
pub(crate) async fn transform_shape(
    node: &Arc<NodeShared>,
    table: &TableName,
    shape: &RecordShape,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    CheckedChange::new(node, table, shape).commit(on_progress).await?;
    Ok(())
}

/// Transforms a table to a layout. One of the version to which the table is expanded contracts it.
///
/// Programs call this at their start. So for their record type `own` it drops no field without a migration, and it succeeds,
/// with a warning, if the table has the version and only its contraction is not authorized.
pub(crate) fn transform<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    layout: Arc<Layout>,
    own: Option<&'a Declaration>,
    on_progress: Arc<OnProgress<'static>>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        if present_for(node, table, &layout).is_err() {
            // The table may have gone back while this node was down.
            catch_up(node).await?;
        }
        let before = present_for(node, table, &layout)?;
        let is_done = before.encodes_as(&layout) && before.oldest_version() == layout.version();
        let is_rolled_back = (before.oldest_version()..before.version()).contains(&layout.version());
        if is_done || (own.is_some() && is_rolled_back) {
            return Ok(());
        }
        if own.is_some() && before.loses_fields_to(&layout) {
            node.record_types.note_left_expanded(table, layout.version());
            return Ok(());
        }

        let transformation = Transformation { layout: Arc::clone(&layout), own };
        let mut outcome =
            CheckedChange::new(node, table, &transformation).commit(Arc::clone(&on_progress)).await;
        let is_migrated = outcome.is_ok() && before.version() < layout.version();
        let failed = |error: TableError| if is_migrated { after_migration(table, &error) } else { error };
        let after = Basis::of(node, table, Vec::new()).map_err(|error| failed(error.into()))?.layout;
        let has_version = after.version() == layout.version();
        if outcome.is_ok()
            && has_version
            && after.new_expiry_in(&layout).is_some()
            && !(own.is_some() && after.loses_fields_to(&layout))
        {
            // The rule was held back. No former program writes any more, so the records show now whether it is safe.
            let target = Target::Layout(Arc::clone(&layout), own);
            outcome = CheckedChange::new(node, table, &target).commit(on_progress).await;
        }
        match outcome {
            Err(Setback::Unauthorized(why)) if has_version && own.is_some() => {
                tracing::warn!(%table, why, "a transformation leaves the contraction of a table for later");
                node.record_types.note_left_expanded(table, layout.version());
                Ok(())
            }
            outcome => outcome.map(drop).map_err(|setback| failed(setback.into())),
        }
    })
}

/// Fails if the record type could not use the table even after its migration, which cannot be undone.
pub(super) fn check_identity(view: &View, table: &TableName, own: &Declaration) -> Result<(), WriteError> {
    let Some(present) = view.schema().table(table.as_str()) else { return Ok(()) };

    // A key field may get another name. The transformation itself refuses a change that is impossible.
    let change = Effect::Layout(LayoutChange::Transform(table.clone(), Arc::clone(&own.declared)));
    let next = reshaping(view, table, &change).ok().flatten();
    let key = next.map_or_else(|| own.def.key.clone(), |next| next.def.key.clone());
    let migrated = TableDef { key, ..TableDef::clone(&present.def) };

    let fit = own.layout.fit_table(&migrated, &own.layout, &declared_for(&own.def, &present.def));
    fit.map(drop).map_err(|why| refused(format!("table {table}: {why}")))
}

/// The error of a step after the migration. As a rejection it would say that the records are unchanged.
pub(super) fn after_migration(table: &TableName, error: &TableError) -> TableError {
    let why = format!(
        "it is done only in part: the records of table {table} are migrated, and a later step has failed ({error}); \
         correct that, and repeat the call"
    );
    WriteError::Unknown { why }.into()
}

/// The table's layout, unless its records have skipped a migration of the program.
fn present_for(node: &NodeShared, table: &TableName, program: &Layout) -> Result<Arc<Layout>, WriteError> {
    let basis = Basis::of(node, table, Vec::new())?;
    basis.require_migrated(program)?;
    Ok(basis.layout)
}

/// The change of a table's records to a layout, with its record type if the caller has one.
pub(crate) struct Transformation<'a> {
    pub(crate) layout: Arc<Layout>,
    pub(crate) own: Option<&'a Declaration>,
}

impl Planner for Transformation<'_> {
    fn is_of_record_type(&self) -> bool {
        self.own.is_some()
    }

    fn plan(&self, node: &NodeShared, basis: &Basis) -> Result<Option<Plan>, Setback> {
        let present = &basis.layout;
        // Another program may have added a field since the caller has looked.
        if self.own.is_some() && present.loses_fields_to(&self.layout) {
            return Ok(None);
        }
        let layout = self.layout_for(basis)?;
        if layout.version() == present.version() && present.oldest_version() < present.version() {
            return Target::Layout(layout, self.own).plan(node, basis);
        }
        if present.encodes_as(&layout) {
            return Ok(None);
        }
        let mut plan = Plan::of_layout(basis, LayoutChange::Transform(basis.name().clone(), layout))?;
        if let Some((trial, own)) = plan.as_mut().and_then(|plan| plan.trial.as_mut()).zip(self.own) {
            let next = &mut trial.next;
            next.reader = own.reader;
            // A migration cannot be undone, so duplicates must refuse it, and not only the index that follows.
            let coming =
                own.def.indexes.iter().filter(|index| index.unique && !next.def.indexes.contains(index));
            next.coming = coming.cloned().collect();
        }
        Ok(plan)
    }
}

impl Transformation<'_> {
    /// The layout that is logged. It names the migrations by which this program reaches it.
    fn layout_for(&self, basis: &Basis) -> Result<Arc<Layout>, WriteError> {
        let mut layout = Arc::clone(&self.layout);
        if layout.version() > basis.layout.version() {
            // Former programs write until the very change, and their records may get the default.
            if !basis.layout.past_default_ends(&layout, runtime::unix_ms()).is_empty() {
                layout = Arc::new(layout.with_expiry(None));
            }
            let change = Effect::Layout(LayoutChange::Transform(basis.name().clone(), Arc::clone(&layout)));
            if let Some(next) = reshaping(&basis.view, basis.name(), &change)? {
                layout = Arc::new(next.upgrade.named_in(&layout, basis.table.def.shape.version));
            }
        }
        Ok(layout)
    }
}

impl Planner for RecordShape {
    fn plan(&self, _: &NodeShared, basis: &Basis) -> Result<Option<Plan>, Setback> {
        let table = basis.name().clone();
        // Only a stored layout can remember that the new version was reached without a migration.
        if basis.layout.is_declared() && basis.table.def.shape != *self {
            return Plan::of_layout(
                basis,
                LayoutChange::Transform(table, Arc::new(basis.layout.reshaped(self))),
            );
        }
        Plan::of_reshaping(basis, Effect::Schema(SchemaChange::Transform { table, shape: self.clone() }))
    }
}

pub(crate) fn transformed<'a>(
    node: &'a NodeShared,
    table: &'a TableName,
    on_progress: &'a OnProgress<'a>,
) -> Boxed<'a, Result<(), TableError>> {
    Box::pin(async move {
        let mut id = None;
        loop {
            let replica = node.replica_to_write()?;
            let view = replica.store.view();
            // The name counts again only once the table is gone, as after a restore.
            let found = id
                .and_then(|id| view.schema().table_by_id(id))
                .or_else(|| view.schema().table(table.as_str()));
            let found = found.ok_or_else(|| WriteError::NoSuchTable(table.clone()))?;
            id = Some(found.id);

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
