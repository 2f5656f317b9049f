//! Whether the cluster keeps its quorum and its tables without this node.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WITHOUT_QUORUM;
use tabularaft_engine::raft::RaftHandle;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::{Callee, KnownMember};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::voters::majority_of;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{LogIndex, Member, MemberStatus};

use super::unsaved_tables;
use crate::membership::changes::departure_check;
use crate::membership::changes::presence::presence_of;
use crate::membership::roster::details::{self, Reported, drain_order};
use crate::node::health::quorum;
use crate::node::shared::NodeShared;

const ANSWER_MS: u64 = 1_000;
const SYNC_PAUSE_MS: u64 = 50;

/// # Errors
///
/// What the node waits for.
pub(super) async fn check(node: &NodeShared) -> Result<(), String> {
    let is_member = node.storage.identity().is_some_and(|identity| identity.removed.is_none());
    let Some(replica) = node.replica().filter(|_| is_member) else {
        return if is_member { Err("this node is restarting".to_owned()) } else { Ok(()) };
    };
    if let Some(why) = node.why_files_missing() {
        return Err(format!("{why}; `store-admin cluster status` names the next step"));
    }
    if needs_no_quorum(&replica) {
        return Ok(());
    }
    let index = replica.catch_up().await.ok_or("this node has no contact with a quorum")?;
    check_other_voters(node, &replica, index).await
}

/// Whether this node is the only member, or the whole cluster is ready for its shutdown.
pub(super) fn needs_no_quorum(replica: &Replica) -> bool {
    let is_alone =
        replica.store.view().system().members.len() <= 1 && replica.raft().is_some_and(RaftHandle::is_alone);
    is_alone || (replica.is_shutting_down() && unprepared(replica).is_empty())
}

/// The active members that are not ready for the shutdown of the cluster.
pub(super) fn unprepared(replica: &Replica) -> Vec<NodeName> {
    let system = Arc::clone(replica.store.view().system());
    active_members(replica)
        .into_iter()
        .filter(|(id, member)| member.status != MemberStatus::ReadyForShutdown && !system.is_disposable(*id))
        .map(|(_, it)| it.name)
        .collect()
}

fn active_members(replica: &Replica) -> Vec<(NodeId, Member)> {
    let system = Arc::clone(replica.store.view().system());
    let active = system.members.iter().filter(|(_, member)| member.status.is_active());
    let awaited = active.filter(|(id, _)| !replica.is_disposable_and_away(**id));
    awaited.map(|(id, member)| (*id, member.clone())).collect()
}

/// Whether the other voters are a quorum without this node.
///
/// `index` comes from a linearizable read. After such a read, of two nodes that were drained together at least one sees the
/// other's drain.
pub(super) async fn check_other_voters(
    node: &NodeShared,
    replica: &Replica,
    index: LogIndex,
) -> Result<(), String> {
    let system = Arc::clone(replica.store.view().system());
    let own_order = (drain_order(node, replica).unwrap_or(u64::MAX), replica.node());
    let offers_vote = node.storage.is_diskless() || node.config.membership.leave_on_shutdown;
    let gives_up_vote = offers_vote && departure_check::may_give_up_vote(replica);
    for voters in replica.electorate().sets {
        let others: Vec<_> = system
            .members
            .iter()
            .filter(|(id, _)| **id != replica.node() && voters.contains_key(id))
            .collect();
        let asked: Vec<_> =
            others.iter().map(|(id, member)| why_unfit(replica, **id, member, index, own_order)).collect();
        let mut fit = Vec::new();
        let mut unfit = Vec::new();
        for ((id, _), why) in others.iter().zip(join_all(asked).await) {
            match why {
                Some(why) => unfit.push(why),
                None => fit.push(**id),
            }
        }
        let connected = quorum::connected(&fit, &replica.matrix.borrow());
        for id in fit.into_iter().filter(|id| !connected.contains(id)) {
            unfit.push(format!("{} does not reach all other voters", replica.name_of(id)));
        }
        let voters_then = if gives_up_vote { others.len() } else { voters.len() };
        let have = connected.len();
        let need = majority_of(voters_then);
        if have < need {
            let why = match others.len() < need {
                true => ways_to_stop(replica),
                false => unfit.join(", "),
            };
            return Err(format!("without this node {have} of the {need} voters needed are left: {why}"));
        }
    }
    Ok(())
}

/// For a voter that the cluster cannot spare. Only a member that may vote can take over its vote.
fn ways_to_stop(replica: &Replica) -> String {
    let can_demote = departure_check::may_give_up_vote(replica);
    let demote = if can_demote { " make this node a learner with `store-admin cluster demote`," } else { "" };
    format!("add nodes,{demote} or stop all after `store-admin cluster prepare-shutdown`")
}

/// Whether all active members can prepare for a shutdown, and the voters can return from it.
pub(super) fn check_all<'a>(node: &'a NodeShared, replica: &'a Replica) -> BoxFuture<'a, Result<(), String>> {
    Box::pin(async move {
        let voters = replica.electorate().sets;
        let (mut diskless_voter, mut has_disk) = (None, false);
        let members = active_members(replica);
        for (id, Member { name, address, .. }) in members.iter().filter(|(id, _)| !replica.is_disposable(*id))
        {
            let is_diskless = match *id == replica.node() {
                true => Some(node.storage.is_diskless()),
                false => replica
                    .peers
                    .presence_at(Callee::member(name, address), 5 * replica.config.patience_ms(ANSWER_MS))
                    .await
                    .map(|its| its.diskless),
            };
            let Some(is_diskless) = is_diskless else {
                let way_out = match replica.hearing().leader(replica.node()) {
                    Some(_) => "start it, or remove it with `cluster remove`",
                    None => WITHOUT_QUORUM,
                };
                return Err(format!("{name} does not answer; {way_out}"));
            };
            has_disk |= !is_diskless;
            if is_diskless && voters.iter().any(|set| set.contains_key(id)) {
                diskless_voter = Some(name);
            }
        }
        match diskless_voter.filter(|_| has_disk) {
            Some(name) => {
                Err(format!("{name} has no disk, so its vote would not return; stop or demote it first"))
            }
            None => unsaved_tables::check(node, replica).await,
        }
    })
}

/// Why the quorum cannot count on this voter.
async fn why_unfit(
    replica: &Replica,
    id: NodeId,
    member: &Member,
    index: LogIndex,
    own_order: (u64, NodeId),
) -> Option<String> {
    let presence = presence_of(replica, id, &member.address).await;
    let why = match presence {
        None => "does not answer",
        Some(presence) if !presence.can_vote() => "cannot vote",
        Some(presence) if presence.last.is_none_or(|last| last.index < index.0) => "is behind",
        Some(_) => match once_synced(replica, id, member, index).await {
            Err(()) => "waits for an fsync",
            Ok(its) if its.details.version.is_none() => "sends no report; its link may drop large packets",
            Ok(its) if member.draining && its.drained_at.is_none_or(|at| (at, id) < own_order) => "drains",
            Ok(its) => match replica
                .peers
                .call_within(
                    Callee::member(&member.name, &member.address),
                    &Call::Describe,
                    replica.config.patience_ms(ANSWER_MS),
                )
                .await
            {
                Ok(Answer::Describe(held)) if its.is_fit(&held) => return None,
                Ok(Answer::Describe(held)) if held.tables.iter().any(|table| table.loading) => "loads tables",
                _ => "is not ready",
            },
        },
    };
    Some(format!("{} {why}", member.name))
}

/// The member's report, as soon as its disk has the log up to `index`. A busy disk is given some time.
async fn once_synced(
    replica: &Replica,
    id: NodeId,
    member: &Member,
    index: LogIndex,
) -> Result<Reported, ()> {
    let ask = || async {
        let member = KnownMember { id, name: member.name.clone(), address: member.address.clone() };
        let its = details::of_other(replica, member, replica.config.patience_ms(ANSWER_MS)).await;
        if its.first_pending.is_some_and(|pending| pending <= index.0) { Err(()) } else { Ok(its) }
    };
    runtime::retry_until(
        runtime::after(runtime::ms(replica.config.patience_ms(ANSWER_MS))),
        runtime::ms(SYNC_PAUSE_MS),
        |()| true,
        ask,
    )
    .await
}
