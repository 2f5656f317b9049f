//! Answers a leader's heartbeats while openraft's core is busy.
//!
//! The core takes no message while it waits for a vote or a truncation to be synced, or for room in the queue of a
//! paused state machine. Slow disks would then depose the leader. But the answer to a heartbeat acknowledges no entry:
//! it says only that this node has not voted in a later term.

use std::pin::pin;
use std::time::{Duration, Instant};

use openraft::raft::AppendResult;
use parking_lot::Mutex;
use tabularaft_store::log::RaftLog;

use super::log_store::saved_vote;
use super::types::{LogId, TypeConfig, Vote};
use crate::base::runtime;
use crate::base::simulation::{self, Mutation};

/// How long openraft may take to answer a heartbeat itself.
const HEARTBEAT_WAIT: Duration = Duration::from_millis(10);

pub(super) struct BusyCore {
    log: RaftLog,
    /// Since when openraft has answered no heartbeat in time.
    silent_since: Mutex<Option<Instant>>,
    /// After so long a silence the leader should no longer count on this node.
    hung_after: Duration,
}

impl BusyCore {
    pub(super) fn new(log: RaftLog, hung_after: Duration) -> Self {
        Self { log, silent_since: Mutex::default(), hung_after }
    }

    /// openraft's `answer` to a heartbeat of this leader, or an answer in its place. `None` if Raft has stopped.
    pub(super) async fn answer_heartbeat(
        &self,
        leader: Vote,
        previous: Option<LogId>,
        answer: impl Future<Output = Option<AppendResult<TypeConfig>>>,
    ) -> Option<AppendResult<TypeConfig>> {
        let mut answer = pin!(answer);
        let answer = match runtime::within(HEARTBEAT_WAIT, &mut answer).await {
            Some(answer) => answer,
            // openraft has the heartbeat in its queue, and still takes the commit index from it.
            None if self.follows(&leader) => return Some(Ok(previous)),
            None => answer.await,
        };

        *self.silent_since.lock() = None;
        answer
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
}
