//! The leader's changes of voters. Each is checked before it is proposed, after a change that an earlier leader
//! began has been completed or undone.

use std::collections::BTreeSet;

use tabularaft_engine::base::runtime;
use tabularaft_engine::raft::{RaftError, RaftHandle};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::member_survey::learn_disks;
use tabularaft_engine::rpc::message::Answer;
use tabularaft_engine::write::Op;
use tabularaft_schema::NodeId;
use tabularaft_store::{Incarnation, MemberChange, MemberStatus, View};

use super::able::{Able, able, candidates, is_announced, is_any_silent, is_eligible, is_spare};
use super::departure_check::{DepartureCheck, VoteChange, names, refused, vote_facts};
use super::leader_answer::{leading, not_leader, write};
use crate::membership::roster::placement;
use crate::membership::rules::removal::{Departure, Refusal, possible_steps, vote_refusals};
use crate::membership::rules::voting::{Candidate, is_majority_of, wanted};

/// How long a leader waits to apply the announcement of a node that asks for a vote.
const ANNOUNCEMENT_MS: u64 = 1_000;
/// How long a leader that has handed over waits to learn of the new leader.
const HANDED_OVER_MS: u64 = 2_000;

/// How a change of the voters has ended, unless it has failed.
#[must_use]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum VoteOutcome {
    /// This leader has nothing more to do.
    Settled,
    /// The change costs this leader its own vote, so this leader has handed over. The next leader makes the change.
    HandedOver,
}

impl VoteOutcome {
    pub(super) fn answer(self, replica: &Replica) -> Answer {
        match self {
            Self::Settled => Answer::Done,
            Self::HandedOver => not_leader(replica),
        }
    }
}

/// Gives votes to the members that should have them, and takes them from the others. The caller holds
/// [`Replica::membership`]. Without `may_hand_over`, a change that needs another leader is left for later.
pub(super) async fn adjust(
    replica: &Replica,
    raft: &RaftHandle,
    may_hand_over: bool,
) -> Result<VoteOutcome, RaftError> {
    if is_at_best(replica, raft) {
        return Ok(VoteOutcome::Settled);
    }
    reconsider(replica, raft, may_hand_over, None).await
}

/// As [`adjust`], and an operator may be asking for the vote of the `promoted` member.
async fn reconsider(
    replica: &Replica,
    raft: &RaftHandle,
    may_hand_over: bool,
    promoted: Option<NodeId>,
) -> Result<VoteOutcome, RaftError> {
    let able = able(replica, raft).await;
    complete(replica, raft, &able.fit).await?;
    let mut candidates = candidates(replica, raft, |node| able.fit.contains(&node));
    candidates.iter_mut().for_each(|candidate| candidate.is_promoted = promoted == Some(candidate.node));
    change_unasked(replica, raft, candidates, able, may_hand_over).await
}

/// A change that nobody has asked for. If it is not safe now, it is left for later.
async fn change_unasked(
    replica: &Replica,
    raft: &RaftHandle,
    candidates: Vec<Candidate>,
    able: Able,
    may_hand_over: bool,
) -> Result<VoteOutcome, RaftError> {
    let voters_max = voters_max(replica, raft).await;
    let wanted = wanted(&candidates, voters_max);

    if !wanted.contains(&replica.node()) && (!may_hand_over || is_any_silent(replica, &wanted).await) {
        return Ok(VoteOutcome::Settled);
    }
    let votes = vote_facts(replica, raft, candidates, voters_max, &able, false);
    if let [Refusal::LastVotingDisk(_), ..] = vote_refusals(&votes, &wanted, false).as_slice() {
        return Ok(VoteOutcome::Settled);
    }
    change_or_hand_over(replica, raft, VoteChange { wanted, able, is_for_stop: false }).await
}

/// Whether the voters are those that should vote if all members answer. If so, only a change of members matters.
pub(super) fn is_at_best(replica: &Replica, raft: &RaftHandle) -> bool {
    let membership = raft.membership();
    let all_able =
        |node: NodeId| membership.voters.contains(&node) || is_eligible(&replica.store.view(), node);
    let at_best = wanted(&candidates(replica, raft, all_able), replica.config.voters_max as usize);
    // Whether two nodes may both vote depends on their disks, for which `adjust` asks them.
    let is_certain =
        at_best.len() != 2 || at_best.iter().all(|node| replica.member_disks.has_disk(*node).is_some());
    is_certain && at_best == membership.voters && !membership.is_changing
}

/// Takes the vote of a node other than this leader. The caller holds [`Replica::membership`].
pub(super) async fn take_vote(
    replica: &Replica,
    raft: &RaftHandle,
    node: NodeId,
) -> Result<VoteOutcome, RaftError> {
    take_checked_vote(replica, raft, DepartureCheck::new(replica, raft, node, Departure::Demotion)).await
}

/// The same as the first step of any departure, if the rule for removals allows that departure.
pub(super) async fn take_checked_vote(
    replica: &Replica,
    raft: &RaftHandle,
    check: DepartureCheck<'_>,
) -> Result<VoteOutcome, RaftError> {
    let Some(change) = check.finish().await? else { return Ok(VoteOutcome::Settled) };
    change_or_hand_over(replica, raft, change).await
}

/// Makes the wanted nodes the voters. If this leader is not among them, it hands over instead.
async fn change_or_hand_over(
    replica: &Replica,
    raft: &RaftHandle,
    change: VoteChange,
) -> Result<VoteOutcome, RaftError> {
    if change.wanted.contains(&replica.node()) {
        propose(replica, raft, change.wanted, &change.able.agreeing(change.is_for_stop)).await?;
        return Ok(VoteOutcome::Settled);
    }
    promote_and_hand_over(replica, raft, &change).await?;
    await_next_leader(replica).await;
    Ok(VoteOutcome::HandedOver)
}

/// A leader does not take its own vote: it makes sure that another node can lead, and hands over. The caller then
/// asks the next leader.
pub(super) async fn transfer_leadership(
    replica: &Replica,
    raft: &RaftHandle,
    check: DepartureCheck<'_>,
) -> Result<Answer, RaftError> {
    let one_at_a_time = replica.membership.lock().await;
    if let Some(change) = check.finish().await? {
        promote_and_hand_over(replica, raft, &change).await?;
    }
    drop(one_at_a_time);

    await_next_leader(replica).await;
    Ok(VoteOutcome::HandedOver.answer(replica))
}

/// Hands the leadership to one of the `wanted` voters. If none of them votes yet, they get their votes first.
async fn promote_and_hand_over(
    replica: &Replica,
    raft: &RaftHandle,
    change: &VoteChange,
) -> Result<(), RaftError> {
    let VoteChange { wanted, able, is_for_stop } = change;
    let agreeing = able.agreeing(*is_for_stop);
    let voters = raft.membership().voters;
    possible_steps(&voters, wanted, &agreeing).map_err(|refusal| impossible(replica, &refusal))?;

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
        let check = DepartureCheck::new(replica, raft, node, Departure::Demotion).for_stop(true);
        return transfer_leadership(replica, raft, check).await;
    }
    let _one_at_a_time = replica.membership.lock().await;
    Ok(take_vote(replica, raft, node).await?.answer(replica))
}

/// Takes the vote of a node that leaves, and marks it as leaving, so that it gets no new one. `stops`: this leader is
/// about to stop.
pub(crate) async fn begin_leave(
    replica: &Replica,
    of: Incarnation,
    stops: bool,
) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    let check = DepartureCheck::new(replica, raft, of.node, Departure::Leave);
    if of.node == replica.node() {
        return transfer_leadership(replica, raft, check.for_stop(stops)).await;
    }
    let _one_at_a_time = replica.membership.lock().await;
    let stays = || format!("{} stays a member", names(replica, &BTreeSet::from([of.node])));
    let outcome = take_checked_vote(replica, raft, check).await.map_err(|error| error.context(stays()))?;
    if outcome == VoteOutcome::HandedOver {
        return Ok(outcome.answer(replica));
    }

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
    let mut candidates = candidates(replica, raft, |_| false);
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
    change_unasked(replica, raft, candidates, able, true).await.map(drop)
}

/// Sets whether a member may vote, for an operator.
pub(crate) async fn set_may_vote(
    replica: &Replica,
    node: NodeId,
    may_vote: bool,
) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    if node == replica.node() && !may_vote {
        let check = DepartureCheck::new(replica, raft, node, Departure::Demotion);
        return transfer_leadership(replica, raft, check).await;
    }
    let _one_at_a_time = replica.membership.lock().await;
    if !replica.store.view().system().members.contains_key(&node) {
        return Ok(Answer::Failed(format!("node id {node} is not a member of the cluster")));
    }
    if may_vote && replica.is_disposable(node) {
        let name = replica.name_of(node);
        return Ok(Answer::Failed(format!(
            "{name} is disposable, and never votes; start the node without that setting, and with a data directory"
        )));
    }
    if may_vote {
        check_tables(replica, node)?;
    }
    // The vote is taken before the setting is written, so that an impossible change is refused and not recorded.
    if !may_vote && take_vote(replica, raft, node).await? == VoteOutcome::HandedOver {
        return Ok(not_leader(replica));
    }
    write(replica, vec![Op::Member(MemberChange::MayVote { node, may_vote })]).await?;
    let adjusted = reconsider(replica, raft, true, may_vote.then_some(node)).await;
    let outcome = adjusted.map_err(|error| {
        error.context("the member is now allowed to vote, but has not become a voter yet".to_owned())
    })?;
    Ok(outcome.answer(replica))
}

/// Gives a vote, if one is due, to a node that has become a member for good.
pub(crate) async fn consider(replica: &Replica, node: NodeId) -> Result<Answer, RaftError> {
    let raft = leading(replica)?;
    // The node may have applied its announcement before this leader has.
    let is_known = |view: &View| view.system().members.get(&node).is_none_or(is_announced);
    replica.wait_until(runtime::ms(replica.config.patience_ms(ANNOUNCEMENT_MS)), is_known).await;
    let _one_at_a_time = replica.membership.lock().await;
    let outcome = adjust(replica, raft, true)
        .await
        .map_err(|error| error.context(format!("node id {node} is not a voter yet")))?;
    Ok(outcome.answer(replica))
}

/// A change of voters takes two entries if a majority of the old voters and one of the new voters need not overlap.
/// If an earlier leader wrote only the first entry, this writes the second, or undoes the first if the new voters
/// have no majority.
pub(super) async fn complete(
    replica: &Replica,
    raft: &RaftHandle,
    able: &BTreeSet<NodeId>,
) -> Result<(), RaftError> {
    if !raft.membership().is_changing {
        return Ok(());
    }
    let has_majority = |set: &&BTreeSet<NodeId>| is_majority_of(set, able) && set.contains(&replica.node());
    match raft.voters().sets().iter().rev().find(has_majority) {
        Some(voters) => agreed(replica, raft, raft.set_voters(voters.clone()).await, able),
        None => {
            let missing = &raft.membership().voters - able;
            Err(impossible(replica, &Refusal::NoMajority { missing, has_quorum: false }))
        }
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
    for to in possible_steps(&from, &voters, able).map_err(|refusal| impossible(replica, &refusal))? {
        agreed(replica, raft, raft.set_voters(to.clone()).await, able)?;
        tracing::info!(?from, ?to, "the voters have changed");
        tabularaft_engine::base::simulation::mark!("change of voters");
    }
    Ok(())
}

fn check_tables(replica: &Replica, node: NodeId) -> Result<(), RaftError> {
    placement::why_incomplete(&replica.store.view(), node).map_or(Ok(()), |why| Err(RaftError::Failed(why)))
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

/// For a change of the voters that this leader cannot make.
fn impossible(replica: &Replica, refusal: &Refusal) -> RaftError {
    refused(replica, replica.node(), refusal)
}

pub(super) async fn voters_max(replica: &Replica, raft: &RaftHandle) -> usize {
    crate::membership::roster::settings_drift::voters_max(replica, raft.membership().voters.len()).await
}
