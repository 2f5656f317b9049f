//! Creates, moves and deletes copies of tables.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableId, TableName};
use tabularaft_store::TableDigest;

use super::{compare, copy_room};
use crate::base::progress::{OnProgress, Progress};
use crate::base::runtime;
use crate::engine::copy_safety::CopyCommand;
use crate::engine::error::{TableError, WriteError};
use crate::engine::replica::member_survey::MemberSurvey;
use crate::engine::replica::{Replica, waiting};
use crate::engine::rpc::client::KnownMember;
use crate::engine::rpc::error::PeerError;
use crate::engine::rpc::message::{Answer, Call, DescribedTable, DigestOf};
use crate::engine::write::Rejection;
use crate::engine::write::copy_rules::why_voter_keeps;
use crate::node::shared::NodeShared;

const POLL_MS: u64 = 50;
/// How long a node may be unreachable while its copy is made.
const GIVE_UP_MS: u64 = 15_000;
/// How long the checkpoint of a new copy may take, and for how many of the copy's bytes it gets another millisecond.
const CHECKPOINT_MS: u64 = 30_000;
const CHECKPOINT_BYTES_PER_MS: u64 = 5_000;

/// A copy that was made and compared with the others.
pub(crate) struct Copied {
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// The digest of all copies at one log index.
    pub(crate) digest: TableDigest,
    /// The node it was copied from, if the caller chose one and the target had no copy before.
    pub(crate) from: Option<NodeName>,
}

/// Makes the node `to` hold the table in this mode. Returns when the copy is made, on disk if the mode requires
/// that, and equal to the others at one log index.
pub(crate) fn copy_table<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    to: &'a NodeName,
    from: Option<&'a NodeName>,
    mode: CopyMode,
    on_progress: &'a OnProgress<'a>,
) -> BoxFuture<'a, Result<Copied, TableError>> {
    Box::pin(async move {
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        let view = replica.store.view();
        let id = replica.table_id(table)?;
        let target = member(&replica, to)?;
        refuse_waiting(&replica, table)?;
        let held_before = view.schema().mode_on(table.as_str(), to).is_some();
        drop(view);
        copy_room::check(&replica, table, mode, &[], std::slice::from_ref(&target)).await?;
        if let Some(from) = from {
            let source = member(&replica, from)?;
            holds(&replica, &source, id).await?;
            call(&replica, &target, &Call::PreferSource { table: id, from: from.clone() }).await?;
        }
        node.change_schema(SchemaChange::SetCopy { table: table.clone(), node: to.clone(), mode }).await?;
        let copied = loaded(&replica, &target, id, mode, on_progress).await?;
        if mode != CopyMode::Ram {
            await_checkpoint(&replica, &target, &copied).await?;
        }
        let digest = equal_digest(node, id, to, table).await?;
        on_progress(progress(&copied));
        let from = if held_before { None } else { from.cloned() };
        Ok(Copied { records: copied.records, bytes: copied.bytes, digest, from })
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

/// Makes the node `to` hold the table instead of `from`, in the same mode. The new copy is made and compared with
/// the others before the old one is deleted, so that there is never one copy less.
pub(crate) fn move_copy<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    from: &'a NodeName,
    to: &'a NodeName,
    on_progress: &'a OnProgress<'a>,
) -> BoxFuture<'a, Result<Copied, TableError>> {
    Box::pin(async move {
        if from == to {
            return Err(TableError::Copy(format!(
                "{from} is both the source and the destination for the copy of {table}"
            )));
        }
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        may_be_without(&replica, &member(&replica, from)?, table)?;
        let mode = replica.store.view().schema().mode_on(table.as_str(), from);
        let mode =
            mode.ok_or_else(|| TableError::Copy(format!("{from} holds no copy of {table} to move")))?;
        check_move(&replica, table, from, to, mode).await?;
        drop(replica);
        let copied = copy_table(node, table, to, Some(from), mode, on_progress).await?;
        delete_copy(node, table, from).await?;
        Ok(copied)
    })
}

/// A move replaces the mode of the target's copy, which may be the only copy on a disk.
async fn check_move(
    replica: &Replica,
    name: &TableName,
    from: &NodeName,
    to: &NodeName,
    mode: CopyMode,
) -> Result<(), TableError> {
    refuse_waiting(replica, name)?;
    let command = CopyCommand::Move { from: member(replica, from)?.id, to: member(replica, to)?.id };
    let survey = MemberSurvey::of_all(replica).await;
    let Some(table) = replica.store.view().schema().table(name.as_str()).cloned() else { return Ok(()) };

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
    Ok(())
}

/// Sets the copy mode on all nodes, including those with a mode of their own. Returns when all reachable nodes
/// hold the table in it; the others follow when they are reachable again.
pub(crate) fn set_default_copy<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    mode: CopyMode,
    on_progress: &'a OnProgress<'a>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let replica = node.replica().ok_or(WriteError::Stopped)?;
        refuse_waiting(&replica, table)?;
        copy_room::check_holders(&replica, table, mode, &[]).await?;
        node.change_schema(SchemaChange::SetDefaultCopy { table: table.clone(), mode }).await?;
        await_holders(&replica, table, mode, |_| true, on_progress).await
    })
}

/// Waits until the members whose modes are `chosen` hold the table in this mode, on their disks too.
pub(super) async fn await_holders(
    replica: &Arc<Replica>,
    table: &TableName,
    mode: CopyMode,
    chosen: impl Fn(CopyMode) -> bool,
    on_progress: &OnProgress<'_>,
) -> Result<(), TableError> {
    let view = replica.store.view();
    let Some(id) = view.schema().table(table.as_str()).map(|table| table.id) else { return Ok(()) };
    let mut holders = replica.peers.members();
    holders.retain(|member| view.schema().mode_on(table.as_str(), &member.name).is_some_and(&chosen));
    drop(view);
    for target in holders {
        if let Err(error) = described(replica, &target, id).await {
            tracing::warn!(%error, node = %target.name, "a node follows a change of mode when it is back");
            continue;
        }
        let held = match loaded(replica, &target, id, mode, on_progress).await {
            // Below feature level 4, a learner gives a new table up shortly after its creation.
            Err(_) if has_given_up(replica, &target, id) => continue,
            held => held?,
        };
        if mode != CopyMode::Ram {
            await_checkpoint(replica, &target, &held).await?;
        }
        on_progress(progress(&held));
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

async fn call(replica: &Arc<Replica>, target: &KnownMember, call: &Call) -> Result<Answer, TableError> {
    answer_of(target, replica.peers.call(&target.address, call).await)
}

/// Waits until the target has its copy on disk.
async fn await_checkpoint(
    replica: &Replica,
    target: &KnownMember,
    held: &DescribedTable,
) -> Result<(), TableError> {
    let within_ms = CHECKPOINT_MS + held.bytes / CHECKPOINT_BYTES_PER_MS;
    answer_of(target, replica.peers.call_within(&target.address, &Call::Checkpoint, within_ms).await)
        .map(drop)
}

fn answer_of(target: &KnownMember, answer: Result<Answer, PeerError>) -> Result<Answer, TableError> {
    match answer {
        Ok(Answer::Failed(why)) => Err(TableError::Copy(format!("{}: {why}", target.name))),
        Ok(answer) => Ok(answer),
        Err(error) => Err(TableError::Copy(format!("{}: {error}", target.name))),
    }
}

async fn described(
    replica: &Arc<Replica>,
    target: &KnownMember,
    table: TableId,
) -> Result<Option<DescribedTable>, TableError> {
    match call(replica, target, &Call::Describe).await? {
        Answer::Describe(description) => Ok(description.tables.into_iter().find(|held| held.id == table)),
        other => Err(TableError::Copy(format!("{} answered {other:?}", target.name))),
    }
}

async fn holds(replica: &Arc<Replica>, source: &KnownMember, table: TableId) -> Result<(), TableError> {
    match described(replica, source, table).await? {
        Some(held) if !held.loading => Ok(()),
        _ => Err(TableError::Copy(format!("{} holds no loaded copy to copy from", source.name))),
    }
}

/// Waits until the copy is loaded in this mode.
async fn loaded(
    replica: &Arc<Replica>,
    target: &KnownMember,
    table: TableId,
    mode: CopyMode,
    on_progress: &OnProgress<'_>,
) -> Result<DescribedTable, TableError> {
    let mut give_up = runtime::now() + runtime::ms(GIVE_UP_MS);
    loop {
        if replica.tasks.have_ended() {
            let why = "this node has restarted its store; `store-admin table info` shows the copy".to_owned();
            return Err(WriteError::Unknown { why }.into());
        }
        if replica.store.view().schema().table_by_id(table).and_then(|table| table.mode_on(&target.name))
            != Some(mode)
        {
            return Err(TableError::Copy(format!(
                "another command has changed the copy on {} meanwhile, or that node has just started and applied its \
                 hold-only list; see `store-admin table info`, and repeat the command",
                target.name
            )));
        }
        match described(replica, target, table).await {
            Ok(Some(held)) => {
                give_up = runtime::now() + runtime::ms(GIVE_UP_MS);
                // A copy in another mode has yet to be converted.
                if held.loading {
                    on_progress(progress(&held));
                }
                if !held.loading && held.mode == mode {
                    return Ok(held);
                }
            }
            Ok(None) if runtime::now() < give_up => {}
            Ok(None) => {
                return Err(TableError::Copy(format!(
                    "{} did not load the table before the timeout",
                    target.name
                )));
            }
            Err(error) if runtime::now() >= give_up => return Err(error),
            Err(_) => {}
        }
        runtime::sleep(runtime::ms(POLL_MS)).await;
    }
}

fn progress(held: &DescribedTable) -> Progress {
    if held.loading {
        return held.progress.unwrap_or_default();
    }
    let DescribedTable { records, bytes, .. } = *held;
    Progress { records, records_total: records, bytes, bytes_total: bytes }
}

/// The digest of the new copy, which must be that of every other copy at the same index.
async fn equal_digest(
    node: &Arc<NodeShared>,
    table: TableId,
    to: &NodeName,
    name: &TableName,
) -> Result<TableDigest, TableError> {
    let (index, members) = compare::collect(node, DigestOf::Copies)
        .await
        .map_err(|error| TableError::Copy(error.to_string()))?;
    let own = members.iter().find(|member| member.name == *to).and_then(|member| member.of(table));
    let own = own.ok_or_else(|| TableError::Copy(format!("{to} gave no digest of its copy of {name}")))?;
    for member in &members {
        if member.of(table).is_some_and(|digest| digest != own) {
            return Err(TableError::Copy(format!(
                "the copies of {name} on {to} and {} differ at log index {index}",
                member.name
            )));
        }
    }
    Ok(own)
}
