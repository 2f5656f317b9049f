//! How a caller hands a request to the proposer, and waits for its outcome.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::rejection::Rejection;
use super::request::{Committed, Request};
use super::size::REQUEST_BYTES_MAX;
use crate::base::counters::Counters;
use crate::base::runtime;
use crate::base::runtimes::Runtimes;
use crate::engine::error::WriteError;

/// Requests that may wait in the proposer, sent or not. The exactly-once window of an incarnation is larger.
pub(super) const WAITING_MAX: usize = 16_384;
/// How many bytes they may have together.
pub(crate) const WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// What a small request counts for, so that neither of the limits is exceeded.
const REQUEST_BYTES_MIN: usize = WAITING_BYTES_MAX / WAITING_MAX;
/// Up to this many callers run the write path at once. More gain more from batches: each first lets the others submit.
const CALLERS_RUNNING_MAX: usize = 2;
/// One in this many writes that are finished in the caller's thread yields. The other tasks of that thread then run, and those
/// that write too see this caller. A yield can wake another thread, which takes too long for each write.
const YIELD_ONE_IN: u8 = 16;

/// The callers' end of the proposer.
pub(crate) struct Proposer {
    /// One permit for each byte that may wait; callers beyond it wait in the order in which they came.
    room: Arc<Semaphore>,
    /// Each caller holds a clone until it has its outcome.
    callers: Arc<Callers>,
}

struct Callers {
    /// It has a place for each request that has room.
    submissions: mpsc::Sender<Submission>,
    gathered: Mutex<Vec<Submission>>,
    /// How often the gathered requests were sent. It changes under their lock.
    sendings: AtomicU64,
    finished_at_once: AtomicU8,
    counters: Arc<Counters>,
    runtimes: Runtimes,
}

impl Callers {
    /// Sends the gathered requests to the proposer, and then this one.
    fn send(&self, last: Option<Submission>) {
        let mut gathered = self.gathered.lock();
        self.sendings.fetch_add(1, Ordering::Relaxed);
        // If the proposer has ended, the callers learn it from the dropped replies.
        gathered.drain(..).chain(last).for_each(|submission| drop(self.submissions.try_send(submission)));
    }
}

/// A caller's claim on the proposer. Its request is sent when this is dropped at the latest, so no caller depends on another.
struct Caller {
    callers: Arc<Callers>,
    /// The number of sendings when its request was gathered.
    gathered_at: Option<u64>,
}

impl Caller {
    fn is_gathered(&self) -> bool {
        self.gathered_at == Some(self.callers.sendings.load(Ordering::Relaxed))
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        if self.is_gathered() {
            self.callers.send(None);
        }
    }
}

pub(super) struct Submission {
    pub(super) request: Request,
    pub(super) reply: oneshot::Sender<Result<Committed, WriteError>>,
    pub(super) state: Arc<SendState>,
    /// Whether it need not be sent once its caller has gone.
    pub(super) is_droppable: bool,
    /// Its share of the bytes that may wait.
    pub(super) _room: Option<OwnedSemaphorePermit>,
}

/// Whether a request may have reached the leader: from then on a missing outcome means unknown, not rejected. The
/// caller that gives up and the task that sends agree through this atomic, so that a request that was reported as
/// not written is never sent.
#[derive(Debug, Default)]
pub(super) struct SendState(AtomicU8);

const WAITS: u8 = 0;
const SENT: u8 = 1;
const GIVEN_UP: u8 = 2;

impl SendState {
    /// Marks the request as sent; `false` if its caller has already given it up, so that it must not be sent.
    pub(super) fn mark_sent(&self) -> bool {
        self.0.compare_exchange(WAITS, SENT, Ordering::AcqRel, Ordering::Acquire) != Err(GIVEN_UP)
    }

    /// Gives the request up. Returns whether it was never sent; then it never will be.
    fn give_up(&self) -> bool {
        self.0.compare_exchange(WAITS, GIVEN_UP, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    pub(super) fn was_sent(&self) -> bool {
        self.0.load(Ordering::Acquire) == SENT
    }
}

impl Proposer {
    pub(super) fn channel(counters: Arc<Counters>, runtimes: Runtimes) -> (Self, mpsc::Receiver<Submission>) {
        let (submissions, incoming) = mpsc::channel(WAITING_MAX);
        let room = Arc::new(Semaphore::new(WAITING_BYTES_MAX));
        let (gathered, sendings, finished_at_once) = Default::default();
        let callers =
            Arc::new(Callers { submissions, gathered, sendings, finished_at_once, counters, runtimes });
        (Self { room, callers }, incoming)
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
        let (counters, began) = (&self.callers.counters, runtime::now());
        let overloaded = || count(counters, WriteError::Overloaded { waiting: WAITING_MAX });
        let (bytes, limit) = (request.bytes() as u64, REQUEST_BYTES_MAX as u64);
        if bytes > limit {
            return Err(count(counters, Rejection::RequestTooLarge { bytes, limit }.into()));
        }
        let bytes = request.room_bytes().clamp(REQUEST_BYTES_MIN, WAITING_BYTES_MAX) as u32;
        let room = runtime::until(deadline, Arc::clone(&self.room).acquire_many_owned(bytes)).await;
        let room = room.ok_or_else(overloaded)?.map_err(|_| WriteError::Stopped)?;
        let (reply, outcome) = oneshot::channel();
        let state = Arc::new(SendState::default());
        let submission =
            Submission { request, reply, state: Arc::clone(&state), is_droppable, _room: Some(room) };
        if self.callers.submissions.is_closed() {
            return Err(WriteError::Stopped);
        }
        let is_one_of_few = Arc::strong_count(&self.callers) <= CALLERS_RUNNING_MAX;
        let mut caller = Caller { callers: Arc::clone(&self.callers), gathered_at: None };
        let Callers { runtimes, gathered, sendings, .. } = &*self.callers;
        if !runtimes.has_threads() {
            self.callers.send(Some(submission));
        } else if is_one_of_few {
            runtimes.run_here(|| self.callers.send(Some(submission)));
        } else {
            let mut gathered = gathered.lock();
            gathered.push(submission);
            caller.gathered_at = Some(sendings.load(Ordering::Relaxed));
        }
        Ok(Submitted { outcome, state, deadline, began, caller })
    }
}

/// A request that has its place in the order.
pub(crate) struct Submitted {
    outcome: oneshot::Receiver<Result<Committed, WriteError>>,
    state: Arc<SendState>,
    deadline: Instant,
    began: Instant,
    caller: Caller,
}

impl Submitted {
    /// Waits until the write is applied on this node, or certainly will not be.
    ///
    /// # Cancel safety
    ///
    /// A dropped future may or may not have written.
    pub(crate) async fn outcome(self) -> Result<Committed, WriteError> {
        let Callers { runtimes, finished_at_once, counters, .. } = &*self.caller.callers;
        let yields = || finished_at_once.fetch_add(1, Ordering::Relaxed).is_multiple_of(YIELD_ONE_IN);
        if self.caller.is_gathered() || !self.outcome.is_empty() && yields() {
            runtime::poll_again().await;
        }
        if self.caller.is_gathered() {
            runtimes.run_here(|| self.caller.callers.send(None));
        }
        let outcome = match runtime::until(self.deadline, self.outcome).await {
            Some(Ok(outcome)) => outcome,
            // The replica stopped, or time ran out, with the request on its way.
            Some(Err(_)) if !self.state.give_up() => Err(unknown("this node stopped before the answer came")),
            None if !self.state.give_up() => Err(unknown("no answer came before the deadline")),
            Some(Err(_)) => Err(WriteError::Stopped),
            None => Err(WriteError::NoLeader),
        };
        let committed = outcome.map_err(|error| count(counters, error))?;
        counters.writes_committed.add(1);
        counters.write_times.note(runtime::now() - self.began);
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

pub(super) fn unknown(why: &str) -> WriteError {
    WriteError::Unknown { why: why.to_owned() }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::engine::write::Op;

    #[tokio::test]
    async fn further_callers_are_gathered_until_one_of_them_is_polled_again_or_dropped() {
        let (proposer, incoming) = Proposer::channel(Arc::default(), Runtimes::start(Some(1)).unwrap());
        let submit = async || {
            let deadline = runtime::after(runtime::ms(60_000));
            proposer.submit(Request::one(Op::Nothing), false, deadline).await.unwrap()
        };
        let _few = (submit().await, submit().await);
        let (_never_polled, mut outcome) = (submit().await, Box::pin(submit().await.outcome()));
        assert!(outcome.as_mut().now_or_never().is_none() && incoming.len() == 2);
        assert!(outcome.as_mut().now_or_never().is_none() && incoming.len() == 4);
        let later = submit().await;
        drop(outcome);
        assert_eq!(incoming.len(), 4);
        drop(later);
        assert_eq!(incoming.len(), 5);
    }
}
