//! The interface of Raft for the rest of the crate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use litemap::LiteMap;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::impls::ProgressResponder;
use openraft::raft::{ClientWriteResult, TransferLeaderRequest};
use openraft::{Instant, Raft};
use parking_lot::Mutex;
use tabularaft_schema::NodeId;
use tabularaft_store::{LogIndex, Position};

use super::busy_core::BusyCore;
use super::commit_lag::CommitLag;
use super::disk_times::DiskTimes;
use super::divergence::DivergenceCheck;
use super::hearing::{HeardLeaders, Hearing, MajorityWatch};
use super::log_filter::LogFilter;
use super::network::Network;
use super::pacing::Pacing;
use super::read_confirmation::ReadConfirmations;
use super::restored_log::RestoredLogCheck;
use super::stall::StallWatch;
use super::state_machine::StateMachine;
use super::types::{Applied, Metrics, MetricsReceiver, Payload, TypeConfig, Vote};
use crate::base::runtime::Boxed;
use crate::base::simulation::{self, Mutation};
use crate::base::{logging, runtime};
use crate::error::ReadError;
use crate::findings::Findings;
use crate::rollback::{Proof, Rollback};

/// How long a purge waits for a follower that still receives the entries.
/// An ended stream may be followed by one that openraft had planned before the purge, so the purge tries again.
const PURGE_WAITS_MS: [u64; 3] = [1_000, 150, 150];

/// Why Raft did not carry out a request.
#[derive(Debug, thiserror::Error)]
pub enum RaftError {
    #[error("this node is not the leader")]
    NotLeader,
    /// Raft changes its members one change at a time.
    #[error("an earlier change of the voters is not committed yet")]
    InProgress,
    #[error("{0}")]
    Failed(String),
    /// The change was proposed, and may still be committed.
    #[error("{0}")]
    Unknown(String),
}

impl RaftError {
    /// Puts what a failure has prevented before its text. `NotLeader` is no failure: the next leader is asked.
    /// After `Unknown`, nothing is certain to be prevented.
    pub fn context(self, prevented: String) -> Self {
        match self {
            Self::NotLeader | Self::Unknown(_) => self,
            why => Self::Failed(format!("{prevented}: {why}")),
        }
    }
}

/// A shared handle on this node's Raft.
#[derive(Clone)]
pub struct RaftHandle {
    pub(super) raft: Raft<TypeConfig, StateMachine>,
    /// Goes around each call of `raft`, which logs in its caller's task too.
    pub(super) log: LogFilter,
    pub(super) metrics: MetricsReceiver,
    /// openraft's own switch holds back only the elections after a timeout.
    pub(super) may_campaign: Arc<AtomicBool>,
    pub(super) findings: Arc<Findings>,
    pub(super) heard: HeardLeaders,
    /// When and why the last snapshot was given up for lack of room.
    pub(super) refused_snapshot: Arc<Mutex<Option<(std::time::Instant, String)>>>,
    pub(super) divergence: Arc<DivergenceCheck>,
    pub(super) restored_log: Arc<RestoredLogCheck>,
    pub(super) majority: MajorityWatch,
    pub(super) busy_core: Arc<BusyCore>,
    pub(super) network: Arc<Network>,
    pub(super) confirmations: Arc<ReadConfirmations>,
    pub stalls: Arc<StallWatch>,
    pub(super) lag: Arc<Mutex<CommitLag>>,
    pub times: Arc<DiskTimes>,
    pub pacing: Arc<Pacing>,
    /// Held from the check until the apply, both by a change of voters and by the deletion of a copy. So no learner
    /// loses a table while it gets a vote.
    pub placement: Arc<tokio::sync::Mutex<()>>,
}

/// A proposed entry whose outcome is pending.
pub(crate) struct Proposal {
    outcome: tokio::sync::oneshot::Receiver<ClientWriteResult<TypeConfig>>,
}

/// The outcome of a proposed entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProposalOutcome {
    /// It is applied on this node.
    Applied(LogIndex),
    /// Leadership was lost: it may be committed by another leader, or not, or be dropped by its term fence.
    Lost,
}

/// Numbers for status.
#[derive(Debug, Clone)]
pub struct RaftStatus {
    pub term: u64,
    pub committed: u64,
    pub fatal: Option<String>,
}

/// The voters and learners.
#[derive(Debug, Clone, Default)]
pub struct MembershipView {
    pub voters: BTreeSet<NodeId>,
    pub learners: BTreeSet<NodeId>,
    /// Whether this is a joint configuration; `voters` then has the old and the new voters.
    pub is_changing: bool,
}

impl MembershipView {
    /// Whether the log is replicated to the node.
    pub fn has(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }
}

impl Proposal {
    /// # Cancel safety
    ///
    /// Dropping the future loses nothing; it may be called again.
    pub(crate) async fn outcome(&mut self) -> ProposalOutcome {
        match (&mut self.outcome).await {
            Ok(Ok(response)) if response.data == Applied::Accepted => {
                ProposalOutcome::Applied(LogIndex(response.log_id.index))
            }
            _ => ProposalOutcome::Lost,
        }
    }
}

impl RaftHandle {
    /// This node's id.
    pub(crate) fn node(&self) -> NodeId {
        *self.raft.node_id()
    }

    /// Proposes one entry. Exactly one task may call this, so that entries keep the order of their decisions.
    pub(crate) async fn propose(&self, batch: Bytes) -> Result<Proposal, RaftError> {
        let (responder, outcome) = ProgressResponder::complete_only();
        self.log.around(self.raft.client_write_ff(Payload(batch), Some(responder))).await.map_err(failed)?;
        Ok(Proposal { outcome })
    }

    /// Confirms with a majority that this node still leads, and returns the read index: what a linearizable read
    /// must have applied. It is at least an entry of the leader's own term.
    pub(crate) fn read_index(&self) -> Boxed<'_, Result<Position, ReadError>> {
        runtime::boxed(async move {
            self.log.around(self.confirmations.read_index()).await.ok_or(ReadError::NoLeader)
        })
    }

    /// The address in the Raft membership, for a node that is no longer a member of the cluster.
    pub fn address_of(&self, node: NodeId) -> Option<String> {
        let metrics = self.metrics.borrow_watched();
        metrics.membership_config.membership().get_node(&node).map(|peer| peer.address.clone())
    }

    /// The node among these, except this leader, with the most up-to-date log.
    pub fn most_up_to_date(&self, nodes: &BTreeSet<NodeId>) -> Option<NodeId> {
        let metrics = self.metrics.borrow_watched();
        let replicated = metrics.replication.as_ref()?;
        let others = nodes.iter().copied().filter(|id| *id != metrics.id);
        others.max_by_key(|id| replicated.get(id).and_then(|at| at.map(|at| at.index)))
    }

    /// The last log position that the node has acknowledged to this leader.
    pub fn acknowledged_by(&self, node: NodeId) -> Option<Position> {
        super::hearing::acknowledged_by(&self.metrics.borrow_watched(), node)
    }

    /// Compares the log with what this node has acknowledged to the leader, before it takes the leader's message.
    pub(super) fn check_log(&self, term: u64, acknowledged: Option<Position>) {
        if self.restored_log.has_forgotten(term, acknowledged) {
            self.findings.note_rollback(Rollback { proof: Proof::AcknowledgedEntry, term, witness: None });
        }
    }

    /// Whether a peer has proved that this node has gone back in time. The node then takes no part in Raft.
    pub(crate) fn is_rolled_back(&self) -> bool {
        self.findings.is_rolled_back()
    }

    pub fn hand_over_to(&self, node: NodeId) -> Boxed<'_, Result<(), RaftError>> {
        runtime::boxed(async move {
            self.times.note_hand_over(self.vote().leader_id.term);
            self.log.around(self.raft.trigger().transfer_leader(node)).await.map_err(failed)
        })
    }

    /// Starts an election now, because the leader's process is known to be gone.
    ///
    /// Voters otherwise refuse until the leader's lease expires. The lease protects a running leader from being
    /// deposed, so a dead leader is treated as if it had transferred leadership to this node. Reads never depend
    /// on the lease: they ask a majority.
    pub(crate) async fn elect_in_place_of_dead_leader(&self) -> Result<(), RaftError> {
        let request = TransferLeaderRequest::new(self.vote(), self.node(), None);
        self.log.around(self.raft.handle_transfer_leader(request)).await.map_err(failed)?.map_err(failed)
    }

    /// Starts an election at once if this node is the only voter.
    pub(crate) async fn lead_if_alone(&self) -> Result<(), RaftError> {
        let node = self.node();
        if self.membership().voters.iter().eq([&node]) {
            self.log.around(self.raft.trigger().elect(true)).await.map_err(failed)?;
        }
        Ok(())
    }

    /// Sets whether this node starts an election when it hears from no leader, or finds the leader's process gone.
    pub fn campaigns(&self, campaigns: bool) {
        self.may_campaign.store(campaigns, Ordering::Release);
        self.raft.runtime_config().elect(campaigns);
    }

    pub fn may_campaign(&self) -> bool {
        self.may_campaign.load(Ordering::Acquire)
    }

    /// Purges the log up to `index`, which a checkpoint on disk covers.
    pub(crate) async fn purge_behind(&self, index: u64) -> Result<(), RaftError> {
        // openraft purges only what a snapshot covers; ours is a held view, so taking one costs nothing.
        self.log.around(self.raft.trigger().snapshot()).await.map_err(failed)?;
        let covers = |metrics: &Metrics| metrics.snapshot.is_some_and(|snapshot| snapshot.index >= index);
        self.log
            .around(self.raft.wait(Some(runtime::ms(5_000))).metrics(covers, "a snapshot"))
            .await
            .map_err(failed)?;
        self.log.around(self.raft.trigger().purge_log(index)).await.map_err(failed)?;
        // openraft postpones the purge for as long as any stream needs the entries. Such a follower gets a snapshot.
        let is_purged = |metrics: &Metrics| metrics.purged.is_some_and(|purged| purged.index >= index);
        for wait_ms in PURGE_WAITS_MS {
            let purged = self
                .log
                .around(self.raft.wait(Some(runtime::ms(wait_ms))).metrics(is_purged, "the purge"))
                .await;
            if purged.is_ok() || simulation::has(Mutation::LogPinned) {
                break;
            }
            self.network
                .streams
                .end(|follower| self.acknowledged_by(follower).is_none_or(|at| at.index < index));
        }
        Ok(())
    }

    /// Whether this follower lacks entries that were committed `write_timeout_ms` ago, or during a longer absence.
    pub fn is_behind(&self, applied: Option<Position>) -> bool {
        self.lag.lock().is_behind(runtime::now(), applied)
    }

    /// Whether a leader has lately said what is committed. Otherwise this node cannot tell whether it is behind.
    pub fn has_heard_commit(&self) -> bool {
        self.lag.lock().has_heard(runtime::now())
    }

    pub fn membership(&self) -> MembershipView {
        let metrics = self.metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        MembershipView {
            voters: membership.voter_ids().collect(),
            learners: membership.non_write_voter_ids().collect(),
            is_changing: membership.get_joint_config().len() > 1,
        }
    }

    /// Whether the log is replicated to no other node.
    pub fn is_alone(&self) -> bool {
        self.metrics.borrow_watched().membership_config.membership().nodes().count() == 1
    }

    /// The voters of the newest membership, with the addresses they were admitted with: two sets in a joint
    /// configuration.
    pub fn voter_sets(&self) -> Vec<BTreeMap<NodeId, String>> {
        let metrics = self.metrics.borrow_watched();
        super::offline_apply::voter_sets(metrics.membership_config.membership())
    }

    /// Whether a majority has answered this leader within `ms`; a leader without a majority commits nothing.
    pub(crate) fn has_majority(&self, ms: u64) -> bool {
        super::hearing::majority_answered(&self.metrics.borrow_watched(), runtime::ms(ms))
    }

    /// This node's contact with a leader or, if it leads, with a majority, within `within_ms`.
    pub fn hearing(&self, within_ms: u64) -> Hearing {
        if !self.leads() {
            return self.heard.hearing(within_ms);
        }
        match self.has_majority(within_ms) && self.majority.commits() {
            true => Hearing::LeadsMajority,
            false => Hearing::LeadsMinority,
        }
    }

    /// Whether this node has led a majority within `within_ms`, or has heard from a leader that did.
    pub fn has_had_leader(&self, within_ms: u64) -> bool {
        self.hearing(within_ms).leader(self.node()).is_some() || self.majority.has_led(runtime::ms(within_ms))
    }

    /// Whether this node's log is known to match the quorum's: it is a voter, or its last entry has the term of a
    /// leader with a majority that it heard from within `within_ms`. That term must be at least `known_term`,
    /// which another node reports: the last leader may have been heard just before all voters lost power.
    pub(crate) fn matches_quorum(&self, known_term: u64, within_ms: u64) -> bool {
        let has_own_id = |set: &BTreeSet<NodeId>| set.contains(&self.node());
        let membership = Arc::clone(&self.metrics.borrow_watched().membership_config);
        let votes = membership.membership().get_joint_config().iter().any(has_own_id);
        if votes || simulation::has(Mutation::DivergenceUnchecked) {
            return true;
        }
        let led = self.heard.majority_term(within_ms).filter(|term| *term >= known_term);
        led.is_some_and(|term| self.divergence.ends_in(term))
    }

    /// When this leader last heard from each other node; `None`: not since it became the leader.
    pub fn last_contacts(&self) -> LiteMap<NodeId, Option<std::time::Instant>> {
        let now = runtime::now();
        let metrics = self.metrics.borrow_watched();
        let others = metrics.heartbeat.iter().flatten().filter(|(node, _)| **node != metrics.id);
        others.map(|(node, at)| (*node, at.as_ref().and_then(|at| now.checked_sub(at.elapsed())))).collect()
    }

    /// The followers that have lastingly failed to acknowledge this leader's log, each with the last error.
    pub fn follower_errors(&self) -> Vec<(NodeId, String)> {
        if self.leads() { self.network.deliveries.lasting_errors() } else { Vec::new() }
    }

    /// Whether this node is the leader of its term, even if it is not ready to decide writes yet.
    pub fn leads(&self) -> bool {
        self.metrics.borrow_watched().state.is_leader()
    }

    pub(super) fn vote(&self) -> Vote {
        self.metrics.borrow_watched().vote
    }

    /// The newest term in which this node has voted, and for whom.
    pub(crate) fn voted(&self) -> (u64, NodeId) {
        let vote = self.vote();
        (vote.leader_id.term, vote.leader_id.voted_for)
    }

    pub fn status(&self) -> RaftStatus {
        let metrics = self.metrics.borrow_watched();
        RaftStatus {
            term: metrics.current_term,
            committed: metrics.local_committed.map_or(0, |id| id.index),
            fatal: metrics.running_state.as_ref().err().map(ToString::to_string),
        }
    }

    pub(crate) async fn stop(&self) {
        self.pacing.close();
        if let Err(error) = self.log.around(self.raft.shutdown()).await {
            logging::warn!(%error, "raft did not stop cleanly");
        }
        // openraft would wait for the answers to the last appends.
        self.network.streams.end(|_| true);
    }
}

pub(super) fn failed(error: impl std::fmt::Display) -> RaftError {
    RaftError::Failed(error.to_string())
}
