//! What a destructive change of a table would log and lose, as a function of the table and its running programs.

use std::sync::Arc;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::write::transform_check::Reshaping;
use tabularaft_schema::__private::{Definition, LayoutChange, Loss, losses};
use tabularaft_schema::{Layout, Table, TableDef, TableName, Value};
use tabularaft_store::{Effect, View};

use super::current_schema::{refused, view_of};
use super::trial::reshaping;
use super::versions::MemberVersions;
use super::wanted::skipped_migration;
use crate::node::shared::NodeShared;

/// One kind of destructive change, with its arguments.
pub(crate) trait Planner: Send + Sync {
    /// The plan for the table as it is; `None` if there is nothing to do. It MUST be the same for the same basis.
    fn plan(&self, node: &NodeShared, basis: &Basis) -> Result<Option<Plan>, Setback>;

    /// Whether a program makes the change for its record type, and so means whichever table has the name, also a restored table.
    fn is_of_record_type(&self) -> bool {
        false
    }

    /// Whether the plan depends on the members' programs. Asking them waits for those that do not answer.
    fn needs_members(&self) -> bool {
        true
    }
}

/// Why a change is not made.
pub(crate) enum Setback {
    /// It would lose what nobody has given up. The programs can use the table as it is.
    Unauthorized(String),
    Failed(TableError),
}

impl From<TableError> for Setback {
    fn from(error: TableError) -> Self {
        Self::Failed(error)
    }
}

impl From<WriteError> for Setback {
    fn from(error: WriteError) -> Self {
        Self::Failed(error.into())
    }
}

impl From<Setback> for TableError {
    fn from(setback: Setback) -> Self {
        match setback {
            Setback::Unauthorized(why) => refused(why).into(),
            Setback::Failed(error) => error,
        }
    }
}

/// The live table and its running programs.
pub(crate) struct Basis {
    pub(super) view: Arc<View>,
    pub(super) table: Arc<Table>,
    pub(super) layout: Arc<Layout>,
    pub(super) members: Vec<MemberVersions>,
}

impl Basis {
    pub(super) fn of(
        node: &NodeShared,
        name: &TableName,
        members: Vec<MemberVersions>,
    ) -> Result<Self, WriteError> {
        let view = view_of(node)?;
        let table = view.schema().table(name.as_str()).cloned();
        let table = table.ok_or_else(|| WriteError::NoSuchTable(name.clone()))?;
        Ok(Self { layout: view.schema().layout(&table), view, table, members })
    }

    pub(super) fn name(&self) -> &TableName {
        &self.table.def.name
    }

    pub(super) fn digest(&self) -> u32 {
        self.view.schema().digest(&self.table)
    }

    /// The consequences of giving the table this definition.
    pub(super) fn losses(&self, def: &TableDef, layout: &Layout) -> Vec<Loss> {
        let running = self.members.iter().flat_map(|member| {
            member.layouts.iter().flatten().map(|program| (member.node.clone(), Arc::clone(program)))
        });
        let live = Definition { def: &self.table.def, layout: &self.layout };
        losses(live, Definition { def, layout }, &running.collect::<Vec<_>>())
    }

    /// Fails if the records have not taken a migration of the program with this layout.
    pub(super) fn require_migrated(&self, program: &Layout) -> Result<(), WriteError> {
        let skipped = skipped_migration(self.name(), &self.layout, program);
        skipped.map_or(Ok(()), |why| Err(refused(why)))
    }
}

/// A change that is possible unless a record is in its way.
pub(crate) struct Plan {
    /// What is logged, in one entry.
    pub(super) effects: Vec<Effect>,
    pub(super) losses: Vec<Loss>,
    /// `None` if no record can be in the way.
    pub(super) trial: Option<Trial>,
}

/// What every record is checked for.
pub(super) struct Trial {
    pub(super) next: Reshaping,
    /// The change, if only the program of another member can tell whether it reads the records.
    pub(super) elsewhere: Option<LayoutChange>,
    /// No record may have one of these values in the field by which it is to expire.
    pub(super) default_ends: Vec<Value>,
}

impl Plan {
    /// For a contraction or a transformation to a layout.
    pub(super) fn of_layout(basis: &Basis, change: LayoutChange) -> Result<Option<Self>, Setback> {
        basis.require_migrated(change.layout())?;
        let Some(planned) = basis.view.schema().plan(&change).map_err(refused)? else { return Ok(None) };
        let logged =
            if simulation::has(Mutation::WithdrawnTtlApplied) { change } else { planned.into_change() };
        Self::of_reshaping(basis, Effect::Layout(logged))
    }

    /// For an effect that changes the shape or the layout.
    pub(super) fn of_reshaping(basis: &Basis, effect: Effect) -> Result<Option<Self>, Setback> {
        let Some(next) = reshaping(&basis.view, basis.name(), &effect)? else { return Ok(None) };
        let losses = basis.losses(&next.def, &next.layout);
        let trial = Trial { next, elsewhere: None, default_ends: Vec::new() };
        Ok(Some(Self { effects: vec![effect], losses, trial: Some(trial) }))
    }
}
