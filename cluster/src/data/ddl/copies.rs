//! Creates, moves and deletes copies of tables.

use std::sync::Arc;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::copy_safety::CopyCommand;
use tabularaft_engine::error::{TableError, WriteError};
use tabularaft_engine::replica::copy_report::{CopyReport, ReportedCopy};
use tabularaft_engine::replica::member_survey::MemberSurvey;
use tabularaft_engine::replica::{Replica, waiting};
use tabularaft_engine::rpc::client::KnownMember;
use tabularaft_engine::rpc::message::Call;
use tabularaft_engine::write::Rejection;
use tabularaft_engine::write::copy_rules::why_voter_keeps;
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableId, TableName};

use super::copy_room::{CopyPlan, CopyPlanner};
use super::copy_target::{Awaited, CopyTarget, OnPhase};
use super::current_schema::{catch_up, refused};
use super::holders::{await_holders, whole};
use super::resolved_table::ResolvedTable;
use super::{compare, copy_room};
use crate::node::shared::NodeShared;

/// A `copy-table` or a `move-copy`.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum CopyOrder {
    /// A node gets a copy, or another mode for its copy.
    Copy {
        /// The table.
        table: TableName,
        /// That node.
        to: NodeName,
        /// The preferred source.
        from: Option<NodeName>,
        /// The mode of the copy.
        mode: CopyMode,
    },
    /// A node holds the table instead of a learner, in the same mode.
    Move {
        /// The table.
        table: TableName,
        /// The learner.
        from: NodeName,
        /// The node that gets the copy.
        to: NodeName,
    },
}

/// A copy that was made and compared with the others.
// It travels as JSON, and `--json` prints it: add fields, never change one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CopyResult {
    /// The records of the copy when it was compared.
    pub records: u64,
    /// Its size, as `table info` shows it.
    pub bytes: u64,
    /// The digest of the compared copies, in hexadecimal.
    pub digest: String,
    /// The node that has sent the records; `None` if none were sent, or the target does not tell.
    pub source: Option<NodeName>,
    /// The other holders that have the same digest.
    pub compared_with: Vec<NodeName>,
    /// The holders that gave no digest.
    pub not_compared: Vec<NodeName>,
    /// The table's new name, if the table was renamed during the copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub renamed_to: Option<TableName>,
}

impl CopyOrder {
    /// The table that is copied.
    pub fn table(&self) -> &TableName {
        let (Self::Copy { table, .. } | Self::Move { table, .. }) = self;
        table
    }

    /// The node that gets the copy.
    pub fn target(&self) -> &NodeName {
        let (Self::Copy { to, .. } | Self::Move { to, .. }) = self;
        to
    }

    fn source(&self) -> Option<&NodeName> {
        match self {
            Self::Copy { from, .. } => from.as_ref(),
            Self::Move { from, .. } => Some(from),
        }
    }
}

/// Makes every check of the order, and changes nothing.
pub(crate) async fn plan(replica: &Replica, order: &CopyOrder) -> Result<CopyPlan, TableError> {
    plan_for(replica, &ResolvedTable::named(replica, order.table())?, order).await
}

fn plan_for<'a>(
    replica: &'a Replica,
    table: &'a ResolvedTable,
    order: &'a CopyOrder,
) -> BoxFuture<'a, Result<CopyPlan, TableError>> {
    Box::pin(async move {
        let mode = match order {
            CopyOrder::Copy { mode, .. } => *mode,
            CopyOrder::Move { from, to, .. } => check_move(replica, table, from, to).await?,
        };
        let table = table.current(replica)?;
        let target = member(replica, order.target())?;
        refuse_waiting(replica, &table.def.name)?;
        if let Some(source) = order.source() {
            check_source(replica, &member(replica, source)?, table.id).await?;
        }

        Ok(CopyPlanner::new(replica, table, mode, &[]).await.plan(&target).await)
    })
}

/// Returns when the copy is loaded, indexed, on disk if its mode says so, and equal to the others at one log index.
pub(crate) fn carry_out<'a>(
    node: &'a Arc<NodeShared>,
    order: &'a CopyOrder,
    on_phase: &'a OnPhase<'a>,
) -> BoxFuture<'a, Result<CopyResult, TableError>> {
    Box::pin(async move {
        let replica = node.replica_to_write()?;
        let table = ResolvedTable::named(&replica, order.table())?;
        let plan = plan_for(&replica, &table, order).await?;
        plan.check()?;

        let member = member(&replica, order.target())?;
        if let Some(from) = order.source() {
            // Before the change of the schema, at which the target begins.
            let told = replica
                .peers
                .call(&member, &Call::PreferSource { table: table.id, from: from.clone() })
                .await;
            told.map_err(|error| TableError::Copy(format!("{}: {error}", member.name)))?;
        }
        table
            .begin_change(node, &|table| SchemaChange::SetCopy {
                table,
                node: plan.to.clone(),
                mode: plan.mode,
            })
            .await?;

        let target = CopyTarget::new(&replica, member, &table, plan.mode, on_phase);
        let copy = target.wait_until_complete(Awaited::RecordsAndIndexes).await?;
        on_phase("comparing", Progress::default());
        let comparison = target.through_outage(|| target.compare(copy.held_bytes)).await?;

        // The comparison may have taken long, in which the target may have restarted, or the copy been cancelled.
        target.wait_until_loaded(Awaited::RecordsAndIndexes).await?;
        if let CopyOrder::Move { from, to, .. } = order {
            check_move(&replica, &table, from, to).await?;
            target.check_ordered()?;
            table
                .continue_change(node, &|table| SchemaChange::DeleteCopy { table, node: from.clone() })
                .await?;
        }

        on_phase("copied", whole(&copy));
        Ok(CopyResult {
            records: comparison.digest.records,
            bytes: copy.held_bytes,
            digest: compare::hex(&comparison.digest),
            source: copy.source.filter(|_| plan.is_new),
            compared_with: comparison.equal,
            not_compared: comparison.skipped,
            renamed_to: Some(table.current_name(&replica)).filter(|name| name != order.table()),
        })
    })
}

/// Deletes the node's copy.
pub(crate) fn delete_copy<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    on: &'a NodeName,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let replica = node.replica_to_write()?;
        replica.table_id(table)?;
        let target = member(&replica, on)?;
        may_be_without(&replica, &target, table)?;
        node.change_schema(SchemaChange::DeleteCopy { table: table.clone(), node: on.clone() }).await?;
        Ok(())
    })
}

/// A move replaces the mode of the target's copy, which may be the only copy on a disk. Returns the new mode.
async fn check_move(
    replica: &Replica,
    moved: &ResolvedTable,
    from: &NodeName,
    to: &NodeName,
) -> Result<CopyMode, TableError> {
    let table = moved.current(replica)?;
    let name = &table.def.name;
    if from == to {
        return Err(TableError::Copy(format!(
            "{from} is both the source and the destination for the copy of {name}"
        )));
    }
    may_be_without(replica, &member(replica, from)?, name)?;
    let mode = table.mode_on(from);
    let mode = mode.ok_or_else(|| TableError::Copy(format!("{from} holds no copy of {name} to move; `store-admin table info {name}` shows whether an earlier move has ended")))?;
    refuse_waiting(replica, name)?;

    let command = CopyCommand::Move { from: member(replica, from)?.id, to: member(replica, to)?.id };
    let survey = MemberSurvey::of_all(replica).await;
    let table = moved.current(replica)?;

    if table.def.options.local_content {
        return Err(TableError::Copy(format!(
            "table {name} has local content, so each node keeps its own copy"
        )));
    }
    if command.is_refused_at(command.risk(&survey.placement(replica, &table))) {
        return Err(TableError::Copy(format!(
            "the move would leave table {name} on the disk of no running member; to do that on purpose, run \
             `store-admin copy-table {name} --to {to} --copy {mode}`, and then `store-admin del-copy {name} --on {from}`"
        )));
    }
    Ok(mode)
}

/// Sets the copy mode on all nodes, including those with a mode of their own. Returns when all reachable nodes
/// hold the table in it; the others follow when they are reachable again.
pub(crate) fn set_default_copy<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    mode: CopyMode,
    on_phase: &'a OnPhase<'a>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let replica = node.replica_to_write()?;
        refuse_waiting(&replica, table)?;
        // The table may just have been created through another node. Callers match a missing table as this refusal.
        catch_up(node).await?;
        let table =
            ResolvedTable::new(replica.store.view().schema().require(table).map_err(refused)?.id, table);
        copy_room::check_holders(&replica, table.current(&replica)?, mode, &[]).await?;

        table.begin_change(node, &|table| SchemaChange::SetDefaultCopy { table, mode }).await?;
        await_holders(&replica, &table, &|_| Some(mode), on_phase).await
    })
}

/// No copy of a table can be made while it waits for a member.
pub(super) fn refuse_waiting(replica: &Replica, table: &TableName) -> Result<(), TableError> {
    let found = waiting::tables(replica).into_iter().find(|(name, _)| name == table);
    found.map_or(Ok(()), |(_, waiting)| Err(TableError::Copy(waiting.why)))
}

/// A voter holds every table, since it may become the leader and decide on any of them. Every node holds the
/// system tables.
fn may_be_without(replica: &Replica, target: &KnownMember, table: &TableName) -> Result<(), TableError> {
    if replica.store.view().schema().table(table.as_str()).is_some_and(|table| table.def.is_system()) {
        return Err(WriteError::from(Rejection::SystemTable { table: table.to_string() }).into());
    }

    let voters = replica.raft().map(|raft| raft.membership().voters).unwrap_or_default();
    if voters.contains(&target.id) {
        return Err(TableError::Copy(why_voter_keeps(table, &target.name)));
    }
    Ok(())
}

fn member(replica: &Replica, name: &NodeName) -> Result<KnownMember, TableError> {
    replica.peers.members().into_iter().find(|member| member.name == *name).ok_or_else(|| {
        TableError::Copy(format!(
            "{name} is not a member of the cluster; `store-admin cluster status` lists them"
        ))
    })
}

async fn check_source(replica: &Replica, source: &KnownMember, table: TableId) -> Result<(), TableError> {
    match CopyReport::ask(replica, source, table).await {
        Ok(CopyReport { copy: Some(ReportedCopy { is_loaded: true, .. }), .. }) => Ok(()),
        Ok(_) => Err(TableError::Copy(format!("{} holds no loaded copy to copy from", source.name))),
        Err(why) => Err(TableError::Copy(format!("{}: {why}", source.name))),
    }
}
