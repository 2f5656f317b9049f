//! Linearizable reads: one round to the leader serves every read that waits for it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_store::LogIndex;
use tokio::sync::{mpsc, oneshot, watch};

use crate::base::runtime::{self, Boxed};
use crate::base::send_window::{NextSend, SendLimits, SendWindow, WindowPlace};
use crate::error::ReadError;
use crate::raft::RaftHandle;
use crate::rpc::leader::LeaderClient;
use crate::rpc::message::{Answer, Call, GROUP};

const WAITING_MAX: usize = 16_384;
const ROUNDS_IN_FLIGHT: SendLimits = SendLimits { messages_min: 1, messages_max: 56, bytes_max: usize::MAX };
/// The pause before the next attempt when there is no leader, or the node that was asked does not lead.
const RETRY_AFTER: Duration = Duration::from_millis(10);

type Question = oneshot::Sender<Result<LogIndex, ReadError>>;

/// Asks for the index up to which a read that starts now must have applied.
#[derive(Clone)]
pub struct ReadIndex {
    questions: mpsc::Sender<Question>,
    applied: watch::Receiver<u64>,
}

impl ReadIndex {
    /// The handle, and the task that its owner runs.
    pub(crate) fn new(
        raft: RaftHandle,
        leader: LeaderClient,
        applied: watch::Receiver<u64>,
        election_ms: u64,
    ) -> (Self, impl Future<Output = ()> + Send) {
        let (questions, waiting) = mpsc::channel(WAITING_MAX);
        (Self { questions, applied }, Arc::new(ReadRounds { raft, leader, election_ms }).run(waiting))
    }

    /// The index; every write acknowledged before the call is at or below it.
    pub async fn index(&self, deadline: Instant) -> Result<LogIndex, ReadError> {
        let ask = || async {
            let (reply, answer) = oneshot::channel();
            self.questions.send(reply).await.map_err(|_| ReadError::Stopped)?;
            answer.await.unwrap_or(Err(ReadError::Stopped))
        };
        // The leader may just have changed.
        let may_pass = |error: &ReadError| *error == ReadError::NoLeader;
        let asked = runtime::retry_until(deadline, RETRY_AFTER, may_pass, ask);
        runtime::until(deadline, asked).await.unwrap_or(Err(ReadError::NoLeader))
    }

    /// Waits until this node has applied everything acknowledged before the call.
    pub fn wait(&self, deadline: Instant) -> Boxed<'_, Result<LogIndex, ReadError>> {
        Box::pin(async move {
            let index = self.index(deadline).await?;
            self.wait_for(index, deadline).await?;
            Ok(index)
        })
    }

    /// Waits until this node has applied `index`.
    pub fn wait_for(&self, index: LogIndex, deadline: Instant) -> Boxed<'_, Result<(), ReadError>> {
        Box::pin(async move {
            let mut applied = self.applied.clone();
            match runtime::until(deadline, applied.wait_for(|applied| *applied >= index.0)).await {
                Some(Ok(_)) => Ok(()),
                Some(Err(_)) => Err(ReadError::Stopped),
                None => Err(ReadError::Behind { wanted: index, applied: LogIndex(*self.applied.borrow()) }),
            }
        })
    }
}

struct ReadRounds {
    raft: RaftHandle,
    leader: LeaderClient,
    election_ms: u64,
}

impl ReadRounds {
    async fn run(self: Arc<Self>, mut waiting: mpsc::Receiver<Question>) {
        let mut window = SendWindow::new(ROUNDS_IN_FLIGHT);
        let mut rounds = Vec::new();
        loop {
            let next_send = window.next_send();
            let mut questions = Vec::new();
            tokio::select! {
                // All arms are cancel-safe: futures polled in place, a timer and a channel receive.
                biased;
                (place, has_index) = runtime::next_ready(&mut rounds) => window.give_back(place, has_index),
                () = runtime::sleep_until(next_send.instant()) => {}
                received = waiting.recv_many(&mut questions, WAITING_MAX), if next_send == NextSend::Now => {
                    if received == 0 { return; }
                    rounds.push(Box::pin(Arc::clone(&self).answer(questions, window.take_place(0))));
                }
            }
        }
    }

    /// Returns the place, and whether the leader has given an index.
    async fn answer(self: Arc<Self>, questions: Vec<Question>, place: WindowPlace) -> (WindowPlace, bool) {
        let index = match self.leader.ask(&Call::ReadIndex { group: GROUP }, read_index(&self.raft)).await {
            // A learner may have applied other entries up to this index, which all voters have lost.
            Some(Answer::ReadIndex(at)) if self.raft.matches_quorum(at.term, self.election_ms) => {
                Ok(at.log_index())
            }
            _ => Err(ReadError::NoLeader),
        };

        for question in questions {
            let _ = question.send(index.clone());
        }
        (place, index.is_ok())
    }
}

/// This node's answer to a request for the leader's read index.
pub async fn read_index(raft: &RaftHandle) -> Answer {
    match raft.read_index().await {
        Ok(at) => Answer::ReadIndex(at),
        Err(_) => Answer::NotLeader { leader: None },
    }
}
