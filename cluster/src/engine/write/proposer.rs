//! The proposer: batches the requests of this node's callers, and retries each until it has an outcome.
//!
//! While one batch is in flight the next one fills, so batching needs no timer. A request keeps its id over every
//! retry; the exactly-once window at the leader makes retries idempotent.

use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tabularaft_store::{Incarnation, Store};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};

use super::rejection::Rejection;
use super::request::{Committed, Op, Request};
use super::sequencer::Work;
use super::size::REQUEST_BYTES_MAX;
use crate::base::counters::Counters;
use crate::base::runtime;
use crate::engine::error::WriteError;
use crate::engine::raft::Leadership;
use crate::engine::rpc::client::Peers;
use crate::engine::rpc::leader::while_unchanged;
use crate::engine::rpc::message::{Answer, Call, GROUP, RequestOutcome, Sending, WriteBatch};

/// Requests that may wait in the proposer, sent or not. The exactly-once window of an incarnation is larger.
const WAITING_MAX: usize = 16_384;
/// How many bytes they may have together.
pub(crate) const WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// What a small request counts for, so that neither of the limits is exceeded.
const REQUEST_BYTES_MIN: usize = WAITING_BYTES_MAX / WAITING_MAX;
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

/// The callers' end.
#[derive(Clone)]
pub(crate) struct Proposer {
    submissions: mpsc::Sender<Submission>,
    /// One permit for each byte that may wait; callers beyond it wait in the order in which they came.
    room: Arc<Semaphore>,
    counters: Arc<Counters>,
}

struct Submission {
    request: Request,
    reply: oneshot::Sender<Result<Committed, WriteError>>,
    state: Arc<SendState>,
    /// Whether it need not be sent once its caller has gone.
    is_droppable: bool,
    /// Its share of the bytes that may wait.
    _room: OwnedSemaphorePermit,
}

/// Whether a request may have reached the leader: from then on a missing outcome means unknown, not rejected. The
/// caller that gives up and the task that sends agree through this atomic, so that a request that was reported as
/// not written is never sent.
#[derive(Debug, Default)]
struct SendState(AtomicU8);

const WAITS: u8 = 0;
const SENT: u8 = 1;
const GIVEN_UP: u8 = 2;

impl SendState {
    /// Marks the request as sent; `false` if its caller has already given it up, so that it must not be sent.
    fn mark_sent(&self) -> bool {
        self.0.compare_exchange(WAITS, SENT, Ordering::AcqRel, Ordering::Acquire) != Err(GIVEN_UP)
    }

    /// Gives the request up. Returns whether it was never sent; then it never will be.
    fn give_up(&self) -> bool {
        self.0.compare_exchange(WAITS, GIVEN_UP, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    fn was_sent(&self) -> bool {
        self.0.load(Ordering::Acquire) == SENT
    }
}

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
        let (submissions, incoming) = mpsc::channel(WAITING_MAX);
        let room = Arc::new(Semaphore::new(WAITING_BYTES_MAX));
        let counters = Arc::clone(parts.peers.counters());
        let task = Task {
            parts,
            incoming,
            queue: VecDeque::new(),
            outstanding: BTreeSet::new(),
            next_sequence: 1,
            in_flight: FuturesUnordered::new(),
            hold_until: None,
            announced: 0,
            active_at: runtime::now(),
            room: Arc::clone(&room),
        };
        (Self { submissions, room, counters }, task.run())
    }

    /// How much of [`WAITING_BYTES_MAX`] is taken.
    pub(crate) fn waiting_bytes(&self) -> usize {
        WAITING_BYTES_MAX - self.room.available_permits()
    }

    /// Takes a place in the order of this node's requests: whatever is submitted later is decided later. The
    /// deadline also applies to the outcome. A request that is not droppable is sent even if its caller has gone
    /// by then, since others may be based on it.
    pub(crate) async fn submit(
        &self,
        request: Request,
        is_droppable: bool,
        deadline: Instant,
    ) -> Result<Submitted, WriteError> {
        let (counters, began) = (Arc::clone(&self.counters), runtime::now());
        let overloaded = || count(&self.counters, WriteError::Overloaded { waiting: WAITING_MAX });
        let (bytes, limit) = (request.bytes() as u64, REQUEST_BYTES_MAX as u64);
        if bytes > limit {
            return Err(count(&counters, Rejection::RequestTooLarge { bytes, limit }.into()));
        }
        let bytes = request.room_bytes().clamp(REQUEST_BYTES_MIN, WAITING_BYTES_MAX) as u32;
        let room = runtime::until(deadline, Arc::clone(&self.room).acquire_many_owned(bytes)).await;
        let _room = room.ok_or_else(overloaded)?.map_err(|_| WriteError::Stopped)?;
        let (reply, outcome) = oneshot::channel();
        let state = Arc::new(SendState::default());
        let submission = Submission { request, reply, state: Arc::clone(&state), is_droppable, _room };
        match runtime::until(deadline, self.submissions.send(submission)).await {
            Some(Ok(())) => Ok(Submitted { outcome, state, deadline, began, counters }),
            Some(Err(_)) => Err(WriteError::Stopped),
            None => Err(overloaded()),
        }
    }
}

/// A request that has its place in the order.
pub(crate) struct Submitted {
    outcome: oneshot::Receiver<Result<Committed, WriteError>>,
    state: Arc<SendState>,
    deadline: Instant,
    began: Instant,
    counters: Arc<Counters>,
}

impl Submitted {
    /// Waits until the write is applied on this node, or certainly will not be.
    ///
    /// # Cancel safety
    ///
    /// A dropped future may or may not have written.
    pub(crate) async fn outcome(self) -> Result<Committed, WriteError> {
        let outcome = match runtime::until(self.deadline, self.outcome).await {
            Some(Ok(outcome)) => outcome,
            // The replica stopped, or time ran out, with the request on its way.
            Some(Err(_)) if !self.state.give_up() => Err(unknown("this node stopped before the answer came")),
            None if !self.state.give_up() => Err(unknown("no answer came before the deadline")),
            Some(Err(_)) => Err(WriteError::Stopped),
            None => Err(WriteError::NoLeader),
        };
        let committed = outcome.map_err(|error| count(&self.counters, error))?;
        self.counters.writes_committed.add(1);
        self.counters.write_times.note(runtime::now() - self.began);
        Ok(committed)
    }
}

/// Counts a write that has failed.
fn count(counters: &Counters, error: WriteError) -> WriteError {
    let outcome = match &error {
        WriteError::Rejected(Rejection::Conflict { .. }) => &counters.writes_conflicted,
        WriteError::Unknown { .. } => &counters.writes_unknown,
        WriteError::Overloaded { .. } => &counters.writes_overloaded,
        WriteError::NoLeader | WriteError::Stopped => &counters.writes_without_quorum,
        _ => &counters.writes_rejected,
    };
    outcome.add(1);
    error
}

struct Task {
    parts: ProposerParts,
    incoming: mpsc::Receiver<Submission>,
    /// Requests that wait to be sent, in sequence order.
    queue: VecDeque<Waiting>,
    /// Sequence numbers without an outcome; the smallest is what the window must reach back to.
    outstanding: BTreeSet<u64>,
    next_sequence: u64,
    in_flight: FuturesUnordered<BoxFuture<'static, SentBatch>>,
    /// Nothing is sent before this instant: there was no leader, or the last batch got no answer.
    hold_until: Option<Instant>,
    /// The leader knows that it may drop the outcomes of all lower sequence numbers.
    announced: u64,
    /// When something was last submitted or answered.
    active_at: Instant,
    room: Arc<Semaphore>,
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
            let idle_at = self.idle_at();
            tokio::select! {
                // All arms are cancel-safe: stream next, channel receive, a watch change and a timer.
                // Rare events are polled first, so that many callers do not starve them.
                biased;
                changed = self.parts.leadership.changed() => {
                    if changed.is_err() { return; }
                    self.hold_until = None;
                }
                Some(batch) = self.in_flight.next(), if !self.in_flight.is_empty() => self.complete(batch),
                () = runtime::sleep_until(held) => self.hold_until = None,
                () = runtime::sleep_until(idle_at) => self.announce(),
                received = self.incoming.recv_many(&mut gathered, room.min(BATCH_REQUESTS_MAX)), if room > 0 => {
                    if received == 0 { return; }
                    self.take(&mut gathered);
                }
            }
        }
    }

    /// When to let the leader drop outcomes, if there are any to drop.
    fn idle_at(&self) -> Option<Instant> {
        let is_due = self.outstanding.is_empty() && self.next_sequence > self.announced + OUTCOMES_KEPT;
        is_due.then(|| self.active_at + IDLE_AFTER)
    }

    /// Submits a request that changes nothing: its batch says that everything before it has been answered.
    fn announce(&mut self) {
        let Ok(room) = Arc::clone(&self.room).try_acquire_many_owned(0) else { return };
        let (reply, _) = oneshot::channel();
        let request = Request::one(Op::Nothing);
        let state = Arc::default();
        self.take(&mut vec![Submission { request, reply, state, is_droppable: false, _room: room }]);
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

    /// Takes requests off the queue, and drops those that their callers gave up before they were sent.
    fn next_batch(&mut self) -> Vec<Waiting> {
        let mut requests = Vec::new();
        let mut bytes = 0;
        while requests.len() < BATCH_REQUESTS_MAX && bytes < BATCH_BYTES_MAX {
            let Some(waiting) = self.queue.pop_front() else { break };
            let Submission { state, reply, is_droppable, .. } = &waiting.submission;
            let is_abandoned = *is_droppable && !state.was_sent() && reply.is_closed();
            if is_abandoned || !state.mark_sent() {
                self.outstanding.remove(&waiting.sequence);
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

fn unknown(why: &str) -> WriteError {
    WriteError::Unknown { why: why.to_owned() }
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
