//! The calls that wait for one service, and those that run.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft_engine::base::executor::Executor;

/// A call: its handler, and the reply.
pub(super) type CallFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

#[derive(Debug, Clone, Copy)]
pub(super) struct MailboxLimits {
    pub(super) concurrency: usize,
    pub(super) calls: usize,
    pub(super) bytes: usize,
}

pub(super) struct Mailbox {
    limits: MailboxLimits,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// With the sizes of their requests.
    waiting: VecDeque<(usize, CallFuture)>,
    /// The calls that wait or run, and their bytes.
    admitted: usize,
    bytes: usize,
    /// Invariant: `running <= concurrency`.
    running: usize,
    /// At most one task starts calls, so they start in order. An idle service has none.
    is_starting: bool,
    overloaded: u64,
}

impl Mailbox {
    pub(super) fn new(limits: MailboxLimits) -> Arc<Self> {
        Arc::new(Self { limits, state: Mutex::default() })
    }

    /// Reserves room for a call, which must then be pushed. One call always fits.
    pub(super) fn admit(&self, bytes: usize) -> bool {
        let (mut state, limits) = (self.state.lock(), self.limits);
        let fits = state.admitted == 0
            || (state.admitted < limits.concurrency.saturating_add(limits.calls)
                && state.bytes + bytes <= limits.bytes);
        if fits {
            (state.admitted, state.bytes) = (state.admitted + 1, state.bytes + bytes);
        } else {
            state.overloaded += 1;
        }
        fits
    }

    pub(super) fn push(self: &Arc<Self>, executor: &Executor, bytes: usize, call: CallFuture) {
        self.change(executor, |state| state.waiting.push_back((bytes, call)));
    }

    /// How many calls run, how many wait, and how many were refused.
    pub(super) fn counts(&self) -> (usize, usize, u64) {
        let state = self.state.lock();
        (state.running, state.waiting.len(), state.overloaded)
    }

    fn finish(self: &Arc<Self>, executor: &Executor, bytes: usize) {
        self.change(executor, |state| {
            (state.running, state.admitted, state.bytes) =
                (state.running - 1, state.admitted - 1, state.bytes - bytes)
        });
    }

    fn change(self: &Arc<Self>, executor: &Executor, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        change(&mut state);
        if !state.waiting.is_empty()
            && state.running < self.limits.concurrency
            && !std::mem::replace(&mut state.is_starting, true)
        {
            drop(state);
            executor.spawn_unboxed(Arc::clone(self).start_calls(executor.clone()));
        }
    }

    fn next(&self) -> Option<(usize, CallFuture)> {
        let mut state = self.state.lock();
        let next = if state.running < self.limits.concurrency { state.waiting.pop_front() } else { None };
        state.is_starting = next.is_some();
        state.running += usize::from(next.is_some());
        next
    }

    /// Each call runs here until it first waits, and in a task of its own from then on.
    async fn start_calls(self: Arc<Self>, executor: Executor) {
        while let Some((bytes, mut call)) = self.next() {
            let mut polled = futures::poll!(&mut call);
            // The calls before may have used up tokio's budget. Then this one has stopped before it has queued for a mutex, and
            // the next one would pass it. If it uses up a whole budget too, it has asked to yield.
            if polled.is_pending() && !tokio::task::coop::has_budget_remaining() {
                tokio::task::yield_now().await;
                polled = futures::poll!(&mut call);
            }
            if polled.is_ready() {
                self.finish(&executor, bytes);
            } else {
                let (mailbox, own) = (Arc::clone(&self), executor.clone());
                executor.spawn_unboxed(async move {
                    call.await;
                    mailbox.finish(&own, bytes);
                });
            }
            tokio::task::coop::consume_budget().await;
        }
    }
}
