//! The leader's side of a join.

use tabularaft_engine::base::runtime;
use tabularaft_engine::raft::{Peer, RaftError, RaftHandle};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::join_check::Applicant;
use tabularaft_engine::rpc::message::Answer;
use tabularaft_engine::write::Op;
use tabularaft_schema::{NodeId, NodeName, SchemaChange, TableName};
use tabularaft_store::{LabelOverride, MemberChange, RemovalReason};

use super::leader_answer::{leading, write, write_in_term};
use super::presence::{is_alive, reach};
use super::vote_changes::{VoteOutcome, take_vote};

/// How long a node that is added may go without gaining on the end of the log.
const CATCH_UP_MS: u64 = 120_000;
/// How long the leader tries to reach a joiner.
const REACH_MS: u64 = 3_000;

/// Refuses a disposable node. One setting in a shared file would otherwise end the voters' memberships, pod after pod.
fn name_of_voter(name: &NodeName) -> Answer {
    Answer::Failed(format!(
        "{name} is the name of a member that may vote: start the node without the setting `disposable`, or run \
         `store-admin cluster remove {name}` first"
    ))
}

/// Gives a joining node an id. It replaces a dead member of the same name, which has lost its data, or it would not
/// join again. What an operator has set for that name is kept: its copy modes, its labels, and whether it may
/// vote. The copy hooks of the joiner's program apply only to a new name.
pub(crate) async fn admit(replica: &Replica, applicant: Applicant) -> Result<Answer, RaftError> {
    let Applicant { name, address, may_vote, is_disposable, mut copies, hold_only } = applicant;
    if !replica.is_leading() {
        return Err(RaftError::NotLeader);
    }
    let asked_at = runtime::now();
    if let Err(why) = reach(replica, &name, &address, replica.config.patience_ms(REACH_MS)).await {
        return Ok(Answer::Failed(format!("the leader cannot reach {name} at {address}: {why}")));
    }
    let raft = leading(replica)?;
    let mut admitted = replica.membership.lock().await;
    admitted.retain(|name, _| replica.store.read().system().member_named(name).is_some());
    // The sender has died, and its next process was reached. That does not answer as a member while it copies the tables.
    if admitted.get(&name).is_some_and(|other| *other > asked_at) {
        return Ok(Answer::Failed(format!("a later join of {name} has been admitted")));
    }
    let former = replica.store.view().system().member_named(&name).map(|(id, member)| (id, member.clone()));
    // One entry replaces the former id by the new one: a node that found neither would consider itself removed.
    let mut ops = Vec::new();
    let replaces = former.is_some();
    if let Some((former, member)) = &former {
        let former_address = &replica.peers.address_of(*former).unwrap_or_else(|| member.address.clone());
        if is_alive(replica, *former, former_address).await {
            return Ok(Answer::Failed(format!("the name {name} is taken by the node at {former_address}")));
        }
        if is_disposable && member.may_vote {
            return Ok(name_of_voter(&name));
        }
        let taken = take_vote(replica, raft, *former).await;
        let outcome =
            taken.map_err(|error| error.context(format!("the dead member {name} cannot be replaced")))?;
        if outcome == VoteOutcome::HandedOver {
            return Ok(outcome.answer(replica));
        }
        ops.push(Op::Member(MemberChange::Remove { node: *former, reason: RemovalReason::Replaced }));
    }
    let is_demoted = former.as_ref().is_some_and(|(id, it)| !it.may_vote && !replica.is_disposable(*id));
    let may_vote = may_vote && !is_demoted;
    let node = replica.store.view().system().free_node_id();
    ops.push(Op::Member(MemberChange::Admit { node, name: name.clone(), address, may_vote }));
    ops.extend(is_disposable.then_some(Op::Member(MemberChange::Disposable { node })));
    if hold_only.is_some() {
        ops.push(Op::Member(MemberChange::HoldOnly { node, tables: hold_only }));
    }
    if let Some((_, member)) = &former {
        let labels = [
            LabelOverride::Roles(member.roles_override.clone()),
            LabelOverride::Zone(member.zone_override.clone()),
        ];
        ops.extend(labels.map(|label| Op::Member(MemberChange::Override { node, label })));
    }
    let mut at = write_in_term(replica, ops).await?;
    admitted.insert(name.clone(), asked_at);
    if let Some((former, _)) = former
        && let Err(error) = raft.drop_learner(former).await
    {
        tracing::debug!(%error, former, "the dead member stays in the Raft group for now");
    }
    let change = |(table, mode)| {
        Op::Schema(match mode {
            Some(mode) => SchemaChange::SetCopy { table, node: name.clone(), mode },
            None => SchemaChange::DeleteCopy { table, node: name.clone() },
        })
    };
    copies.retain(|(table, mode)| mode.is_some() || may_be_left_out(replica, table));
    if !replaces && !copies.is_empty() {
        at = write(replica, copies.into_iter().map(change).collect()).await?;
    }
    Ok(Answer::Admitted { node, at, replaces })
}

/// A copy hook cannot tell which tables have local content, and a table may have been dropped since.
fn may_be_left_out(replica: &Replica, table: &TableName) -> bool {
    let view = replica.store.view();
    view.schema().table(table.as_str()).is_some_and(|table| !table.def.options.local_content)
}

/// Adds an admitted node, which has copied all tables, to the Raft group as a learner, and answers once it has the
/// newest log. `vote_changes` gives it a vote later.
pub(crate) async fn finish(replica: &Replica, node: NodeId) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    let Some(member) = replica.store.view().system().members.get(&node).cloned() else {
        return Ok(Answer::Failed(format!("node id {node} was not admitted, or was removed meanwhile")));
    };
    let one_at_a_time = replica.membership.lock().await;
    raft.add_learner(node, Peer { name: member.name.clone(), address: member.address }).await?;
    // Other nodes may join and leave while this one catches up.
    drop(one_at_a_time);
    let caught_up = await_catch_up(replica, raft, node).await;
    caught_up.map_err(|error| error.context(format!("{} has not caught up with the log", member.name)))?;
    Ok(Answer::Done)
}

/// Waits as long as the node gains on the writers: after a long copy it lacks much of the log.
async fn await_catch_up(replica: &Replica, raft: &RaftHandle, node: NodeId) -> Result<(), RaftError> {
    loop {
        let lacked = entries_lacking(replica, raft, node);
        match raft.wait_for_log_on(node, CATCH_UP_MS).await {
            Err(RaftError::Failed(_)) if entries_lacking(replica, raft, node) < lacked => {}
            caught_up => return caught_up,
        }
    }
}

fn entries_lacking(replica: &Replica, raft: &RaftHandle, node: NodeId) -> u64 {
    let last = replica.last_position().map_or(0, |last| last.index);
    last.saturating_sub(raft.acknowledged_by(node).map_or(0, |at| at.index))
}
