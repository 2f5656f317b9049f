//! How a caller hands a request to the proposer, and waits for its outcome.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::{Semaphore, SemaphorePermit, mpsc};

use super::given_up::GivenUpWrites;
use super::outcome_slot::{OutcomeReceiver, OutcomeSender};
use super::rejection::Rejection;
use super::request::{Committed, Op, Request};
use super::size::REQUEST_BYTES_MAX;
use crate::base::counters::Counters;
use crate::base::runtime;
use crate::error::WriteError;

/// Requests that may wait in the proposer, sent or not. The exactly-once window of an incarnation is larger.
const WAITING_MAX: usize = 16_384;
/// How many bytes they may have together.
pub const WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// What a small request counts for, so that neither of the limits is exceeded.
const REQUEST_BYTES_MIN: usize = WAITING_BYTES_MAX / WAITING_MAX;

/// The callers' end of the proposer.
pub struct Proposer {
    /// One permit for each byte that may wait; callers beyond it wait in the order in which they came.
    room: Arc<Semaphore>,
    /// It has a place for each request that has room.
    submissions: mpsc::Sender<(Request, Caller)>,
    counters: Arc<Counters>,
    must_drain: Arc<AtomicBool>,
    pub(crate) given_up: Arc<GivenUpWrites>,
}

/// The proposer's end. Dropping it ends the wait of all callers for room.
pub(super) struct Submissions {
    pub(super) incoming: mpsc::Receiver<(Request, Caller)>,
    room: Arc<Semaphore>,
    /// Set while a request may be on its way whose caller has gone on. No new request may overtake that request.
    pub(super) must_drain: Arc<AtomicBool>,
}

/// Who waits for a request, and for how long.
pub(super) struct Caller {
    pub(super) outcome: OutcomeSender,
    /// Whether the request has lost its operations, because it was given up after an attempt.
    pub(super) is_withdrawn: bool,
    /// The request is not sent for the first time after this, whether or not its caller is polled.
    pub(super) deadline: Instant,
    /// The request's share of the bytes that may wait. The proposer gives it back.
    pub(super) room_bytes: u32,
}

impl Submissions {
    pub(super) fn give_back_room(&self, bytes: usize) {
        self.room.add_permits(bytes);
    }
}

impl Drop for Submissions {
    fn drop(&mut self) {
        self.room.close();
    }
}

impl Proposer {
    pub(super) fn channel(counters: Arc<Counters>) -> (Self, Submissions) {
        let (submissions, incoming) = mpsc::channel(WAITING_MAX);
        let room = Arc::new(Semaphore::new(WAITING_BYTES_MAX));
        let must_drain = Arc::default();

        let proposer = Self {
            room: Arc::clone(&room),
            submissions,
            counters,
            must_drain: Arc::clone(&must_drain),
            given_up: Arc::default(),
        };
        (proposer, Submissions { incoming, room, must_drain })
    }

    /// Resolves when the proposer's task has ended.
    pub(crate) async fn stopped(&self) {
        self.submissions.closed().await;
    }

    pub(crate) fn has_stopped(&self) -> bool {
        self.submissions.is_closed()
    }

    /// How much of [`WAITING_BYTES_MAX`] is taken.
    pub fn waiting_bytes(&self) -> usize {
        WAITING_BYTES_MAX - self.room.available_permits()
    }

    /// Takes a place in the order of this node's requests: whatever is submitted later is decided later. The
    /// deadline also applies to the outcome. A request that is not droppable is sent even if its caller has gone
    /// by then, since others may be based on it.
    ///
    /// The request is moved out of `request`, and [`Submitted::outcome`] puts it back after a rejection.
    pub(crate) async fn submit<'p>(
        &'p self,
        request: &'p mut Request,
        is_droppable: bool,
        deadline: Instant,
    ) -> Result<Submitted<'p>, WriteError> {
        let counters = &*self.counters;
        let began = runtime::now();
        let (bytes, limit) = (request.bytes() as u64, REQUEST_BYTES_MAX as u64);
        if bytes > limit {
            return Err(count(counters, Rejection::RequestTooLarge { bytes, limit }.into()));
        }

        let room_bytes =
            (bytes as usize + request.reply_room_bytes()).clamp(REQUEST_BYTES_MIN, WAITING_BYTES_MAX) as u32;
        match self.room.try_acquire_many(room_bytes).map(SemaphorePermit::forget) {
            Ok(()) => {}
            // Boxed, so that the future of each write does not carry this rare one.
            Err(_) => Box::pin(self.wait_for_room(room_bytes, deadline)).await?,
        }

        // Nothing is awaited from here on, so a caller that is cancelled keeps no room.
        let sender = OutcomeSender::default();
        let outcome = sender.receiver();
        let caller = Caller { outcome: sender, is_withdrawn: false, deadline, room_bytes };
        let is_of_application = request.ops.iter().any(Op::is_of_application);
        self.submissions.try_send((std::mem::take(request), caller)).map_err(|_| WriteError::Stopped)?;
        Ok(Submitted {
            request,
            outcome,
            deadline,
            began,
            proposer: self,
            is_droppable,
            is_of_application,
            is_answered: false,
        })
    }

    async fn wait_for_room(&self, bytes: u32, deadline: Instant) -> Result<(), WriteError> {
        match runtime::until(deadline, self.room.acquire_many(bytes)).await {
            Some(room) => room.map(SemaphorePermit::forget).map_err(|_| WriteError::Stopped),
            None => Err(count(&self.counters, WriteError::Overloaded { waiting: WAITING_MAX })),
        }
    }
}

/// A request that has its place in the order.
pub struct Submitted<'p> {
    /// Where the request came from.
    request: &'p mut Request,
    outcome: OutcomeReceiver,
    deadline: Instant,
    began: Instant,
    proposer: &'p Proposer,
    /// Whether the request need not be sent once its caller has gone.
    is_droppable: bool,
    /// No call of the application waits for the store's own requests, or for a request that only reads.
    is_of_application: bool,
    is_answered: bool,
}

impl Drop for Submitted<'_> {
    fn drop(&mut self) {
        if self.is_answered || (self.is_droppable && self.outcome.give_up()) {
            return;
        }

        if self.outcome.abandon(|| self.is_of_application.then(|| self.proposer.given_up.note())) {
            self.proposer.must_drain.store(true, Ordering::Release);
        }
    }
}

impl Submitted<'_> {
    /// Waits until the write is applied on this node, or certainly will not be.
    ///
    /// # Cancel safety
    ///
    /// A dropped future may or may not have written.
    pub async fn outcome(&mut self) -> Result<Committed, WriteError> {
        let answer = runtime::until(self.deadline, &mut self.outcome).await;
        self.is_answered = answer.is_some();

        let counters = &*self.proposer.counters;
        let error = match answer {
            Some(Some(Ok(committed))) => {
                counters.writes_committed.add(1);
                counters.write_times.note(runtime::now() - self.began);
                return Ok(committed);
            }
            Some(Some(Err(failed))) => {
                let (error, request) = *failed;
                *self.request = request;
                error
            }
            // The replica stopped, or time ran out, with the request on its way.
            Some(None) if !self.outcome.give_up() => unknown("this node stopped before the answer came"),
            None if !self.outcome.give_up() => unknown("no answer came before the deadline"),
            Some(None) => WriteError::Stopped,
            None => WriteError::NoLeader,
        };
        Err(count(counters, error))
    }

    /// As [`outcome`](Self::outcome), but a request that was sent by its deadline gets `extension` more for its answer.
    pub(crate) async fn outcome_after_deadline(
        mut self,
        extension: Duration,
    ) -> Result<Committed, WriteError> {
        // The proposer keeps its own copy of the deadline, and fails the request if it comes to send the request later.
        self.deadline += extension;
        self.outcome().await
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
    use tabularaft_store::{LogIndex, OpResults};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_extension_lets_a_late_answer_arrive_and_does_not_delay_the_sending() {
        let (proposer, mut submissions) = Proposer::channel(Arc::default());
        let deadline = runtime::after(Duration::from_secs(5));
        let mut request = Request::one(Op::Nothing);
        let submitted = proposer.submit(&mut request, true, deadline).await.unwrap();

        let leader = async {
            let (_, caller) = submissions.incoming.recv().await.unwrap();
            assert_eq!(caller.deadline, deadline);
            assert!(caller.outcome.mark_sent(true));
            runtime::sleep(Duration::from_secs(20)).await;
            caller.outcome.send(Ok(Committed { index: LogIndex(7), results: OpResults::default() }));
        };
        let (outcome, ()) = tokio::join!(submitted.outcome_after_deadline(Duration::from_secs(30)), leader);

        assert_eq!(outcome.unwrap().index, LogIndex(7));
    }

    #[tokio::test(start_paused = true)]
    async fn a_rejected_request_goes_back_to_its_caller() {
        let (proposer, mut submissions) = Proposer::channel(Arc::default());
        let mut request = Request::one(Op::Barrier { token: 7 });
        let deadline = runtime::after(Duration::from_secs(5));
        let mut submitted = proposer.submit(&mut request, true, deadline).await.unwrap();

        let (sent, caller) = submissions.incoming.recv().await.unwrap();
        caller.outcome.send(Err(Box::new((Rejection::NoSuchTable(1).into(), sent))));

        submitted.outcome().await.unwrap_err();
        drop(submitted);
        assert!(matches!(request.ops[..], [Op::Barrier { token: 7 }]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_that_waits_for_room_learns_that_the_proposer_has_stopped() {
        let (proposer, submissions) = Proposer::channel(Arc::default());
        let deadline = runtime::after(Duration::from_secs(5));
        for _ in 0..WAITING_MAX {
            proposer.submit(&mut Request::one(Op::Nothing), true, deadline).await.unwrap();
        }

        let mut request = Request::one(Op::Nothing);
        let waiting = proposer.submit(&mut request, true, deadline);
        let (refused, ()) = tokio::join!(biased; waiting, async { drop(submissions) });

        assert!(matches!(refused, Err(WriteError::Stopped)));
    }
}
