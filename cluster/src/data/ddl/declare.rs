//! Makes sure that there is a table for a record type: creates it, expands it, and adds the indexes that it lacks.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::write::{Op, Rejection};
use tabularaft_schema::__private::{Declaration, LeanCollect};
use tabularaft_schema::{IndexDef, IndexFunction, IndexOn, Table};

use super::current_schema::{catch_up, refused, view_of};
use super::holders::await_holders;
use super::resolved_table::ResolvedTable;
use super::wanted::{Attempt, Missing, Wanted, def_in};
use crate::data::indexes;
use crate::node::shared::NodeShared;

/// Whether the same declaration would fail again.
pub(super) fn is_refusal(error: &TableError) -> bool {
    use Rejection::{Duplicates, Migration, Schema};
    matches!(
        error,
        TableError::Index { .. }
            | TableError::Write(WriteError::Rejected(Schema(_) | Duplicates { .. } | Migration { .. }))
    )
}

/// Brings the table to where the program can use it, and warns of what the declaration does not change.
pub(crate) fn ensure<'a>(
    node: &'a Arc<NodeShared>,
    wanted: &'a Wanted<'_>,
) -> BoxFuture<'a, Result<Attempt, TableError>> {
    Box::pin(async move {
        wanted.def.name.check_not_reserved()?;
        ensure_reserved(node, wanted).await
    })
}

/// As [`ensure`], also for a table with a reserved name, such as the hidden table of a restore.
pub(crate) fn ensure_reserved<'a>(
    node: &'a Arc<NodeShared>,
    wanted: &'a Wanted<'_>,
) -> BoxFuture<'a, Result<Attempt, TableError>> {
    Box::pin(async move {
        let name = &wanted.def.name;
        // First, so that a table which is replaced meanwhile is brought up to date again.
        let attempt = Attempt::at(&*view_of(node)?, name);
        let missing = wanted.missing(&*view_of(node)?);
        match (missing, wanted.own) {
            (Ok(Missing::Nothing), _) => {}
            (_, Some(own)) => declare(node, wanted, own).await?,
            (_, None) => match node.create(wanted.def.clone()).await {
                // Another node has created it meanwhile, with other options or indexes.
                Err(TableError::Write(WriteError::Rejected(Rejection::Schema(_))))
                    if wanted.missing(&*view_of(node)?).is_ok_and(|missing| missing != Missing::Table) => {}
                outcome => drop(outcome?),
            },
        }
        let added = add_indexes(node, wanted, |_| true).await;
        let view = view_of(node)?;
        for why in wanted.warnings(&view, None) {
            tracing::warn!(table = %name, why, "a table is not as its record type declares");
        }
        added.map(|()| attempt.or_created(&view, name))
    })
}

/// Creates or expands the table.
async fn declare(node: &Arc<NodeShared>, wanted: &Wanted<'_>, own: &Declaration) -> Result<(), TableError> {
    let name = &wanted.def.name;
    // Only this program knows its migrations and all about its type, so it judges before the leader does.
    if own.layout.version() > 1 || wanted.missing(&*view_of(node)?).is_err() {
        catch_up(node).await?;
    }
    wanted.missing(&*view_of(node)?).map_err(refused)?;
    if wanted.is_new_to(&*view_of(node)?) {
        // Before the expansion, so that duplicates leave the table as it is, and this program writes none.
        add_indexes(node, wanted, |index| index.unique && !index.on.paths().is_empty()).await?;
    }
    let schema = Arc::clone(view_of(node)?.schema());
    let layout = Arc::clone(&own.declared);
    let def = Box::new(def_in(&*view_of(node)?, &wanted.def).into_owned());
    node.write_op(Op::Declare { def, layout }).await?;

    let next = Arc::clone(view_of(node)?.schema());
    let Some((before, after)) = schema.table(name.as_str()).zip(next.table(name.as_str())) else {
        return Ok(());
    };
    let present = schema.layout(before);

    let expanded = next.layout(after);
    let versions = [&present, &own.layout];
    let lists: BTreeSet<String> =
        versions.into_iter().flat_map(|version| expanded.lists_without_key(version)).lean_collect();
    for list in lists {
        tracing::warn!(
            table = %name, list,
            "a program that lacks fields of a list's items may be refused when it changes one; mark the fields that \
             identify an item with #[key]"
        );
    }
    follow_copy_mode(node, before).await
}

/// Waits until a table that was in memory alone is on the disks that it has got since.
pub(super) async fn follow_copy_mode(node: &NodeShared, before: &Table) -> Result<(), TableError> {
    let replica = node.replica_to_write()?;
    let mode = replica.store.view().schema().table_by_id(before.id).map(|table| table.def.copy);
    match mode.filter(|mode| mode.is_on_disk() && !before.def.copy.is_on_disk()) {
        Some(mode) => {
            await_holders(
                &replica,
                &ResolvedTable::new(before.id, &before.def.name),
                &|held| (held == mode).then_some(mode),
                &|_, _| {},
            )
            .await
        }
        None => Ok(()),
    }
}

/// Adds the missing indexes that are `chosen`. One that is refused does not keep the others from being added.
async fn add_indexes(
    node: &Arc<NodeShared>,
    wanted: &Wanted<'_>,
    chosen: fn(&IndexDef) -> bool,
) -> Result<(), TableError> {
    let name = &wanted.def.name;
    let missing = wanted.missing_indexes(&*view_of(node)?);
    let mut outcome = Ok(());
    for index in missing.into_iter().filter(chosen) {
        let is_linked = matches!(&index.on, IndexOn::Function(name) if IndexFunction::named(name).is_some());
        let is_new = view_of(node)?
            .schema()
            .table(name.as_str())
            .is_some_and(|table| table.def.index(&index.name).is_none());
        match indexes::add(node, name, index, &|_| {}).await {
            // Every member computes the index, so the last one to get the new program adds it.
            Err(
                error @ (TableError::Index { .. }
                | TableError::Write(WriteError::Rejected(Rejection::Schema(_)))),
            ) if is_linked && is_new => {
                tracing::warn!(%error, "an index is not added until all members have its function");
            }
            Err(error) if is_refusal(&error) => outcome = outcome.and(Err(error)),
            added => added?,
        }
    }
    outcome
}
