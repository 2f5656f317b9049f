//! An operator's change of a table's options and copy mode.

use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::TableError;
use tabularaft_engine::write::as_checked::is_redefined;
use tabularaft_schema::__private::{Loss, LossKind};
use tabularaft_schema::{CopyMode, Schema, SchemaChange, TableName, TableOption};
use tabularaft_store::{Effect, LogIndex};

use super::checked::CheckedChange;
use super::copies::refuse_waiting;
use super::copy_room::stored_indexes_set_by;
use super::current_schema::{catch_up, refused, view_of};
use super::plan::{Basis, Plan, Planner, Setback};
use crate::node::shared::NodeShared;

/// The pause before options are set again, after other changes of the table have come first.
const RETRY_MS: u64 = 10;

/// Sets options for a caller that has seen no dry run. To name a value is to accept what that value loses.
pub(crate) async fn set_options(
    node: &Arc<NodeShared>,
    table: &TableName,
    options: Vec<TableOption>,
) -> Result<LogIndex, TableError> {
    // On a stale view the table could be missing, or look as if it had the options already.
    catch_up(node).await?;
    // Callers match a missing table as this refusal, which the other changes of the schema also give.
    view_of(node)?.schema().require(table).map_err(refused)?;

    // No record is tried, so any number of concurrent callers may take turns until the timeout.
    let settings = Settings { options, copy: None };
    let give_up = runtime::after(node.config.write_timeout());
    let attempt = || CheckedChange::new(node, table, &settings).commit(Arc::new(|_| {}));
    Ok(runtime::retry_until(give_up, runtime::ms(RETRY_MS), is_overtaken, attempt).await?)
}

fn is_overtaken(setback: &Setback) -> bool {
    matches!(setback, Setback::Failed(TableError::Write(error)) if is_redefined(error))
}

/// All of them are set at one log index, or none.
pub(crate) struct Settings {
    pub(crate) options: Vec<TableOption>,
    pub(crate) copy: Option<CopyMode>,
}

impl Planner for Settings {
    fn plan(&self, node: &NodeShared, basis: &Basis) -> Result<Option<Plan>, Setback> {
        let table = basis.name();
        if self.copy.is_some() {
            refuse_waiting(&*node.replica_to_write()?, table)?;
        }
        let changes = self.changes(basis);
        if changes.is_empty() {
            return Ok(None);
        }

        let mut next = Schema::clone(basis.view.schema());
        for change in &changes {
            next = next.apply(change).map_err(refused)?.unwrap_or(next);
        }
        let changed = next.require(table).map_err(refused)?;
        let mut losses = basis.losses(&changed.def, &next.layout(changed));
        losses.extend(self.lost_disks(basis));
        Ok(Some(Plan { effects: changes.into_iter().map(Effect::Schema).collect(), losses, trial: None }))
    }

    fn needs_members(&self) -> bool {
        false
    }
}

impl Settings {
    /// The leader compares each change with the table as it was before all of them, so an option is named only once.
    fn changes(&self, basis: &Basis) -> Vec<SchemaChange> {
        let table = basis.name();
        let before = &basis.table.def.options;
        let after = self.options.iter().fold(before.clone(), |options, option| options.with(*option));
        let options = after.changes_from(before).into_iter().chain(self.stored_indexes(basis));
        let options = options.map(|option| SchemaChange::SetOption { table: table.clone(), option });
        let copy = self.copy.map(|mode| SchemaChange::SetDefaultCopy { table: table.clone(), mode });
        options.chain(copy).collect()
    }

    /// The change of the one option that the layout has, and not the definition.
    fn stored_indexes(&self, basis: &Basis) -> Option<TableOption> {
        let is_on = stored_indexes_set_by(&self.options)?;
        (is_on != basis.layout.stores_indexes()).then_some(TableOption::StoredIndexes(is_on))
    }

    /// The new mode also replaces those of single nodes, which the definition does not show.
    fn lost_disks(&self, basis: &Basis) -> Vec<Loss> {
        if self.copy != Some(CopyMode::Ram) {
            return Vec::new();
        }
        let on_disk =
            basis.table.copies.iter().filter(|(_, mode)| mode.is_some_and(|mode| mode.is_on_disk()));
        on_disk
            .map(|(node, _)| Loss::new(LossKind::Durability, format!("drops the copy on the disk of {node}")))
            .collect()
    }
}
