//! The leader's side of a removal.
//!
//! A removal has three steps. The cluster can continue after each of them, whichever node dies:
//!
//! ```text
//! vote -> learner | Remove entry: the id is fenced | notified -> out of the Raft group
//! \__ a member __/ \________________ the next leader completes it ___________________/
//! ```
//!
//! *The vote first*: a node that learns of its removal stops at once, and without it there might be no majority to
//! take its vote. *The Raft group last*: a fenced id in the group shows that its removal is incomplete. In the
//! opposite order, a member that is not in the group could as well be one that joins.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::raft::{RaftError, RaftHandle};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::write::Op;
use tabularaft_schema::{NodeId, SchemaChange};
use tabularaft_store::{MemberChange, RemovalReason};

use super::departure_check::DepartureCheck;
use super::leader_answer::{leading, write_in_term};
use super::vote_changes::{
    VoteOutcome, adjust, is_at_best, take_checked_vote, take_vote, transfer_leadership,
};
use crate::membership::rules::removal::Departure;

/// How long the leader tries to notify a node of its removal.
const NOTIFY_MS: u64 = 1_000;
/// For so long a new leader does not hand over: the leader before may have handed over in order to leave.
pub(crate) const TENURE_MIN: Duration = Duration::from_secs(2);

/// Removes a member, dead or alive, and fences its id.
pub(crate) fn remove(
    replica: &Replica,
    node: NodeId,
    options: RemoveOptions,
    reason: RemovalReason,
) -> Boxed<'_, Result<Answer, RaftError>> {
    runtime::boxed(async move {
        let raft = leading(replica)?;
        let member = replica.store.view().system().members.get(&node).cloned();
        let mut check = DepartureCheck::new(replica, raft, node, Departure::Removal(reason, options));
        check.begin().await?;
        if node == replica.node() {
            return transfer_leadership(replica, raft, check).await;
        }

        let _one_at_a_time = replica.membership.lock().await;
        if !replica.is_leading() {
            return Err(RaftError::NotLeader);
        }
        let name =
            member.as_ref().map_or_else(|| format!("node id {node}"), |member| member.name.to_string());
        let stays = |error: RaftError| error.context(format!("{name} stays a member"));
        let outcome = take_checked_vote(replica, raft, check).await.map_err(stays)?;
        if outcome == VoteOutcome::HandedOver {
            return Ok(outcome.answer(replica));
        }
        fence(replica, node, reason).await.map_err(stays)?;

        // The node is no member any more, whatever happens now. `MemberChanges` repeats the last step.
        if let Err(error) = dismiss(replica, raft, node, member.map(|member| member.address)).await {
            tracing::debug!(%error, node, "a removed node stays in the Raft group for now");
        }
        Ok(Answer::Done)
    })
}

/// The second step, unless it is done: the node loses its membership, and stays in the Raft group until [`dismiss`]. The
/// caller holds [`Replica::membership`].
async fn fence(replica: &Replica, node: NodeId, reason: RemovalReason) -> Result<(), RaftError> {
    let Some(member) = replica.store.view().system().members.get(&node).cloned() else { return Ok(()) };
    let ops = vec![
        Op::Member(MemberChange::Remove { node, reason }),
        Op::Schema(SchemaChange::ForgetNode(member.name)),
    ];
    write_in_term(replica, ops).await.map(drop)
}

/// The last step, for a fenced node: notifies it, and removes it from the Raft group.
async fn dismiss(
    replica: &Replica,
    raft: &RaftHandle,
    node: NodeId,
    address: Option<String>,
) -> Result<(), RaftError> {
    let newest = replica.peers.address_of(node).or(address);
    if let Some(address) = newest.or_else(|| raft.address_of(node)) {
        notify_removed(replica, node, &address).await;
    }
    raft.drop_learner(node).await
}

/// Best effort: a node that is not notified learns of its removal when its next connection is refused.
async fn notify_removed(replica: &Replica, node: NodeId, address: &str) {
    let call = Call::Removed { node, at: replica.store.view().applied_index() };
    let notified = replica.peers.call_within(address, &call, replica.config.patience_ms(NOTIFY_MS)).await;
    if let Err(error) = notified {
        tracing::debug!(%error, "a removed node was not notified");
    }
}

/// While this node leads: completes membership changes that an earlier leader began, and gives votes.
pub(crate) struct MemberChanges {
    leads_since: Instant,
}

impl Default for MemberChanges {
    fn default() -> Self {
        Self { leads_since: runtime::now() }
    }
}

impl Reconcile for MemberChanges {
    const PAUSE_MS: u64 = 500;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(raft) = replica.raft().filter(|_| replica.leads_a_majority()) else { return Next::Soon };
        if replica.is_shutting_down() {
            return Next::OnChange;
        }
        // If the lock is held, a change is under way, and its caller completes it.
        let Ok(_one_at_a_time) = replica.membership.try_lock() else { return Next::Soon };
        let may_hand_over = runtime::now() - self.leads_since >= replica.config.patience(TENURE_MIN);
        match complete_now(replica, raft, may_hand_over).await {
            Ok(VoteOutcome::Settled) if is_at_best(replica, raft) => Next::OnChange,
            Ok(VoteOutcome::Settled | VoteOutcome::HandedOver) => Next::Soon,
            Err(error) => {
                tracing::debug!(%error, "a change of the members is not completed yet");
                Next::Soon
            }
        }
    }
}

async fn complete_now(
    replica: &Replica,
    raft: &RaftHandle,
    may_hand_over: bool,
) -> Result<VoteOutcome, RaftError> {
    let view = replica.store.view();
    let membership = raft.membership();
    let in_group = membership.voters.iter().chain(&membership.learners).copied();
    let fenced: Vec<NodeId> = in_group.filter(|node| view.system().removal(*node).is_some()).collect();
    drop(view);
    for node in fenced.into_iter().filter(|node| *node != replica.node()) {
        tracing::info!(node, "completes a removal that a leader before this one has begun");
        if take_vote(replica, raft, node).await? == VoteOutcome::HandedOver {
            return Ok(VoteOutcome::HandedOver);
        }
        dismiss(replica, raft, node, None).await?;
        tabularaft_engine::base::simulation::mark!("removal completed by the next leader");
    }
    adjust(replica, raft, may_hand_over).await
}
