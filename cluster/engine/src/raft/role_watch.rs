//! Waits for a change of this node's vote or of its place in the Raft group.
//!
//! openraft's metrics of a follower have the time of the leader's last message, so they change with every append. A
//! follower keeps its leader for the whole term, and so waits only for a vote of a later term.

use openraft::Raft;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;

use super::state_machine::StateMachine;
use super::types::{TypeConfig, Vote};

type Role = RaftServerMetrics<TypeConfig>;

pub(super) struct RoleWatch {
    raft: Raft<TypeConfig, StateMachine>,
    role: WatchReceiverOf<TypeConfig, Role>,
    /// The term of the leader that this node followed at the last look.
    followed: Option<u64>,
}

/// openraft has stopped.
pub(super) struct Stopped;

impl RoleWatch {
    pub(super) fn new(raft: &Raft<TypeConfig, StateMachine>) -> Self {
        Self { raft: raft.clone(), role: raft.server_metrics(), followed: None }
    }

    /// Reads the present role. [`RoleWatch::changed`] waits for a change after this.
    pub(super) fn look<T>(&mut self, read: impl FnOnce(&Role) -> T) -> T {
        let role = self.role.borrow_and_update();
        let follows = role.current_leader.is_some_and(|leader| leader != role.id);
        self.followed = follows.then_some(role.vote.leader_id.term);

        read(&role)
    }

    /// # Cancel safety
    ///
    /// A change that was not looked at yet is found again.
    pub(super) async fn changed(&mut self) -> Result<(), Stopped> {
        if let Some(term) = self.followed {
            vote_after(&self.raft, term).await?;
        }

        // The metrics may show that vote only later.
        self.role.changed().await.map_err(|_| Stopped)
    }
}

/// The vote of this node, once it is of a later term.
pub(super) async fn vote_after(raft: &Raft<TypeConfig, StateMachine>, term: u64) -> Result<Vote, Stopped> {
    let mut votes = raft.watch_vote_progress();
    let vote = votes.wait_until(|vote| vote.is_some_and(|vote| vote.leader_id.term > term)).await;

    vote.ok().flatten().ok_or(Stopped)
}
