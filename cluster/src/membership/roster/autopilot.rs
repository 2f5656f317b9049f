//! What the leader does without being asked: it marks dead members as down, replaces and removes them, spreads the
//! voters over zones, and hands over to a voter that suits better.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Instant;

use litemap::LiteMap;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::raft::RaftHandle;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::liveness::Liveness;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_engine::rpc::message::Answer;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;
use tabularaft_store::{Incarnation, Member, MemberChange, MemberStatus, Position, RemovalReason};

use super::succession::Succession;
use super::{details, leadership};
use crate::membership::changes;
use crate::membership::changes::leader_answer::answer_of;
use crate::membership::changes::remove::TENURE_MIN;
use crate::membership::downing::resolver::possible_winners;
use crate::node::shared::NodeShared;

const REPORT_MS: u64 = 500;

pub(crate) struct Autopilot {
    leads_since: Instant,
    node: Weak<NodeShared>,
    liveness: Liveness,
    /// Since when each node has answered without a gap.
    answers_since: LiteMap<NodeId, Instant>,
    /// Since when each node that copies its tables has not answered.
    joiners: LiteMap<NodeId, Instant>,
    succession: Succession,
    /// The end of the log at the previous round.
    previous_end: Option<Position>,
}

impl Autopilot {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self {
            node,
            leads_since: runtime::now(),
            liveness: Liveness::default(),
            answers_since: LiteMap::new(),
            joiners: LiteMap::new(),
            succession: Succession::default(),
            previous_end: None,
        }
    }

    /// The nodes that have not answered this leader for so long.
    fn silent(&mut self, raft: &RaftHandle, ms: u64) -> BTreeSet<NodeId> {
        self.liveness.observe(runtime::now(), raft.status().term, &raft.last_contacts(), runtime::ms(ms))
    }

    /// The voters that answer heartbeats, although an fsync has been pending for `replace_voter_after_ms`. A voter whose
    /// disk has failed leaves Raft, and so is silent.
    async fn voters_with_hung_disks(&mut self, replica: &Replica, raft: &RaftHandle) -> Vec<NodeId> {
        let previous_end = std::mem::replace(&mut self.previous_end, replica.last_position());
        let group = raft.membership();
        let mut lagging = replica.peers.members();
        lagging.retain(|it| {
            let answers = it.id != replica.node() && self.answers_since.contains_key(&it.id);
            answers && group.voters.contains(&it.id) && raft.acknowledged_by(it.id) < previous_end
        });

        let mut hung = Vec::new();
        for voter in lagging {
            let node = voter.id;
            let report = details::of_other(replica, voter, replica.config.patience_ms(REPORT_MS)).await;
            if report.details.fsync_pending_ms >= Some(replica.config.membership.replace_voter_after_ms) {
                hung.push(node);
            }
        }
        hung
    }

    /// Removes the nodes that died while they joined. Neither Raft nor the failure detector watches them.
    async fn clean_joiners(&mut self, replica: &Replica) {
        let (system, before) = (Arc::clone(replica.store.view().system()), std::mem::take(&mut self.joiners));
        for (&node, Member { name, address, .. }) in
            system.members.iter().filter(|(_, member)| member.start == 0)
        {
            let as_disposable = system.is_disposable(node).then(|| replica.config.down_after_ms());
            let limits_ms = as_disposable.into_iter().chain(replica.config.membership.autoclean_ms);
            let Some(after) = limits_ms.min().map(runtime::ms) else { continue };

            let mut since = before.get(&node).copied().unwrap_or_else(runtime::now);
            if runtime::now() - since >= after {
                if !matches!(changes::presence::answer_reach(replica, name, address).await, Answer::Done) {
                    autoclean(replica, node).await;
                }
                since = runtime::now();
            }
            self.joiners.insert(node, since);
        }
    }

    /// Hands over to any voter if this node drains or leaves, and else to one that suits better.
    async fn give_way(&mut self, replica: &Replica, stable: &BTreeSet<NodeId>) {
        let Some(is_eligible) = replica.own_member(&replica.store.view()).map(leadership::is_eligible) else {
            return;
        };
        if is_eligible {
            let answering = self.answers_since.keys().copied().lean_collect();
            self.succession.consider(replica, &answering, stable).await;
        } else {
            leadership::hand_over(replica, |_, _| true).await;
        }
    }

    fn stable(&mut self, raft: &RaftHandle, config: &NodeConfig) -> BTreeSet<NodeId> {
        let now = runtime::now();
        let is_recent = |at: Instant| now.saturating_duration_since(at) < runtime::ms(config.election_ms);
        let answering = raft.last_contacts().into_iter().filter(|(_, at)| at.is_some_and(is_recent));
        self.answers_since =
            answering.map(|(node, _)| (node, *self.answers_since.get(&node).unwrap_or(&now))).lean_collect();
        let needed = runtime::ms(config.membership.stabilization_ms);
        self.answers_since
            .iter()
            .filter(|(_, since)| now - **since >= needed)
            .map(|(node, _)| *node)
            .lean_collect()
    }
}

impl Reconcile for Autopilot {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some((node, raft)) = self.node.upgrade().zip(replica.raft()) else { return Next::OnChange };
        let is_alone = replica.store.view().system().members.len() <= 1;
        if is_alone || replica.is_shutting_down() || !replica.leads_a_majority() {
            self.liveness.not_leading();
            return if is_alone { Next::OnChange } else { Next::Soon };
        }
        let config = &replica.config;
        // The downing strategy decides first: a leader on the losing side must not give up the winners.
        let unreachable = &node.membership.reachability.unreachable() - &possible_winners(&node, replica);
        drop(node);
        let stable = self.stable(raft, config);
        let mut absent = self.silent(raft, config.membership.replace_voter_after_ms);
        absent.extend(self.voters_with_hung_disks(replica, raft).await);
        mark_down(replica, &self.silent(raft, config.down_after_ms()) & &unreachable).await;
        if let Err(error) = changes::exchange_voters(replica, raft, &absent, &stable).await {
            tracing::debug!(%error, "a voter is not replaced yet");
        }
        if let Some(ms) = config.membership.autoclean_ms {
            for dead in &self.silent(raft, ms) & &unreachable {
                autoclean(replica, dead).await;
            }
        }
        self.clean_joiners(replica).await;
        if runtime::now() - self.leads_since >= TENURE_MIN {
            self.give_way(replica, &stable).await;
        }
        Next::Soon
    }
}

async fn mark_down(replica: &Replica, dead: BTreeSet<NodeId>) {
    let system = Arc::clone(replica.store.view().system());
    for node in dead {
        let status = MemberStatus::Down;
        let Some(member) = system.members.get(&node).filter(|member| member.status != status) else {
            continue;
        };
        let of = Incarnation { node, start: member.start };
        if replica
            .write_as_leader(Request::one(Op::Member(MemberChange::Status { of, status })))
            .await
            .is_ok()
        {
            if system.is_disposable(node) {
                tracing::info!(member = %member.name, "an unreachable disposable member is marked as down");
            } else {
                tracing::warn!(member = %member.name, "an unreachable member is marked as down");
            }
            simulation::mark!("member that the leader marked as down");
        }
    }
}

/// The removal is an operator's without `--force`: it is refused unless a majority of the remaining voters answers.
pub(crate) async fn autoclean(replica: &Replica, node: NodeId) {
    let system = Arc::clone(replica.store.view().system());
    let Some(member) = system.members.get(&node) else { return };
    let removed = changes::remove(replica, node, RemoveOptions::default(), RemovalReason::Autoclean).await;
    match answer_of(replica, removed) {
        Answer::Done if system.is_disposable(node) => {
            tracing::info!(member = %member.name, "a disposable member is down, and was removed");
            simulation::mark!("disposable member that the leader removed");
        }
        Answer::Done => {
            tracing::warn!(member = %member.name, "autoclean has removed a dead member");
            simulation::mark!("member that autoclean removed");
        }
        answer => tracing::debug!(member = %member.name, ?answer, "autoclean leaves a dead member"),
    }
}
