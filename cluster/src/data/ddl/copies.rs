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
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, Table, TableId, TableName};

use super::copy_room::{CopyPlan, CopyPlanner};
use super::copy_target::{Awaited, CopyTarget, OnPhase};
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
}

#[doc(hidden)]
impl CopyOrder {
    pub fn table(&self) -> &TableName {
        let (Self::Copy { table, .. } | Self::Move { table, .. }) = self;
        table
    }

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
pub(crate) fn plan<'a>(
    replica: &'a Replica,
    order: &'a CopyOrder,
) -> BoxFuture<'a, Result<CopyPlan, TableError>> {
    Box::pin(async move {
        let mode = match order {
            CopyOrder::Copy { mode, .. } => *mode,
            CopyOrder::Move { table, from, to } => check_move(replica, table, from, to).await?,
        };
        let table = table_named(replica, order.table())?;
        let target = member(replica, order.target())?;
        refuse_waiting(replica, order.table())?;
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
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        let plan = plan(&replica, order).await?;
        plan.check()?;

        let table = table_named(&replica, order.table())?;
        let member = member(&replica, order.target())?;
        if let Some(from) = order.source() {
            // Before the change of the schema, at which the target begins.
            let told = replica
                .peers
                .call(&member.address, &Call::PreferSource { table: table.id, from: from.clone() })
                .await;
            told.map_err(|error| TableError::Copy(format!("{}: {error}", member.name)))?;
        }
        node.change_schema(SchemaChange::SetCopy { table: plan.table, node: plan.to, mode: plan.mode })
            .await?;

        let target = CopyTarget::new(&replica, member, table, plan.mode, on_phase);
        let copy = target.wait_until_complete(Awaited::RecordsAndIndexes).await?;
        on_phase("comparing", Progress::default());
        let comparison = target.through_outage(|| target.compare(copy.held_bytes)).await?;

        // The comparison may have taken long, in which the target may have restarted, or the copy been cancelled.
        target.wait_until_loaded(Awaited::RecordsAndIndexes).await?;
        if let CopyOrder::Move { table, from, to } = order {
            check_move(&replica, table, from, to).await?;
            target.check_ordered()?;
            delete_copy(node, table, from).await?;
        }

        on_phase("copied", whole(&copy));
        Ok(CopyResult {
            records: comparison.digest.records,
            bytes: copy.held_bytes,
            digest: compare::hex(&comparison.digest),
            source: copy.source.filter(|_| plan.is_new),
            compared_with: comparison.equal,
            not_compared: comparison.skipped,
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
        let replica = node.replica().ok_or(WriteError::Stopped)?;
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
    name: &TableName,
    from: &NodeName,
    to: &NodeName,
) -> Result<CopyMode, TableError> {
    if from == to {
        return Err(TableError::Copy(format!(
            "{from} is both the source and the destination for the copy of {name}"
        )));
    }
    may_be_without(replica, &member(replica, from)?, name)?;
    let mode = replica.store.view().schema().mode_on(name.as_str(), from);
    let mode = mode.ok_or_else(|| TableError::Copy(format!("{from} holds no copy of {name} to move; `store-admin table info {name}` shows whether an earlier move has ended")))?;
    refuse_waiting(replica, name)?;

    let command = CopyCommand::Move { from: member(replica, from)?.id, to: member(replica, to)?.id };
    let survey = MemberSurvey::of_all(replica).await;
    let table = table_named(replica, name)?;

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
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        refuse_waiting(&replica, table)?;
        copy_room::check_holders(&replica, table, mode, &[]).await?;
        node.change_schema(SchemaChange::SetDefaultCopy { table: table.clone(), mode }).await?;
        await_holders(&replica, table, mode, |_| true, on_phase).await
    })
}

/// Waits until the members whose modes are `chosen` hold the table in this mode, on their disks too.
pub(crate) async fn await_holders(
    replica: &Arc<Replica>,
    table: &TableName,
    mode: CopyMode,
    chosen: impl Fn(CopyMode) -> bool,
    on_phase: &OnPhase<'_>,
) -> Result<(), TableError> {
    let Ok(table) = table_named(replica, table) else { return Ok(()) };
    let mut holders = copy_room::holders_of(replica, &table);
    holders.retain(|member| table.mode_on(&member.name).is_some_and(&chosen));

    for holder in holders {
        await_holder(replica, &table, holder, mode, on_phase).await?;
    }
    Ok(())
}

/// Waits until the members that hold a restore's hidden table on disk have a checkpoint of the table. A member that does not
/// reach the table in the log counts as down: its snapshot may wait for the very table that the restore replaces.
pub(crate) async fn await_disks_for_restore(
    replica: &Arc<Replica>,
    hidden: &TableName,
) -> Result<(), TableError> {
    let table = table_named(replica, hidden)?;
    for holder in copy_room::holders_of(replica, &table) {
        let Some(mode) = table.mode_on(&holder.name).filter(|mode| mode.is_on_disk()) else { continue };
        let Err(error) = await_holder(replica, &table, holder.clone(), mode, &|_, _| {}).await else {
            continue;
        };

        let report = CopyReport::ask(replica, &holder, table.id).await;
        if !report.is_ok_and(|report| report.copy.is_none()) {
            return Err(error);
        }
        tracing::warn!(%error, node = %holder.name, "a node gets a restored table when it has caught up");
    }
    Ok(())
}

async fn await_holder(
    replica: &Arc<Replica>,
    table: &Arc<Table>,
    holder: KnownMember,
    mode: CopyMode,
    on_phase: &OnPhase<'_>,
) -> Result<(), TableError> {
    if let Err(error) = CopyReport::ask(replica, &holder, table.id).await {
        tracing::warn!(%error, node = %holder.name, "a node follows a change of mode when it is back");
        return Ok(());
    }

    let target = CopyTarget::new(replica, holder, Arc::clone(table), mode, on_phase);
    match target.wait_until_complete(Awaited::Records).await {
        // Below feature level 4, a learner gives a new table up shortly after its creation.
        Err(_) if has_given_up(replica, &target.member, table.id) => {}
        copy => on_phase("copied", whole(&copy?)),
    }
    Ok(())
}

fn has_given_up(replica: &Replica, member: &KnownMember, table: TableId) -> bool {
    let view = replica.store.view();
    view.schema().table_by_id(table).is_some_and(|table| table.mode_on(&member.name).is_none())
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

fn table_named(replica: &Replica, name: &TableName) -> Result<Arc<Table>, WriteError> {
    replica
        .store
        .view()
        .schema()
        .table(name.as_str())
        .cloned()
        .ok_or_else(|| WriteError::NoSuchTable(name.clone()))
}

async fn check_source(replica: &Replica, source: &KnownMember, table: TableId) -> Result<(), TableError> {
    match CopyReport::ask(replica, source, table).await {
        Ok(CopyReport { copy: Some(ReportedCopy { is_loaded: true, .. }), .. }) => Ok(()),
        Ok(_) => Err(TableError::Copy(format!("{} holds no loaded copy to copy from", source.name))),
        Err(why) => Err(TableError::Copy(format!("{}: {why}", source.name))),
    }
}

fn whole(copy: &ReportedCopy) -> Progress {
    let &ReportedCopy { records, held_bytes: bytes, .. } = copy;
    Progress { records, records_total: records, bytes, bytes_total: bytes }
}
