//! The writes of this node that their callers have given up, and that may still take effect; see decision 0052.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::sync::watch;

#[derive(Default)]
pub(crate) struct GivenUpWrites {
    /// The length of `open.numbers`, for callers that take no lock.
    count: AtomicUsize,
    open: watch::Sender<OpenWrites>,
}

#[derive(Default)]
struct OpenWrites {
    next: u64,
    numbers: BTreeSet<u64>,
}

/// A write that was given up. Whoever carries the write out drops this once the write has its outcome.
pub(crate) struct GivenUpWrite {
    of: Arc<GivenUpWrites>,
    number: u64,
}

/// The caller's end of a write that another thread carries out. Dropping this end first gives the write up.
pub(crate) struct AwaitedWrite<'a> {
    of: &'a Arc<GivenUpWrites>,
    shared: Arc<OnceLock<GivenUpWrite>>,
}

impl GivenUpWrites {
    pub(crate) fn is_empty(&self) -> bool {
        self.count.load(Ordering::Acquire) == 0
    }

    /// Waits for the writes that were given up so far. Later ones are not awaited, so that no caller starves.
    pub(crate) async fn until_ended(&self) {
        let mut open = self.open.subscribe();
        let end = open.borrow().next;
        drop(open.wait_for(|open| open.numbers.first().is_none_or(|oldest| *oldest >= end)).await);
    }

    pub(super) fn note(self: &Arc<Self>) -> GivenUpWrite {
        let mut number = 0;
        self.change(|open| {
            number = open.next;
            open.next += 1;
            open.numbers.insert(number);
        });
        GivenUpWrite { of: Arc::clone(self), number }
    }

    /// The caller's end of a write, and what the other thread holds until the write has its outcome.
    pub(crate) fn hand_over(self: &Arc<Self>) -> (AwaitedWrite<'_>, impl Send + 'static) {
        let shared = Arc::default();
        (AwaitedWrite { of: self, shared: Arc::clone(&shared) }, shared)
    }

    fn change(&self, change: impl FnOnce(&mut OpenWrites)) {
        self.open.send_modify(|open| {
            change(open);
            self.count.store(open.numbers.len(), Ordering::Release);
        });
    }
}

impl Drop for GivenUpWrite {
    fn drop(&mut self) {
        self.of.change(|open| _ = open.numbers.remove(&self.number));
    }
}

impl Drop for AwaitedWrite<'_> {
    fn drop(&mut self) {
        if Arc::strong_count(&self.shared) > 1 {
            self.shared.get_or_init(|| self.of.note());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn a_caller_waits_only_for_the_writes_that_were_given_up_before() {
        let writes = Arc::<GivenUpWrites>::default();
        let earlier = writes.note();
        let mut waiting = pin!(writes.until_ended());
        assert!(waiting.as_mut().now_or_never().is_none());

        let _later = writes.note();
        drop(earlier);

        assert!(waiting.now_or_never().is_some() && !writes.is_empty());
    }

    #[test]
    fn a_write_of_another_thread_is_open_only_from_its_callers_end_to_its_own() {
        let writes = Arc::<GivenUpWrites>::default();
        let (awaited, under_way) = writes.hand_over();
        assert!(writes.is_empty());

        drop(awaited);
        assert!(!writes.is_empty());

        drop(under_way);
        assert!(writes.is_empty());
    }
}
