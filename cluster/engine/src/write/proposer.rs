//! The proposer: batches the requests of this node's callers, and retries each until it has an outcome.
//!
//! While one batch is in flight the next one fills. A request keeps its id over every
//! retry; the exactly-once window at the leader makes retries idempotent.
//!
//! A caller may go on without an outcome, after its deadline or by dropping its future. Two rules then keep its order:
//!
//! * No new request is sent until all requests on their way have outcomes. A retry would otherwise come after the new request.
//! * A retry of such a write has no operations, and so only supersedes the earlier attempts. The caller may be a client that
//!   has gone on at another node.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use tabularaft_store::{Incarnation, Position, Store};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Sleep;

use super::outcome_slot::{Outcome, OutcomeSender};
use super::request::{Op, Request};
use super::submission::{Caller, Proposer, Submissions, unknown};
use super::work::Work;
use crate::base::send_window::{NextSend, SendLimits, SendWindow, WindowPlace};
use crate::base::simulation::{self, Mutation};
use crate::base::{logging, runtime};
use crate::error::WriteError;
use crate::findings::Findings;
use crate::raft::Leadership;
use crate::rpc::client::Peers;
use crate::rpc::leader::while_unchanged;
use crate::rpc::message::{Answer, Call, GROUP, RequestOutcome, Sending, WriteBatch};

/// A leader of any release queues 64 batches of one peer.
const BATCHES_IN_FLIGHT: SendLimits =
    SendLimits { messages_min: 4, messages_max: 56, bytes_max: 4 * BATCH_BYTES_MAX };
const BATCH_REQUESTS_MAX: usize = 4_096;
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// After this time without writes the proposer lets the leader drop the outcomes that have reached their callers,
/// if there may be more than `OUTCOMES_KEPT`: every node keeps them in memory, checkpoints and snapshots.
const IDLE_AFTER: Duration = Duration::from_secs(1);
const OUTCOMES_KEPT: usize = 128;
/// How long to wait before a retry when there is no leader, or the node asked does not lead.
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// What the proposer's task works with.
pub(crate) struct ProposerParts {
    pub(crate) incarnation: Incarnation,
    pub(crate) findings: Arc<Findings>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) store: Weak<Store>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) sequencer: mpsc::Sender<Work>,
    pub(crate) applied: watch::Receiver<u64>,
}

impl Proposer {
    /// The handle, and the task that its owner runs.
    pub(crate) fn new(parts: ProposerParts) -> (Self, impl Future<Output = ()> + Send) {
        let (proposer, submissions) = Self::channel(Arc::clone(parts.peers.counters()));
        let task = Task {
            parts,
            submissions,
            queue: VecDeque::new(),
            numbered_at: runtime::now(),
            in_flight: Vec::new(),
            window: SendWindow::new(BATCHES_IN_FLIGHT),
            first_in_flight: Vec::new(),
            hold_until: None,
            kept_outcomes: 0,
            active_at: runtime::now(),
            idle_timer: Box::pin(tokio::time::sleep(IDLE_AFTER)),
        };
        (proposer, task.run())
    }
}

struct Task {
    parts: ProposerParts,
    submissions: Submissions,
    /// Requests that wait to be sent, in sequence order.
    queue: VecDeque<(Sending, Caller)>,
    /// When requests last got their sequence numbers.
    numbered_at: Instant,
    in_flight: Vec<BoxFuture<'static, SentBatch>>,
    window: SendWindow,
    /// The lowest sequence number of each batch in flight.
    first_in_flight: Vec<u64>,
    /// Nothing is sent before this instant: there was no leader, or the last batch got no answer.
    hold_until: Option<Instant>,
    /// About how many outcomes the leader keeps, because no entry has said that those outcomes have reached their callers.
    kept_outcomes: usize,
    /// When something was last submitted or answered.
    active_at: Instant,
    /// Runs until `IDLE_AFTER` has passed since an earlier `active_at`: a new timer for each write would cost more.
    idle_timer: Pin<Box<Sleep>>,
}

/// A batch, its callers, and the outcomes of its first requests. The other requests are sent again.
struct SentBatch {
    place: WindowPlace,
    batch: Arc<WriteBatch>,
    callers: Vec<Caller>,
    outcomes: Vec<RequestOutcome>,
}

impl Task {
    async fn run(mut self) {
        let mut gathered: Vec<(Request, Caller)> = Vec::new();
        loop {
            let next_send = self.send_batches();
            let held = self.hold_until.filter(|_| !self.queue.is_empty());
            let is_idle = self.queue.is_empty() && self.in_flight.is_empty();
            let keeps_outcomes = is_idle && self.kept_outcomes > OUTCOMES_KEPT;
            // While no batch could leave, a caller need not wake this task.
            let may_send = next_send == NextSend::Now;
            tokio::select! {
                // All arms are cancel-safe: futures polled in place, a channel receive, a watch change and a timer.
                // Rare events are polled first, so that many callers do not starve them.
                biased;
                changed = self.parts.leadership.changed() => {
                    if changed.is_err() { return; }
                    self.hold_until = None;
                }
                batch = runtime::next_ready(&mut self.in_flight) => self.complete(batch),
                () = runtime::sleep_until(held), if held.is_some() => self.hold_until = None,
                () = runtime::sleep_until(next_send.instant()), if next_send.instant().is_some() => {}
                () = &mut self.idle_timer, if keeps_outcomes => self.announce_if_idle(),
                _ = self.submissions.incoming.recv_many(&mut gathered, BATCH_REQUESTS_MAX), if may_send => {
                    let Some((first, _)) = gathered.first() else { return };
                    self.note_arrival(first);
                    gathered.drain(..).for_each(|(request, caller)| self.enqueue(request, caller));
                }
            }
        }
    }

    /// Submits a request that changes nothing: its batch says that everything before it has been answered.
    fn announce_if_idle(&mut self) {
        if runtime::now() >= self.active_at + IDLE_AFTER {
            let request = Request::one(Op::Nothing);
            self.note_arrival(&request);
            let deadline = self.active_at + IDLE_AFTER;
            let nobody =
                Caller { outcome: OutcomeSender::default(), is_withdrawn: false, deadline, room_bytes: 0 };
            self.enqueue(request, nobody);
        }
        self.idle_timer.as_mut().reset((self.active_at + IDLE_AFTER).into());
    }

    /// To be called before new requests are enqueued.
    fn note_arrival(&mut self, first: &Request) {
        self.active_at = runtime::now();
        self.parts.findings.request_numbers.skip(self.numbered_at, self.active_at, first);
        self.numbered_at = self.active_at;
    }

    fn enqueue(&mut self, request: Request, caller: Caller) {
        let sequence = self.parts.findings.request_numbers.take();
        self.queue.push_back((Sending { sequence, attempt: 0, request }, caller));
    }

    /// Returns when the window has a place again.
    fn send_batches(&mut self) -> NextSend {
        loop {
            let next_send = self.window.next_send();
            if next_send != NextSend::Now || self.hold_until.is_some() || self.queue.is_empty() {
                return next_send;
            }

            let leadership = self.parts.leadership.borrow_and_update().clone();
            let term = match leadership {
                Leadership::Leading { term } | Leadership::Following { leader: Some(_), term } => term,
                Leadership::Following { leader: None, .. } => {
                    self.hold_until = Some(runtime::now() + RETRY_AFTER);
                    return next_send;
                }
            };
            let (requests, callers, bytes) = self.next_batch();
            let Some(first) = requests.first() else {
                // With nothing in flight, no answer would wake this task for the rest of the queue.
                if self.in_flight.is_empty() {
                    continue;
                }
                return next_send;
            };

            // The queue is in order, so none of its requests is below this batch's.
            self.first_in_flight.push(first.sequence);
            let completed_below = self.first_in_flight.iter().copied().min().unwrap_or(first.sequence);
            let batch = WriteBatch { incarnation: self.parts.incarnation, completed_below, term, requests };
            let place = self.window.take_place(bytes);
            self.send(Arc::new(batch), callers, leadership, place);
        }
    }

    fn send(
        &mut self,
        batch: Arc<WriteBatch>,
        callers: Vec<Caller>,
        leadership: Leadership,
        place: WindowPlace,
    ) {
        let deciding = match &leadership {
            Leadership::Following { leader: Some((_, address)), .. } => {
                send_remote(Arc::clone(&self.parts.peers), address.clone(), Arc::clone(&batch))
                    .boxed()
                    .left_future()
            }
            _ => send_local(self.parts.sequencer.clone(), Arc::clone(&batch)).right_future(),
        };
        let applied = self.parts.applied.clone();
        let store = Weak::clone(&self.parts.store);
        let watched = self.parts.leadership.clone();

        self.in_flight.push(Box::pin(async move {
            // When leadership changes, the batch is sent to the new leader.
            let mut outcomes = while_unchanged(&watched, &leadership, deciding).await.unwrap_or_default();
            wait_applied(applied, &store, batch.term, &mut outcomes).await;
            SentBatch { place, batch, callers, outcomes }
        }));
    }

    /// Takes requests off the queue, and drops those that were given up or too late before they were sent.
    fn next_batch(&mut self) -> (Vec<Sending>, Vec<Caller>, usize) {
        let has_retries = self.queue.front().is_some_and(|(sending, _)| sending.attempt > 0);
        if self.in_flight.is_empty() && !has_retries {
            self.submissions.must_drain.store(false, Ordering::Release);
        }

        let count = if self.may_send_next() { self.queue.len().min(BATCH_REQUESTS_MAX) } else { 0 };
        let mut requests = Vec::with_capacity(count);
        let mut callers = Vec::with_capacity(count);
        let mut bytes = 0;
        let now = runtime::now();
        while requests.len() < BATCH_REQUESTS_MAX && bytes < BATCH_BYTES_MAX && self.may_send_next() {
            let Some((mut sending, mut caller)) = self.queue.pop_front() else { break };
            let is_late = now > caller.deadline;
            if !caller.outcome.mark_sent(!is_late) {
                self.submissions.give_back_room(caller.room_bytes as usize);
                caller.outcome.send(Err(Box::new((WriteError::NoLeader, sending.request))));
                continue;
            }

            // After the mark, so that either this task or the leaving caller notices both facts.
            let is_abandoned = caller.outcome.is_abandoned();
            if is_abandoned {
                self.submissions.must_drain.store(true, Ordering::Release);
            }
            if sending.attempt > 0 && (is_abandoned || is_late) {
                withdraw(&mut sending.request, &mut caller);
            }

            bytes += sending.request.bytes();
            requests.push(sending);
            callers.push(caller);
        }
        (requests, callers, bytes)
    }

    /// Retries come first in the queue, since they have the lowest sequence numbers.
    fn may_send_next(&self) -> bool {
        !self.submissions.must_drain.load(Ordering::Acquire)
            || self.queue.front().is_some_and(|(sending, _)| sending.attempt > 0)
            || simulation::has(Mutation::AbandonedWritesRepeated)
    }

    fn complete(&mut self, SentBatch { place, batch, callers, mut outcomes }: SentBatch) {
        self.window.give_back(place, !outcomes.is_empty());
        self.active_at = runtime::now();
        // The batch is copied only if a sequencer that has not answered still holds it.
        let WriteBatch { completed_below, requests, .. } = Arc::unwrap_or_clone(batch);
        let first = requests.first().map(|sending| sending.sequence);
        self.first_in_flight.retain(|sequence| Some(*sequence) != first);
        if outcomes.is_empty() || outcomes.len() > requests.len() {
            outcomes.clear();
            self.hold_until = Some(self.active_at + RETRY_AFTER);
        }

        self.count_kept_outcomes(&outcomes, first == Some(completed_below));
        self.doubt_after_rollback(&mut outcomes);

        // Before the callers are woken, who may submit again at once.
        let answered = callers.iter().take(outcomes.len());
        self.submissions.give_back_room(answered.map(|caller| caller.room_bytes as usize).sum());

        let mut sent = requests.into_iter().zip(callers);
        for (outcome, (sending, caller)) in outcomes.into_iter().zip(&mut sent) {
            caller.outcome.send(result_of(outcome, sending.request, caller.is_withdrawn));
        }
        sent.rev().for_each(|(sending, caller)| self.requeue(sending, caller));
    }

    /// `was_oldest`: the batch has said that all earlier requests were answered.
    fn count_kept_outcomes(&mut self, outcomes: &[RequestOutcome], was_oldest: bool) {
        // A request that only reads has no entry, so the leader did not record its `completed_below`.
        let is_logged = |outcome: &&_| matches!(outcome, RequestOutcome::Committed(it) if it.index.0 > 0);
        let logged = outcomes.iter().filter(is_logged).count();

        if was_oldest && logged > 0 {
            self.kept_outcomes = 0;
        }
        self.kept_outcomes += logged;
    }

    /// After a rollback, an outcome may belong to another request, or to an entry that only this node has.
    fn doubt_after_rollback(&self, outcomes: &mut [RequestOutcome]) {
        let ProposerParts { findings, store, incarnation, .. } = &self.parts;
        if let Some(store) = store.upgrade() {
            findings.check_request_numbers(&store.read(), *incarnation);
        }

        if findings.is_rolled_back() {
            outcomes.fill(RequestOutcome::Forgotten);
        }
    }

    /// Puts a request back so that the queue stays in sequence order.
    fn requeue(&mut self, mut sending: Sending, caller: Caller) {
        sending.attempt = sending.attempt.saturating_add(1);
        let at = self.queue.partition_point(|(other, _)| other.sequence < sending.sequence);
        self.queue.insert(at, (sending, caller));
    }
}

/// Makes a retry ask only for the outcome of the earlier attempts.
fn withdraw(request: &mut Request, caller: &mut Caller) {
    if request.writes_records() && !simulation::has(Mutation::AbandonedWritesRepeated) {
        simulation::mark!("write withdrawn after its caller had gone");
        *request = Request::transaction(Vec::new(), Vec::new(), request.releases);
        caller.is_withdrawn = true;
    }
}

fn result_of(outcome: RequestOutcome, request: Request, is_withdrawn: bool) -> Outcome {
    let error = match outcome {
        // The empty retry has succeeded, so no earlier attempt was or will be applied.
        RequestOutcome::Committed(committed) if is_withdrawn && committed.index.0 == 0 => {
            WriteError::NoLeader
        }
        RequestOutcome::Committed(committed) => return Ok(committed),
        RequestOutcome::Rejected(rejection) => WriteError::Rejected(rejection),
        RequestOutcome::Forgotten => unknown("the leader no longer keeps its outcome"),
    };
    Err(Box::new((error, request)))
}

async fn send_local(sequencer: mpsc::Sender<Work>, batch: Arc<WriteBatch>) -> Vec<RequestOutcome> {
    let (reply, outcomes) = oneshot::channel();
    if sequencer.send(Work::Batch { batch, reply }).await.is_err() {
        return Vec::new();
    }
    outcomes.await.unwrap_or_default()
}

async fn send_remote(peers: Arc<Peers>, address: String, batch: Arc<WriteBatch>) -> Vec<RequestOutcome> {
    match peers.call(&address, &Call::Write { group: GROUP, batch }).await {
        Ok(Answer::Write(outcomes)) => return outcomes,
        Ok(other) => logging::debug!(?other, "a write batch was not taken"),
        Err(error) => logging::debug!(%error, "a write batch got no answer"),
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
    outcomes: &mut [RequestOutcome],
) {
    let index = outcomes.iter().map(|outcome| match outcome {
        RequestOutcome::Committed(committed) => committed.index.0,
        _ => 0,
    });
    let index = index.max().unwrap_or(0);
    if index == 0 {
        return;
    }

    let committed = Position::new(term, index);
    let mut reached = None;
    let waiting = applied.wait_for(|_| {
        reached = store.upgrade().and_then(|store| store.read().applied()).filter(|at| *at >= committed);
        reached.is_some()
    });
    drop(waiting.await);

    // A later term has begun before that index, so all voters have lost the entry.
    if reached.is_some_and(|at| at.index < index) {
        outcomes.fill(RequestOutcome::Forgotten);
    }
}
