//! The proposer: batches the requests of this node's callers, and retries each until it has an outcome.
//!
//! While one batch is in flight the next one fills, so batching needs no timer. A request keeps its id over every
//! retry; the exactly-once window at the leader makes retries idempotent.

use std::collections::{BTreeSet, VecDeque};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use tabularaft_store::{Incarnation, Store};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Sleep;

use super::request::{Committed, Op, Request};
use super::submission::{Proposer, Submission, WAITING_MAX, unknown};
use super::work::Work;
use crate::base::runtime;
use crate::engine::error::WriteError;
use crate::engine::raft::Leadership;
use crate::engine::rpc::client::Peers;
use crate::engine::rpc::leader::while_unchanged;
use crate::engine::rpc::message::{Answer, Call, GROUP, RequestOutcome, Sending, WriteBatch};

/// Batches that may be in flight at once.
const BATCHES_IN_FLIGHT: usize = 4;
const BATCH_REQUESTS_MAX: usize = 4_096;
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// After this time without writes the proposer lets the leader drop the outcomes that have reached their callers,
/// if there may be more than `OUTCOMES_KEPT`: every node keeps them in memory, checkpoints and snapshots.
const IDLE_AFTER: Duration = Duration::from_secs(1);
const OUTCOMES_KEPT: u64 = 128;
/// How long to wait before a retry when there is no leader, or the node asked does not lead.
const RETRY_AFTER: Duration = Duration::from_millis(10);

struct Waiting {
    sequence: u64,
    /// How often it was sent.
    attempts: u32,
    /// The `completed_below` of the batch that last carried it.
    completed_below: u64,
    submission: Submission,
}

/// What the proposer's task works with.
pub(crate) struct ProposerParts {
    pub(crate) incarnation: Incarnation,
    pub(crate) peers: Arc<Peers>,
    pub(crate) store: Weak<Store>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) sequencer: mpsc::Sender<Work>,
    pub(crate) applied: watch::Receiver<u64>,
}

impl Proposer {
    /// The handle, and the task that its owner runs.
    pub(crate) fn new(parts: ProposerParts) -> (Self, impl Future<Output = ()> + Send) {
        let (proposer, incoming) = Self::channel(Arc::clone(parts.peers.counters()));
        let task = Task {
            parts,
            incoming,
            queue: VecDeque::new(),
            outstanding: BTreeSet::new(),
            next_sequence: 1,
            in_flight: Vec::new(),
            hold_until: None,
            announced: 0,
            active_at: runtime::now(),
            idle_timer: Box::pin(tokio::time::sleep(IDLE_AFTER)),
        };
        (proposer, task.run())
    }
}

struct Task {
    parts: ProposerParts,
    incoming: mpsc::Receiver<Submission>,
    /// Requests that wait to be sent, in sequence order.
    queue: VecDeque<Waiting>,
    /// Sequence numbers without an outcome; the smallest is what the window must reach back to.
    outstanding: BTreeSet<u64>,
    next_sequence: u64,
    in_flight: Vec<BoxFuture<'static, SentBatch>>,
    /// Nothing is sent before this instant: there was no leader, or the last batch got no answer.
    hold_until: Option<Instant>,
    /// The leader knows that it may drop the outcomes of all lower sequence numbers.
    announced: u64,
    /// When something was last submitted or answered.
    active_at: Instant,
    /// Runs until `IDLE_AFTER` has passed since an earlier `active_at`: a new timer for each write would cost more.
    idle_timer: Pin<Box<Sleep>>,
}

/// The requests of a batch, and the outcomes of the first of them; the others are sent again.
type SentBatch = (Vec<Waiting>, Vec<RequestOutcome>);

impl Task {
    async fn run(mut self) {
        let mut gathered = Vec::new();
        loop {
            self.send_batches();
            let room = WAITING_MAX.saturating_sub(self.outstanding.len());
            let held = self.hold_until.filter(|_| !self.queue.is_empty());
            let keeps_outcomes =
                self.outstanding.is_empty() && self.next_sequence > self.announced + OUTCOMES_KEPT;
            tokio::select! {
                // All arms are cancel-safe: futures polled in place, a channel receive, a watch change and a timer.
                // Rare events are polled first, so that many callers do not starve them.
                biased;
                changed = self.parts.leadership.changed() => {
                    if changed.is_err() { return; }
                    self.hold_until = None;
                }
                batch = runtime::next_ready(&mut self.in_flight) => self.complete(batch),
                () = runtime::sleep_until(held) => self.hold_until = None,
                () = &mut self.idle_timer, if keeps_outcomes => self.announce_if_idle(),
                received = self.incoming.recv_many(&mut gathered, room.min(BATCH_REQUESTS_MAX)), if room > 0 => {
                    if received == 0 { return; }
                    self.take(&mut gathered);
                }
            }
        }
    }

    /// Submits a request that changes nothing: its batch says that everything before it has been answered.
    fn announce_if_idle(&mut self) {
        if runtime::now() >= self.active_at + IDLE_AFTER {
            let (request, reply) = (Request::one(Op::Nothing), oneshot::channel().0);
            self.take(&mut vec![Submission {
                request,
                reply,
                state: Arc::default(),
                is_droppable: false,
                deadline: runtime::after(IDLE_AFTER),
                _room: None,
            }]);
        }
        self.idle_timer.as_mut().reset((self.active_at + IDLE_AFTER).into());
    }

    fn take(&mut self, gathered: &mut Vec<Submission>) {
        self.active_at = runtime::now();
        for submission in gathered.drain(..) {
            let sequence = self.next_sequence;
            self.next_sequence += 1;
            self.outstanding.insert(sequence);
            self.queue.push_back(Waiting { sequence, attempts: 0, completed_below: 0, submission });
        }
    }

    fn send_batches(&mut self) {
        while self.in_flight.len() < BATCHES_IN_FLIGHT && self.hold_until.is_none() && !self.queue.is_empty()
        {
            let leadership = self.parts.leadership.borrow_and_update().clone();
            let (to, term) = match leadership.clone() {
                Leadership::Leading { term } => (None, term),
                Leadership::Following { leader: Some((_, address)), term } => (Some(address), term),
                Leadership::Following { leader: None, .. } => {
                    self.hold_until = Some(runtime::now() + RETRY_AFTER);
                    return;
                }
            };
            let mut requests = self.next_batch();
            if requests.is_empty() {
                return;
            }
            let batch = self.batch_of(&mut requests, term);
            let deciding = match to {
                None => send_local(self.parts.sequencer.clone(), batch).boxed(),
                Some(address) => send_remote(Arc::clone(&self.parts.peers), address, batch).boxed(),
            };
            let (applied, store) = (self.parts.applied.clone(), Weak::clone(&self.parts.store));
            let watched = self.parts.leadership.clone();
            self.in_flight.push(
                async move {
                    // When leadership changes, the batch is sent to the new leader.
                    let outcomes = while_unchanged(&watched, &leadership, deciding).await.unwrap_or_default();
                    wait_applied(applied, &store, term, &outcomes).await;
                    (requests, outcomes)
                }
                .boxed(),
            );
        }
    }

    /// Takes requests off the queue, and drops those that were given up or too late before they were sent.
    fn next_batch(&mut self) -> Vec<Waiting> {
        let mut requests = Vec::new();
        let mut bytes = 0;
        let now = runtime::now();
        while requests.len() < BATCH_REQUESTS_MAX && bytes < BATCH_BYTES_MAX {
            let Some(waiting) = self.queue.pop_front() else { break };
            let Submission { state, reply, is_droppable, deadline, .. } = &waiting.submission;
            let is_abandoned = now > *deadline || (*is_droppable && reply.is_closed());
            if (is_abandoned && !state.was_sent()) || !state.mark_sent() {
                self.outstanding.remove(&waiting.sequence);
                let _ = waiting.submission.reply.send(Err(WriteError::NoLeader));
                continue;
            }
            bytes += waiting.submission.request.bytes();
            requests.push(waiting);
        }
        requests
    }

    fn batch_of(&self, requests: &mut [Waiting], term: u64) -> WriteBatch {
        let completed_below = self.outstanding.first().copied().unwrap_or(self.next_sequence);
        let sending = |waiting: &mut Waiting| {
            let attempt = waiting.attempts;
            waiting.completed_below = completed_below;
            waiting.attempts = attempt.saturating_add(1);
            Sending { sequence: waiting.sequence, attempt, request: waiting.submission.request.clone() }
        };
        WriteBatch {
            incarnation: self.parts.incarnation,
            completed_below,
            term,
            requests: requests.iter_mut().map(sending).collect(),
        }
    }

    fn complete(&mut self, (mut requests, outcomes): SentBatch) {
        self.active_at = runtime::now();
        if outcomes.is_empty() || outcomes.len() > requests.len() {
            self.requeue(requests);
            self.hold_until = Some(runtime::now() + RETRY_AFTER);
            return;
        }
        self.requeue(requests.split_off(outcomes.len()));
        for (waiting, outcome) in requests.into_iter().zip(outcomes) {
            // A request that only reads has no entry, so the leader did not record its `completed_below`.
            if matches!(&outcome, RequestOutcome::Committed(committed) if committed.index.0 > 0) {
                self.announced = self.announced.max(waiting.completed_below);
            }
            self.outstanding.remove(&waiting.sequence);
            let _ = waiting.submission.reply.send(result_of(outcome));
        }
    }

    /// Puts requests back so that the queue stays in sequence order.
    fn requeue(&mut self, requests: Vec<Waiting>) {
        for waiting in requests.into_iter().rev() {
            let at = self.queue.partition_point(|other| other.sequence < waiting.sequence);
            self.queue.insert(at, waiting);
        }
    }
}

fn result_of(outcome: RequestOutcome) -> Result<Committed, WriteError> {
    match outcome {
        RequestOutcome::Committed(committed) => Ok(committed),
        RequestOutcome::Rejected(rejection) => Err(WriteError::Rejected(rejection)),
        RequestOutcome::Forgotten => Err(unknown("the leader no longer keeps its outcome")),
    }
}

async fn send_local(sequencer: mpsc::Sender<Work>, batch: WriteBatch) -> Vec<RequestOutcome> {
    let (reply, outcomes) = oneshot::channel();
    if sequencer.send(Work::Batch { batch, reply }).await.is_err() {
        return Vec::new();
    }
    outcomes.await.unwrap_or_default()
}

async fn send_remote(peers: Arc<Peers>, address: String, batch: WriteBatch) -> Vec<RequestOutcome> {
    match peers.call(&address, &Call::Write { group: GROUP, batch }).await {
        Ok(Answer::Write(outcomes)) => return outcomes,
        Ok(other) => tracing::debug!(?other, "a write batch was not taken"),
        Err(error) => tracing::debug!(%error, "a write batch got no answer"),
    }
    Vec::new()
}

/// Callers read their own writes: an outcome is held back until this node has applied it.
///
/// The index alone would not do: a learner may have applied other entries up to it, which all voters have lost.
async fn wait_applied(
    mut applied: watch::Receiver<u64>,
    store: &Weak<Store>,
    term: u64,
    outcomes: &[RequestOutcome],
) {
    let index = outcomes.iter().map(|outcome| match outcome {
        RequestOutcome::Committed(committed) => committed.index.0,
        _ => 0,
    });
    let index = index.max().unwrap_or(0);
    let has_term =
        || store.upgrade().and_then(|store| store.read().applied()).is_some_and(|at| at.term >= term);
    let _ = applied.wait_for(|applied| index == 0 || (*applied >= index && has_term())).await;
}
