//! What a caller and the proposer share of one request: whether it was sent, and its outcome.
//!
//! Once a request may have reached the leader, a missing outcome means unknown, not rejected. The caller that gives up and
//! the proposer that sends agree under one lock, so a request that was reported as not written is never sent.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use parking_lot::Mutex;

use super::given_up::GivenUpWrite;
use super::request::{Committed, Request};
use crate::error::WriteError;

/// A request that has failed goes back to its caller, who may change it and submit it again.
pub(super) type Outcome = Result<Committed, Box<(WriteError, Request)>>;

#[derive(Default)]
struct Slot {
    stage: Stage,
    outcome: Option<Outcome>,
    /// The proposer is done with the request, or has stopped.
    has_ended: bool,
    /// The caller has gone on without the outcome.
    is_abandoned: bool,
    /// Ends with the slot, and so when the proposer is done with the request.
    given_up: Option<GivenUpWrite>,
    caller: Option<Waker>,
}

#[derive(Default, PartialEq)]
enum Stage {
    #[default]
    Waits,
    Sent,
    GivenUp,
}

/// The proposer's end. Dropping it wakes the caller.
#[derive(Default)]
pub(super) struct OutcomeSender(Arc<Mutex<Slot>>);

/// The caller's end. It resolves to `None` if the proposer has stopped without an outcome.
pub(super) struct OutcomeReceiver(Arc<Mutex<Slot>>);

impl OutcomeSender {
    pub(super) fn receiver(&self) -> OutcomeReceiver {
        OutcomeReceiver(Arc::clone(&self.0))
    }

    /// Whether the caller has gone on without the outcome.
    pub(super) fn is_abandoned(&self) -> bool {
        self.0.lock().is_abandoned
    }

    /// Whether the request is to be sent now. A request that was sent once is sent until it has an outcome.
    pub(super) fn mark_sent(&self, may_be_first: bool) -> bool {
        let mut slot = self.0.lock();
        if slot.stage == Stage::Waits && may_be_first {
            slot.stage = Stage::Sent;
        }
        slot.stage == Stage::Sent
    }

    pub(super) fn send(self, outcome: Outcome) {
        self.0.lock().outcome = Some(outcome);
    }
}

impl Drop for OutcomeSender {
    fn drop(&mut self) {
        let mut slot = self.0.lock();
        slot.has_ended = true;
        let caller = slot.caller.take();

        // The caller may run at once, and needs the lock.
        drop(slot);
        if let Some(caller) = caller {
            caller.wake();
        }
    }
}

impl OutcomeReceiver {
    /// Notes that the caller goes on, and calls `note` if the request may still take effect. Returns whether the request
    /// is on its way without an outcome.
    pub(super) fn abandon(&self, note: impl FnOnce() -> Option<GivenUpWrite>) -> bool {
        let mut slot = self.0.lock();
        slot.is_abandoned = true;
        if slot.stage != Stage::GivenUp && !slot.has_ended {
            slot.given_up = note();
        }
        slot.stage == Stage::Sent && !slot.has_ended
    }

    /// Gives the request up. Returns whether it was never sent; then it never will be.
    pub(super) fn give_up(&self) -> bool {
        let mut slot = self.0.lock();
        if slot.stage == Stage::Waits {
            slot.stage = Stage::GivenUp;
        }
        slot.stage == Stage::GivenUp
    }
}

impl Future for OutcomeReceiver {
    type Output = Option<Outcome>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        // A task whose outcomes are always there already must still let the other tasks of its runtime run.
        let budget = ready!(tokio::task::coop::poll_proceed(context));
        let mut slot = self.0.lock();
        if slot.has_ended || slot.outcome.is_some() {
            budget.made_progress();
            return Poll::Ready(slot.outcome.take());
        }

        // The former waker is dropped after the lock is released, since that may drop a task.
        let former = slot.caller.replace(context.waker().clone());
        drop(slot);
        drop(former);
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_was_given_up_is_never_sent() {
        let sender = OutcomeSender::default();
        assert!(sender.receiver().give_up());
        assert!(!sender.mark_sent(true));
    }

    #[test]
    fn a_request_that_was_sent_cannot_be_given_up_and_is_sent_again_however_late() {
        let sender = OutcomeSender::default();
        assert!(!sender.mark_sent(false));
        assert!(sender.mark_sent(true));
        assert!(!sender.receiver().give_up());
        assert!(sender.mark_sent(false));
    }

    #[tokio::test]
    async fn a_waiting_caller_learns_that_the_proposer_has_stopped() {
        let sender = OutcomeSender::default();
        let receiver = sender.receiver();

        let (outcome, ()) = tokio::join!(biased; receiver, async { drop(sender) });

        assert!(outcome.is_none());
    }
}
