//! A session as its own node sees it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Instant;

use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::system::records::LockTicket;
use tokio::sync::watch;

/// While it is valid by this node's clock, it has not expired in the log. Once invalid, it stays so.
pub(crate) struct LockSession {
    pub(crate) id: u64,
    valid_until: Mutex<Instant>,
    ended: watch::Sender<bool>,
    tickets: AtomicU64,
}

impl LockSession {
    pub(super) fn new(id: u64, valid_until: Instant) -> Self {
        Self {
            id,
            valid_until: Mutex::new(valid_until),
            ended: watch::Sender::new(false),
            tickets: AtomicU64::new(0),
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        let valid_until = self.valid_until.lock();
        runtime::now() < *valid_until
    }

    /// Runs `work`, and checks the lease before each poll; `None` if it has ended. The end of the session does not wake it.
    pub(crate) async fn while_valid<T>(self: Arc<Self>, work: impl Future<Output = T>) -> Option<T> {
        let has_ended =
            std::future::poll_fn(|_| if self.is_valid() { Poll::Pending } else { Poll::Ready(()) });
        runtime::unless(has_ended, work).await
    }

    pub(super) fn valid_until(&self) -> Instant {
        *self.valid_until.lock()
    }

    pub(super) fn extend(&self, until: Instant) {
        let mut valid_until = self.valid_until.lock();
        if runtime::now() < *valid_until {
            *valid_until = until;
        }
    }

    pub(crate) fn end(&self) {
        self.extend(runtime::now());
        self.ended.send_replace(true);
    }

    pub(super) async fn ended(&self) {
        let _ = self.ended.subscribe().wait_for(|ended| *ended).await;
    }

    pub(super) fn ticket(&self, delay_ms: u64) -> LockTicket {
        LockTicket { session: self.id, number: self.tickets.fetch_add(1, Ordering::Relaxed), delay_ms }
    }
}
