//! The writes that all `no_wait` handles of a node have accepted, and that have no outcome yet. A clean stop waits for them.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use std::time::Instant;
use tabularaft_engine::base::runtime;
use tokio::sync::Notify;

#[derive(Default)]
pub(crate) struct QueuedWrites {
    count: AtomicU64,
    is_closed: AtomicBool,
    emptied: Notify,
}

impl QueuedWrites {
    /// Whether one more write is accepted. It is counted first, so [`complete`](Self::complete) either waits for it or refuses it.
    pub(crate) fn accept(&self) -> bool {
        self.count.fetch_add(1, Ordering::SeqCst);
        let is_closed = self.is_closed.load(Ordering::SeqCst);
        if is_closed {
            self.conclude(1);
        }
        !is_closed
    }

    pub(crate) fn conclude(&self, writes: u64) {
        if self.count.fetch_sub(writes, Ordering::SeqCst) == writes {
            self.emptied.notify_waiters();
        }
    }

    /// Refuses further writes, and waits for the outcomes of the accepted ones.
    pub(crate) async fn complete(&self, deadline: Instant) {
        self.is_closed.store(true, Ordering::SeqCst);
        loop {
            let emptied = pin!(self.emptied.notified());
            if self.count.load(Ordering::SeqCst) == 0 || runtime::until(deadline, emptied).await.is_none() {
                return;
            }
        }
    }

    pub(crate) fn reopen(&self) {
        self.is_closed.store(false, Ordering::SeqCst);
    }
}
