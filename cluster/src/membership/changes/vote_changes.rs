//! The leader's changes of voters. Each is checked before it is proposed, after a change that an earlier leader
//! began has been completed or undone.

use std::collections::BTreeSet;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WITHOUT_QUORUM;
use tabularaft_engine::raft::{RaftError, RaftHandle};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::member_survey::learn_disks;
use tabularaft_engine::rpc::message::Answer;
use tabularaft_engine::write::Op;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{Incarnation, MemberChange, MemberStatus, View};

use super::able::{Able, able, candidates, has_older_release, is_announced, is_eligible, is_spare};
use super::departure_check::{check_copies, check_votes};
use super::leader_answer::{leading, not_leader, write};
use crate::membership::roster::placement;
use crate::membership::rules::voting::{Candidate, is_majority_of, steps, wanted};

/// How long a leader waits to apply the announcement of a node that asks for a vote.
const ANNOUNCEMENT_MS: u64 = 1_000;
/// How long a leader that has handed over waits to learn of the new leader.
const HANDED_OVER_MS: u64 = 2_000;

/// Gives votes to the members that should have them, and takes them from the others. The caller holds
/// [`Replica::membership`]. Without `may_hand_over`, a change that needs another leader is left for later.
pub(super) async fn adjust(
    replica: &Replica,
    raft: &RaftHandle,
    may_hand_over: bool,
) -> Result<(), RaftError> {
    if is_at_best(replica, raft) {
        return Ok(());
    }
    let able = able(replica, raft).await;
    complete(replica, raft, &able.fit).await?;
    let candidates = candidates(replica, raft, None, |node| able.fit.contains(&node));
    change_unasked(replica, raft, &candidates, &able, may_hand_over).await
}

/// A change that nobody has asked for. If it is not safe now, it is left for later.
async fn change_unasked(
    replica: &Replica,
    raft: &RaftHandle,
    candidates: &[Candidate],
    able: &Able,
    may_hand_over: bool,
) -> Result<(), RaftError> {
    let wanted = wanted(candidates, voters_max(replica, raft).await);

    // An older release would keep both votes, and may hand the leadership back.
    if !wanted.contains(&replica.node()) && (!may_hand_over || has_older_release(replica, &wanted).await) {
        return Ok(());
    }
    if check_votes(replica, candidates, &wanted, able).is_err() {
        return Ok(());
    }
    change_or_hand_over(replica, raft, wanted, able, false).await
}

/// Whether the voters are those that should vote if all members answer. If so, only a change of members matters.
pub(super) fn is_at_best(replica: &Replica, raft: &RaftHandle) -> bool {
    let membership = raft.membership();
    let all_able =
        |node: NodeId| membership.voters.contains(&node) || is_eligible(&replica.store.view(), node);
    let at_best = wanted(&candidates(replica, raft, None, all_able), replica.config.voters_max as usize);
    // Whether two nodes may both vote depends on their disks, for which `adjust` asks them.
    let is_certain =
        at_best.len() != 2 || at_best.iter().all(|node| replica.member_disks.has_disk(*node).is_some());
    is_certain && at_best == membership.voters && !membership.is_changing
}

/// Takes the vote of a node other than this leader. If a learner is fit to replace it, the same change makes that
/// learner a voter. With `force`, the other voters that do not answer lose their votes too, if necessary. The
/// caller holds [`Replica::membership`].
pub(super) async fn take_vote(
    replica: &Replica,
    raft: &RaftHandle,
    node: NodeId,
    force: bool,
) -> Result<(), RaftError> {
    let membership = raft.membership();
    if !membership.voters.contains(&node) && !membership.is_changing {
        return Ok(());
    }
    let able = able(replica, raft).await;
    let is_for_stop = able.stopping.contains(&node);
    let agreeing = able.agreeing(is_for_stop);
    complete(replica, raft, &agreeing).await?;
    let voters = raft.membership().voters;
    if !voters.contains(&node) {
        return Ok(());
    }
    let mut others = candidates(replica, raft, Some(node), |other| able.fit.contains(&other));
    let voters_max = voters_max(replica, raft).await;
    if force && steps(&voters, &wanted(&others, voters_max), &agreeing).is_err() {
        others.iter_mut().for_each(|other| other.may_vote &= other.is_able);
    }
    let wanted = wanted(&others, voters_max);
    if !force {
        check_votes(replica, &others, &wanted, &able)?;
    }
    change_or_hand_over(replica, raft, wanted, &able, is_for_stop).await
}

/// Makes these nodes the voters. If this leader is not among them, it hands over instead, and returns
/// [`RaftError::NotLeader`], so that the caller asks the next leader.
async fn change_or_hand_over(
    replica: &Replica,
    raft: &RaftHandle,
    wanted: BTreeSet<NodeId>,
    able: &Able,
    is_for_stop: bool,
) -> Result<(), RaftError> {
    if wanted.contains(&replica.node()) {
        return propose(replica, raft, wanted, &able.agreeing(is_for_stop)).await;
    }
    promote_and_hand_over(replica, raft, &wanted, able, is_for_stop).await?;
    await_next_leader(replica).await;
    Err(RaftError::NotLeader)
}

/// Why a leader is to lose its vote.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Departure {
    /// A leave, a demotion or a removal.
    Requested,
    /// A removal with `--force`.
    Forced,
    /// The node is about to stop.
    Stop,
}

/// A leader does not take its own vote: it makes sure that another node can lead, and hands over. The caller then
/// asks the next leader.
pub(super) async fn transfer_leadership(
    replica: &Replica,
    raft: &RaftHandle,
    departure: Departure,
) -> Result<Answer, RaftError> {
    let stops = departure == Departure::Stop;
    let one_at_a_time = replica.membership.lock().await;
    let able = able(replica, raft).await;
    complete(replica, raft, &able.agreeing(stops)).await?;
    let others = candidates(replica, raft, Some(replica.node()), |node| able.fit.contains(&node));
    let wanted = wanted(&others, voters_max(replica, raft).await);
    if departure != Departure::Forced {
        check_votes(replica, &others, &wanted, &able)?;
    }
    promote_and_hand_over(replica, raft, &wanted, &able, stops).await?;
    drop(one_at_a_time);
    await_next_leader(replica).await;
    Ok(not_leader(replica))
}

/// Hands the leadership to one of the `wanted` voters. If none of them votes yet, they get their votes first.
async fn promote_and_hand_over(
    replica: &Replica,
    raft: &RaftHandle,
    wanted: &BTreeSet<NodeId>,
    able: &Able,
    is_for_stop: bool,
) -> Result<(), RaftError> {
    let agreeing = able.agreeing(is_for_stop);
    let voters = raft.membership().voters;
    possible_steps(replica, &voters, wanted, &agreeing)?;

    let mut successors = &(&voters & wanted) & &able.fit;
    if successors.is_empty() {
        successors = wanted & &able.fit;
        if successors.is_empty() {
            return Err(RaftError::Failed("all other voters are stopping too".to_owned()));
        }
        propose(replica, raft, &voters | &successors, &agreeing).await?;
    }

    if let Some(next) = raft.most_up_to_date(&successors)
        && let Err(error) = raft.hand_over_to(next).await
    {
        tracing::warn!(%error, "leadership was not handed over");
    }
    Ok(())
}

async fn await_next_leader(replica: &Replica) {
    let mut leadership = replica.leadership.clone();
    let replaced = leadership.wait_for(|leadership| leadership.leader().is_some());
    let _ = runtime::within(runtime::ms(replica.config.patience_ms(HANDED_OVER_MS)), replaced).await;
}

/// Takes the vote of a node that is about to stop. The node gets no new one: first it reports that it is stopping,
/// then it does not answer.
pub(crate) async fn take_vote_of_stopping(replica: &Replica, node: NodeId) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    if node == replica.node() {
        return transfer_leadership(replica, raft, Departure::Stop).await;
    }
    let _one_at_a_time = replica.membership.lock().await;
    take_vote(replica, raft, node, false).await?;
    Ok(Answer::Done)
}

/// Takes the vote of a node that leaves, and marks it as leaving, so that it gets no new one. `stops`: this leader is
/// about to stop.
pub(crate) async fn begin_leave(
    replica: &Replica,
    of: Incarnation,
    stops: bool,
) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    if of.node == replica.node() {
        let departure = if stops { Departure::Stop } else { Departure::Requested };
        return transfer_leadership(replica, raft, departure).await;
    }
    let _one_at_a_time = replica.membership.lock().await;
    let stays = || format!("{} stays a member", names(replica, &BTreeSet::from([of.node])));
    check_copies(replica, of.node, false).await.map_err(|error| error.context(stays()))?;
    take_vote(replica, raft, of.node, false).await.map_err(|error| error.context(stays()))?;
    // An incarnation that is down, or not announced yet, leaves without this status.
    if let Err(error) =
        replica.change_members(vec![MemberChange::Status { of, status: MemberStatus::Leaving }]).await
    {
        tracing::debug!(%error, "a member is not marked as leaving");
    }
    Ok(Answer::Done)
}

/// Exchanges voters for `stable` learners, if that improves the voters.
pub(crate) async fn exchange_voters(
    replica: &Replica,
    raft: &RaftHandle,
    absent: &BTreeSet<NodeId>,
    stable: &BTreeSet<NodeId>,
) -> Result<(), RaftError> {
    let Ok(_one_at_a_time) = replica.membership.try_lock() else { return Ok(()) };
    let group = raft.membership();
    let mut spares = replica.peers.members();
    spares.retain(|it| {
        stable.contains(&it.id) && group.learners.contains(&it.id) && is_spare(&replica.store.view(), it.id)
    });
    if group.is_changing || spares.is_empty() {
        return Ok(());
    }

    learn_disks(replica, &spares).await;
    let mut candidates = candidates(replica, raft, None, |_| false);
    for candidate in &mut candidates {
        candidate.is_absent = candidate.votes && absent.contains(&candidate.node);
        candidate.is_stable = spares.iter().any(|spare| spare.id == candidate.node);
        candidate.is_able = candidate.is_stable || (candidate.votes && !candidate.is_absent);
    }
    // The members are asked only if an exchange may be due.
    if wanted(&candidates, replica.config.voters_max as usize).is_subset(&group.voters) {
        return Ok(());
    }

    let able = able(replica, raft).await;
    for candidate in &mut candidates {
        candidate.is_able = able.fit.contains(&candidate.node);
        candidate.has_disk = replica.member_disks.has_disk(candidate.node);
    }
    change_unasked(replica, raft, &candidates, &able, true).await
}

/// Sets whether a member may vote, for an operator.
pub(crate) async fn set_may_vote(
    replica: &Replica,
    node: NodeId,
    may_vote: bool,
) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    if node == replica.node() && !may_vote {
        return transfer_leadership(replica, raft, Departure::Requested).await;
    }
    let _one_at_a_time = replica.membership.lock().await;
    if !replica.store.view().system().members.contains_key(&node) {
        return Ok(Answer::Failed(format!("node id {node} is not a member of the cluster")));
    }
    if may_vote {
        check_tables(replica, node)?;
    }
    // The vote is taken before the setting is written, so that an impossible change is refused and not recorded.
    if !may_vote {
        take_vote(replica, raft, node, false).await?;
    }
    write(replica, vec![Op::Member(MemberChange::MayVote { node, may_vote })]).await?;
    let adjusted = adjust(replica, raft, true).await;
    adjusted.map_err(|error| {
        error.context("the member is now allowed to vote, but has not become a voter yet".to_owned())
    })?;
    Ok(Answer::Done)
}

/// Gives a vote, if one is due, to a node that has become a member for good.
pub(crate) async fn consider(replica: &Replica, node: NodeId) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    // The node may have applied its announcement before this leader has.
    let is_known = |view: &View| view.system().members.get(&node).is_none_or(is_announced);
    replica.wait_until(runtime::ms(replica.config.patience_ms(ANNOUNCEMENT_MS)), is_known).await;
    let _one_at_a_time = replica.membership.lock().await;
    adjust(replica, raft, true)
        .await
        .map_err(|error| error.context(format!("node id {node} is not a voter yet")))?;
    Ok(Answer::Done)
}

/// A change of voters takes two entries if a majority of the old voters and one of the new voters need not overlap.
/// If an earlier leader wrote only the first entry, this writes the second, or undoes the first if the new voters
/// have no majority.
async fn complete(replica: &Replica, raft: &RaftHandle, able: &BTreeSet<NodeId>) -> Result<(), RaftError> {
    if !raft.membership().is_changing {
        return Ok(());
    }
    let has_majority = |set: &&BTreeSet<NodeId>| is_majority_of(set, able) && set.contains(&replica.node());
    match raft.voters().sets().iter().rev().find(has_majority) {
        Some(voters) => agreed(replica, raft, raft.set_voters(voters.clone()).await, able),
        None => Err(lacking(replica, &(&raft.membership().voters - able), false)),
    }
}

async fn propose(
    replica: &Replica,
    raft: &RaftHandle,
    voters: BTreeSet<NodeId>,
    able: &BTreeSet<NodeId>,
) -> Result<(), RaftError> {
    let from = raft.membership().voters;
    if from == voters {
        return Ok(());
    }
    // A learner may have given up a copy since it was chosen.
    let _placement = raft.placement.lock().await;
    for node in voters.difference(&from) {
        check_tables(replica, *node)?;
    }
    for to in possible_steps(replica, &from, &voters, able)? {
        agreed(replica, raft, raft.set_voters(to.clone()).await, able)?;
        tracing::info!(?from, ?to, "the voters have changed");
        tabularaft_engine::base::simulation::mark!("change of voters");
    }
    Ok(())
}

fn check_tables(replica: &Replica, node: NodeId) -> Result<(), RaftError> {
    placement::why_incomplete(&replica.store.view(), node).map_or(Ok(()), |why| Err(RaftError::Failed(why)))
}

fn possible_steps(
    replica: &Replica,
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
    able: &BTreeSet<NodeId>,
) -> Result<Vec<BTreeSet<NodeId>>, RaftError> {
    if new.is_empty() {
        let why = "no other node could vote: it is the last voter, and no learner is eligible to replace it";
        return Err(RaftError::Failed(why.to_owned()));
    }
    let has_quorum = is_majority_of(old, able);
    steps(old, new, able).map_err(|missing| lacking(replica, &missing, has_quorum))
}

/// The outcome of a change. An error names the voters that the change waits for.
fn agreed(
    replica: &Replica,
    raft: &RaftHandle,
    outcome: Result<(), RaftError>,
    able: &BTreeSet<NodeId>,
) -> Result<(), RaftError> {
    let Err(RaftError::InProgress) = outcome else { return outcome };
    let missing = &raft.membership().voters - able;
    Err(RaftError::Failed(format!(
        "an earlier change of the voters waits for a majority; missing: {}; restart the missing nodes with \
         their data",
        names(replica, &missing)
    )))
}

/// Even a forced removal needs a quorum of the present voters.
fn lacking(replica: &Replica, missing: &BTreeSet<NodeId>, has_quorum: bool) -> RaftError {
    let way_out = match has_quorum {
        true => {
            "start the missing nodes first, or remove them with `store-admin cluster remove NAME --force`"
        }
        false => WITHOUT_QUORUM,
    };
    RaftError::Failed(format!(
        "the reachable voters would not be a majority; missing: {}; {way_out}",
        names(replica, missing)
    ))
}

fn names(replica: &Replica, nodes: &BTreeSet<NodeId>) -> String {
    let view = replica.store.view();
    let name = |node: &NodeId| {
        let member = view.system().members.get(node);
        member.map_or_else(|| format!("node id {node}"), |member| NodeName::to_string(&member.name))
    };
    let names: Vec<String> = nodes.iter().map(name).collect();
    if names.is_empty() { "no node".to_owned() } else { names.join(", ") }
}

async fn voters_max(replica: &Replica, raft: &RaftHandle) -> usize {
    crate::membership::roster::settings_drift::voters_max(replica, raft.membership().voters.len()).await
}
