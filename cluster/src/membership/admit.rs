//! The leader's side of a join.

use std::sync::Arc;

use tabularaft_schema::{CopyMode, NodeId, NodeName, SchemaChange, TableName};
use tabularaft_store::{LabelOverride, MemberChange, RemovalReason};

use super::leader_answer::{not_leader, refusal, write, write_in_term};
use super::presence::{is_alive, reach};
use super::vote_changes::take_vote;
use crate::raft::Peer;
use crate::replica::Replica;
use crate::rpc::message::Answer;
use crate::write::Op;

/// How long a node that is added may take to catch up with the log.
const CATCH_UP_MS: u64 = 120_000;
/// How long the leader tries to reach a joiner.
const REACH_MS: u64 = 3_000;

/// A node that asks to become a member.
pub(crate) struct Applicant {
    pub(crate) name: NodeName,
    pub(crate) address: String,
    pub(crate) may_vote: bool,
    pub(crate) copies: Vec<(TableName, Option<CopyMode>)>,
}

/// Gives a joining node an id. It replaces a dead member of the same name, which has lost its data, or it would not
/// join again. What an operator has set for that name is kept: its copy modes, its labels, and whether it may
/// vote. The copy hooks of the joiner's program apply only to a new name.
pub(crate) async fn admit(replica: &Arc<Replica>, applicant: Applicant) -> Answer {
    let Applicant { name, address, may_vote, copies } = applicant;
    if !replica.is_leading() {
        return not_leader(replica);
    }
    if let Err(why) = reach(replica, &name, &address, REACH_MS).await {
        return Answer::Failed(format!("the leader cannot reach {name} at {address}: {why}"));
    }
    let Some(raft) = replica.raft().filter(|_| replica.is_leading()) else { return not_leader(replica) };
    let _one_at_a_time = replica.membership.lock().await;
    let view = replica.store.view();
    let former = view.system().member_named(&name).map(|(id, member)| (id, member.clone()));
    drop(view);
    // One entry replaces the former id by the new one: a node that found neither would consider itself removed.
    let mut ops = Vec::new();
    let replaces = former.is_some();
    if let Some((former, member)) = &former {
        let former_address = &replica.peers.address_of(*former).unwrap_or_else(|| member.address.clone());
        if is_alive(replica, *former, former_address).await {
            return Answer::Failed(format!("the name {name} is taken by the node at {former_address}"));
        }
        if let Err(error) = take_vote(replica, raft, *former, false).await {
            return refusal(replica, error, &format!("the dead member {name} cannot be replaced: "));
        }
        ops.push(Op::Member(MemberChange::Remove { node: *former, reason: RemovalReason::Replaced }));
    }
    let may_vote = may_vote && former.as_ref().is_none_or(|(_, member)| member.may_vote);
    let node = replica.store.view().system().free_node_id();
    ops.push(Op::Member(MemberChange::Admit { node, name: name.clone(), address, may_vote }));
    if let Some((_, member)) = &former {
        let labels = [
            LabelOverride::Roles(member.roles_override.clone()),
            LabelOverride::Zone(member.zone_override.clone()),
        ];
        ops.extend(labels.map(|label| Op::Member(MemberChange::Override { node, label })));
    }
    let mut at = match write_in_term(replica, ops).await {
        Ok(at) => at,
        Err(error) => return refusal(replica, error, ""),
    };
    if let Some((former, _)) = former
        && let Err(error) = raft.drop_learner(former).await
    {
        tracing::debug!(%error, former, "the dead member stays in the Raft group for now");
    }
    for (table, mode) in copies.into_iter().filter(|_| !replaces) {
        let change = match mode {
            Some(mode) => SchemaChange::SetCopy { table, node: name.clone(), mode },
            None => SchemaChange::DeleteCopy { table, node: name.clone() },
        };
        at = match write(replica, vec![Op::Schema(change)]).await {
            Ok(at) => at,
            Err(why) => return Answer::Failed(why),
        };
    }
    Answer::Admitted { node, at, replaces }
}

/// Adds an admitted node, which has copied all tables, to the Raft group as a learner, and answers once it has the
/// newest log. `vote_changes` gives it a vote later.
pub(crate) async fn finish(replica: &Arc<Replica>, node: NodeId) -> Answer {
    let Some(raft) = replica.raft().filter(|_| replica.is_leading()) else { return not_leader(replica) };
    let view = replica.store.view();
    let Some(member) = view.system().members.get(&node).cloned() else {
        return Answer::Failed(format!("node id {node} was not admitted, or was removed meanwhile"));
    };
    drop(view);
    let added = async {
        let _one_at_a_time = replica.membership.lock().await;
        raft.add_learner(node, Peer { name: member.name.clone(), address: member.address }).await
    };
    if let Err(error) = added.await {
        return refusal(replica, error, "");
    }
    // The membership lock is released, so other nodes may join and leave during this wait.
    match raft.wait_for_log_on(node, CATCH_UP_MS).await {
        Ok(()) => Answer::Done,
        Err(error) => refusal(replica, error, &format!("{} has not caught up with the log: ", member.name)),
    }
}
