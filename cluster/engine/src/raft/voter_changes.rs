//! Changes of the voters and the learners of the Raft group.

use std::collections::{BTreeMap, BTreeSet};

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError as OpenraftError};
use tabularaft_schema::NodeId;

use super::handle::{RaftError, RaftHandle, failed};
use super::types::{Metrics, Peer, TypeConfig};
use crate::base::runtime::{self, Boxed};
use crate::config::node::NodeConfig;
use crate::voters::Voters;

/// How long a majority may take to agree to a membership change.
const CHANGE_MS: u64 = 10_000;
/// How long a node may take to acknowledge the newest entry. A slower one gets no vote and no leadership for now.
const NEWEST_ENTRY_MS: u64 = 1_000;
/// How long metrics may be behind.
const METRICS_MS: u64 = 1_000;

impl RaftHandle {
    /// Initializes a cluster of one node; done exactly once per cluster.
    pub fn bootstrap(&self, node: NodeId, peer: Peer) -> Boxed<'_, Result<(), RaftError>> {
        runtime::boxed(async move {
            self.log.around(self.raft.initialize(BTreeMap::from([(node, peer)]))).await.map_err(failed)
        })
    }

    /// Adds the node as a learner: it receives the log and has no vote.
    pub fn add_learner(&self, node: NodeId, peer: Peer) -> Boxed<'_, Result<(), RaftError>> {
        runtime::boxed(async move {
            if self.membership().has(node) {
                return Ok(());
            }
            self.change(ChangeMembers::AddNodes(BTreeMap::from([(node, peer)]))).await
        })
    }

    /// Waits until a node has acknowledged the newest entry that this leader has now.
    pub fn wait_for_log_on(&self, node: NodeId, within_ms: u64) -> Boxed<'_, Result<(), RaftError>> {
        runtime::boxed(async move {
            // The metrics may lag behind the reply that confirmed the new node.
            let is_in =
                move |metrics: &Metrics| metrics.membership_config.membership().get_node(&node).is_some();
            let _ = self
                .log
                .around(
                    self.raft.wait(Some(runtime::ms(METRICS_MS))).metrics(is_in, "the node that was added"),
                )
                .await;
            let newest = self.metrics.borrow_watched().last_log_index;
            self.pacing.hurry(node, newest.unwrap_or(0));
            let acknowledged = move |metrics: &Metrics| {
                let replicated = metrics.replication.as_ref();
                replicated.and_then(|replicated| replicated.get(&node).copied().flatten()).map(|at| at.index)
            };
            let is_over = move |metrics: &Metrics| {
                !metrics.state.is_leader() || !is_in(metrics) || acknowledged(metrics) >= newest
            };
            let waited = self
                .log
                .around(self.raft.wait(Some(runtime::ms(within_ms))).metrics(is_over, "the newest entry"))
                .await;
            match waited {
                Ok(metrics) if !metrics.state.is_leader() => Err(RaftError::NotLeader),
                Ok(metrics) if acknowledged(&metrics) >= newest => Ok(()),
                Ok(_) => Err(RaftError::Failed("it was taken out of the Raft group meanwhile".to_owned())),
                Err(_) => Err(RaftError::Failed(format!(
                    "it has not acknowledged the newest log entry within {within_ms} ms"
                ))),
            }
        })
    }

    pub fn has_newest_log<'a>(&'a self, node: NodeId, config: &'a NodeConfig) -> Boxed<'a, bool> {
        runtime::boxed(async move {
            self.wait_for_log_on(node, config.patience_ms(NEWEST_ENTRY_MS)).await.is_ok()
        })
    }

    /// The voters of the newest membership, committed or not.
    pub fn voters(&self) -> Voters {
        Voters::of_membership(self.metrics.borrow_watched().membership_config.membership())
    }

    /// Makes these the voters, with at most one joint-consensus change. Removed voters remain as learners. This
    /// also completes or reverts a change that stopped in the joint configuration, which needs a majority of the
    /// old voters and one of the new ones.
    pub fn set_voters(&self, voters: BTreeSet<NodeId>) -> Boxed<'_, Result<(), RaftError>> {
        runtime::boxed(async move {
            let membership = self.membership();
            if membership.voters == voters && !membership.is_changing {
                return Ok(());
            }
            self.change(ChangeMembers::ReplaceAllVoters(voters)).await
        })
    }

    /// Removes a learner, which then receives no more entries.
    pub fn drop_learner(&self, node: NodeId) -> Boxed<'_, Result<(), RaftError>> {
        runtime::boxed(async move {
            if !self.membership().learners.contains(&node) {
                return Ok(());
            }
            self.change(ChangeMembers::RemoveNodes(BTreeSet::from([node]))).await
        })
    }

    /// openraft may never answer a leader that has been deposed.
    async fn change(&self, change: ChangeMembers<u64, Peer>) -> Result<(), RaftError> {
        let changed = self.log.around(self.raft.change_membership(change, true));
        match runtime::within(runtime::ms(CHANGE_MS), changed).await {
            Some(changed) => changed.map(|_| ()).map_err(write_failed),
            None => {
                Err(RaftError::Unknown("a majority did not agree to the change of voters in time".to_owned()))
            }
        }
    }
}

/// Replaces openraft's messages for a rejected change, which contain log ids in a form for its own developers.
fn write_failed(error: OpenraftError<TypeConfig, ClientWriteError<TypeConfig>>) -> RaftError {
    use openraft::errors::ChangeMembershipError as Refused;
    let refused = match error {
        // The next leader may still commit a discarded entry, so only that leader can tell the outcome.
        OpenraftError::APIError(
            ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
        ) => return RaftError::NotLeader,
        OpenraftError::APIError(ClientWriteError::ChangeMembershipError(refused)) => refused,
        OpenraftError::APIError(_) => {
            return RaftError::Failed(
                "the entry was not written, because this node lost the leadership".to_owned(),
            );
        }
        OpenraftError::Fatal(_) => {
            return RaftError::Unknown("the Raft of this leader has stopped".to_owned());
        }
    };
    match refused {
        Refused::InProgress(_) => RaftError::InProgress,
        Refused::EmptyMembership(_) => {
            RaftError::Failed("the last voter cannot be demoted or removed".to_owned())
        }
        Refused::LearnerNotFound(missing) => {
            RaftError::Failed(format!("node id {} is not in the Raft group", missing.node_id))
        }
        _ => RaftError::Failed("the leader is not ready yet; try again".to_owned()),
    }
}
