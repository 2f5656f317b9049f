//! Hands a leader's appends, heartbeats and snapshots to openraft, around three of its faults; see decision 0001.

use std::pin::pin;
use std::time::{Duration, Instant};

use openraft::Raft;
use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use parking_lot::Mutex;
use tabularaft_store::log::RaftLog;
use tokio::sync::RwLock;

use super::log_store::saved_vote;
use super::state_machine::{SnapshotOf, StateMachine};
use super::types::{TypeConfig, Vote};
use crate::base::runtime;
use crate::base::simulation::{self, Mutation};

type Request = AppendEntriesRequest<TypeConfig>;
type Response = AppendEntriesResponse<TypeConfig>;

/// How long openraft may take to answer a heartbeat itself.
const HEARTBEAT_WAIT: Duration = Duration::from_millis(10);

pub(super) struct Intake {
    raft: Raft<TypeConfig, StateMachine>,
    log: RaftLog,
    /// Appends share it, and a snapshot has it alone.
    turn: RwLock<()>,
    /// Since when openraft has answered no append, although there were heartbeats.
    silent_since: Mutex<Option<Instant>>,
    /// After so long a silence the leader should no longer count on this node.
    hung_after: Duration,
}

impl Intake {
    pub(super) fn new(raft: Raft<TypeConfig, StateMachine>, log: RaftLog, hung_after: Duration) -> Self {
        Self { raft, log, turn: RwLock::new(()), silent_since: Mutex::default(), hung_after }
    }

    /// `None` if Raft has stopped or installs a snapshot. The leader then sends the entries again.
    pub(super) async fn append(&self, request: Request) -> Option<Response> {
        let _turn = self.turn.try_read().ok()?;
        let response = self.raft.append_entries(request).await.ok()?;
        *self.silent_since.lock() = None;
        Some(response)
    }

    /// openraft answers a heartbeat only when all earlier entries are synced, so slow disks would depose the leader.
    /// But the answer acknowledges no entry: it says only that this node has not voted in a later term.
    pub(super) async fn heartbeat(&self, request: Request) -> Option<Response> {
        let vote = request.vote;
        if self.turn.try_read().is_err() {
            return self.follows(&vote).then_some(Response::Success);
        }
        let mut answer = pin!(self.append(request));
        match runtime::within(HEARTBEAT_WAIT, &mut answer).await {
            Some(answer) => answer,
            // openraft has the heartbeat in its queue, and still takes the commit index from it.
            None if self.follows(&vote) => Some(Response::Success),
            None => answer.await,
        }
    }

    /// Whether a heartbeat of this leader may be answered in openraft's place.
    fn follows(&self, leader: &Vote) -> bool {
        let now = runtime::now();
        let silent_since = *self.silent_since.lock().get_or_insert(now);
        if now >= silent_since + self.hung_after || simulation::has(Mutation::SlowDisksGivenUp) {
            return false;
        }
        // The log shows a vote before any other node learns of it.
        saved_vote(&self.log)
            .is_ok_and(|own| own.is_none_or(|own| own.leader_id.term <= leader.leader_id.term))
    }

    /// Installs a snapshot, and returns this node's vote.
    ///
    /// While earlier appends wait for the disk, openraft would apply its own uncommitted entries ahead of the
    /// snapshot, or acknowledge a snapshot that it does not need before those appends are synced.
    pub(super) async fn snapshot(
        &self,
        vote: Vote,
        snapshot: SnapshotOf,
    ) -> Result<Vote, RaftError<TypeConfig>> {
        let _turn = self.turn.write().await;
        // This is answered after all that openraft has taken before, also from callers that are gone.
        let barrier = Request { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        self.raft.append_entries(barrier).await?;
        Ok(self.raft.install_full_snapshot(vote, snapshot).await?.vote)
    }
}
