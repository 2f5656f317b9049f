//! The one path of contractions, transformations and an operator's settings: plan, try the records, plan again, commit.
//!
//! Trying the records may take minutes, in which the table may change and members may start other programs. So the plan is
//! made again afterwards, and the leader commits it only if the table is still defined as the plan has found it.

use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use tabularaft_engine::base::progress::OnProgress;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::write::as_checked::is_redefined;
use tabularaft_engine::write::{Op, Rejection, Request};
use tabularaft_schema::__private::Loss;
use tabularaft_schema::{Layout, SchemaChange, TableId, TableName};
use tabularaft_store::{Effect, LogIndex};

use super::current_schema::{catch_up, refused, view_of};
use super::declare::follow_copy_mode;
use super::plan::{Basis, Plan, Planner, Setback, Trial};
use super::resolved_table::name_taken;
use super::trial::{count_ends, try_elsewhere, try_here};
use super::versions::{self, MemberVersions};
use crate::node::shared::NodeShared;

/// How often a change begins again because its table has changed, as when all members start at once.
const ATTEMPTS: usize = 8;

/// A destructive change of one table.
pub(crate) struct CheckedChange<'a> {
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    planner: &'a dyn Planner,
    /// The losses that an operator has seen. `None`: the caller accepts all that its change implies.
    accepted: Option<&'a [String]>,
    /// The table of the first plan.
    id: OnceLock<TableId>,
}

impl<'a> CheckedChange<'a> {
    pub(crate) fn new(node: &'a Arc<NodeShared>, table: &'a TableName, planner: &'a dyn Planner) -> Self {
        Self { node, table, planner, accepted: None, id: OnceLock::new() }
    }

    /// Refuses the change if it loses anything else.
    pub(crate) fn accepting(self, accepted: &'a [String]) -> Self {
        Self { accepted: Some(accepted), ..self }
    }

    /// The dry run. It reads no record.
    pub(crate) async fn losses(self) -> Result<Vec<Loss>, TableError> {
        Ok(self.plan().await?.map(|(_, plan)| plan.losses).unwrap_or_default())
    }

    /// Returns the log index of the change, or an index at which the table needed none.
    pub(crate) fn commit(
        self,
        on_progress: Arc<OnProgress<'static>>,
    ) -> BoxFuture<'a, Result<LogIndex, Setback>> {
        Box::pin(async move {
            for _ in 1..ATTEMPTS {
                match self.attempt(&on_progress).await {
                    Err(Setback::Failed(TableError::Write(error))) if is_redefined(&error) => {}
                    outcome => return outcome,
                }
                catch_up(self.node).await?;
            }
            self.attempt(&on_progress).await
        })
    }

    async fn attempt(&self, on_progress: &Arc<OnProgress<'static>>) -> Result<LogIndex, Setback> {
        let Some((basis, plan)) = self.plan().await? else { return self.unchanged() };
        let tried = (basis.table.id, basis.digest(), plan.effects);
        let checked = self.try_records(basis, plan.trial, on_progress).await?;

        // The leader compares only the definition. The members' programs, and so the losses, may have changed too.
        catch_up(self.node).await?;
        let Some((basis, plan)) = self.plan().await? else { return self.unchanged() };
        let (id, digest, effects) = tried;
        if (id, digest, &effects) != (basis.table.id, basis.digest(), &plan.effects) {
            return Err(WriteError::Rejected(Rejection::Redefined).into());
        }
        drop(basis.view);

        let ops = effects.into_iter().map(|effect| op_for(effect, checked)).collect();
        let request = Request::transaction(Vec::new(), ops, None).if_defined_as(id, digest);
        let written = self.node.replica_to_write()?.write_when_checked(request).await;
        let committed =
            written.map_err(|error| naming_former_programs(error, &basis.members, &basis.layout))?;

        let losses = joined(plan.losses.iter().map(|loss| &loss.what), ", ");
        tracing::info!(table = %self.table, losses, "a table has another definition");
        if let Some(trial) = plan.trial {
            self.warn_of_broken(&basis.members, &trial.next.layout);
            follow_copy_mode(self.node, &basis.table).await?;
        }
        Ok(committed.index)
    }

    fn unchanged(&self) -> Result<LogIndex, Setback> {
        Ok(view_of(self.node)?.applied_index())
    }

    async fn plan(&self) -> Result<Option<(Basis, Plan)>, Setback> {
        let members = match self.planner.needs_members() {
            true => versions::of_members(self.node, self.table).await?,
            false => Vec::new(),
        };
        let basis = Basis::of(self.node, self.table, members)?;
        if *self.id.get_or_init(|| basis.table.id) != basis.table.id && !self.planner.is_of_record_type() {
            return Err(name_taken(self.table).into());
        }

        let Some(plan) = self.planner.plan(self.node, &basis)? else { return Ok(None) };
        self.require_accepted(&plan.losses)?;
        Ok(Some((basis, plan)))
    }

    fn require_accepted(&self, losses: &[Loss]) -> Result<(), WriteError> {
        let Some(accepted) = self.accepted else { return Ok(()) };
        let unseen = losses.iter().filter(|loss| loss.is_harmful() && !accepted.contains(&loss.what));
        let unseen = joined(unseen.map(|loss| &loss.what), ", ");
        if unseen.is_empty() {
            return Ok(());
        }
        Err(refused(format!(
            "table {} or its programs have changed since the check, and the change now also {unseen}; nothing was \
             changed, so run the command again",
            self.table
        )))
    }

    /// Returns the last version that was checked.
    async fn try_records(
        &self,
        basis: Basis,
        trial: Option<Trial>,
        on_progress: &Arc<OnProgress<'static>>,
    ) -> Result<u64, Setback> {
        let Some(Trial { next, elsewhere, default_ends }) = trial else { return Ok(0) };
        let field = basis.layout.field_for_expiry_of(&next.layout).map(str::to_owned);
        let copy = basis.view.table(basis.table.id).filter(|_| !default_ends.is_empty()).cloned();
        // First, since it fails unless the copy is loaded.
        let checked = try_here(self.node, basis.view, next, Arc::clone(on_progress)).await?;

        if let Some((copy, field)) = copy.zip(field) {
            let count = count_ends(copy, field.clone(), default_ends).await?;
            if count > 0 {
                return Err(Setback::Unauthorized(format!(
                    "table {} does not expire its records by the field {field}: {count} of them have the field's \
                     default, which lies in the past, and would be deleted at once; give those records an end or delete \
                     them, and contract the table then",
                    self.table
                )));
            }
        }
        if let Some(change) = elsewhere {
            try_elsewhere(self.node, &basis.members, &change).await?;
        }
        Ok(checked)
    }

    fn warn_of_broken(&self, members: &[MemberVersions], next: &Layout) {
        let broken =
            members.iter().filter(|member| member.node != self.node.name && member.is_broken_by(next));
        let members = joined(broken.map(|member| &member.node), ", ");
        if !members.is_empty() {
            let table = self.table;
            tracing::warn!(%table, members, "members run programs that can no longer use the transformed table");
        }
    }
}

/// All records with versions up to `checked` are known to fit the effect.
fn op_for(effect: Effect, checked: u64) -> Op {
    match effect {
        Effect::Schema(SchemaChange::Transform { table, shape }) => Op::Transform { table, shape, checked },
        Effect::Schema(change) => Op::Schema(change),
        Effect::Layout(change) => Op::Reshape { change, checked },
        _ => Op::Nothing,
    }
}

/// If the leader lacks a migration that this node has, the error names the members that still run a former program.
fn naming_former_programs(error: WriteError, members: &[MemberVersions], present: &Layout) -> WriteError {
    let WriteError::Rejected(Rejection::NoMigration(why)) = &error else { return error };
    let is_former = |member: &&MemberVersions| {
        member
            .versions()
            .and_then(|versions| versions.last().copied())
            .is_some_and(|it| it <= present.version())
    };
    let former = joined(members.iter().filter(is_former).map(|member| &member.node), ", ");
    if former.is_empty() {
        return refused(why);
    }
    refused(format!("{why}; these members still run a program of the former record version: {former}"))
}
