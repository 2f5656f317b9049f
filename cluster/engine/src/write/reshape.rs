//! The leader's decisions about the shapes and layouts of tables.

use std::sync::Arc;

use tabularaft_schema::{Layout, MigrationError, TableDef, TableName};
use tabularaft_store::{Effect, OpResult};

use super::pending_effects::PendingEffects;
use super::rejection::Rejection;
use super::size::check_schema;
use super::unique_index::check_functions;
use crate::write::transform_check::Reshaping;

fn refused(error: impl ToString) -> Rejection {
    Rejection::Schema(error.to_string())
}

/// Creates or expands the table of a record type. Every record fits an expansion, so none is looked at.
pub(super) fn declare(
    pending: &mut PendingEffects,
    def: &TableDef,
    layout: &Arc<Layout>,
) -> Result<OpResult, Rejection> {
    let schema = pending.state.view.schema();
    let is_new = schema.table(def.name.as_str()).is_none();
    if let Some(change) = schema.declare(def, layout).map_err(refused)? {
        reshape(pending, &def.name, Effect::Layout(change), None)?;
    }
    Ok(OpResult::HadEffect(is_new))
}

/// All records with versions up to `checked` are known to fit the change, and the request waits for a check of the later ones.
/// With `None` all are known to fit.
pub(super) fn reshape(
    pending: &mut PendingEffects,
    table: &TableName,
    change: Effect,
    checked: Option<u64>,
) -> Result<OpResult, Rejection> {
    let schema = pending.state.view.schema();
    let before = schema.table(table.as_str());
    if before.is_some_and(|table| table.def.is_system()) {
        return Err(Rejection::SystemTable { table: table.to_string() });
    }
    let Some((next, reshaping)) = Reshaping::of(schema, table, &change).map_err(refused)? else {
        return Ok(OpResult::HadEffect(false));
    };
    check_schema(&next)?;
    match (before, checked) {
        (None, _) => check_functions(&reshaping.def)?,
        (Some(before), Some(checked)) => {
            if before.def.shape != reshaping.def.shape {
                reshaping.upgrade.check().map_err(|error| match error {
                    MigrationError::Missing { .. } => Rejection::NoMigration(error.to_string()),
                    _ => refused(error),
                })?;
            }
            pending.require_check(pending.table(before.id)?, &change, checked)?;
        }
        (Some(_), None) => {}
    }
    pending.push(change);
    Ok(OpResult::HadEffect(true))
}
