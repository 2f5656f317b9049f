//! What this broker remembers of the queues that it has found full: above all, how long they have held up publishers.
//!
//! That time is a debt, and nobody waits for a queue whose debt has reached `queue_wait_ms`. A client pays it off with
//! the messages that it takes. So a fast one slows its publishers down and loses nothing, and a slow one does not.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// More full queues than these are not remembered.
const FULL_QUEUES_MAX: usize = 1 << 20;
/// What a client pays off with a message, and with each [`PAYMENT_BYTES`] of it.
const PAYMENT: Duration = Duration::from_millis(1);
const PAYMENT_BYTES: usize = 4 << 10;
/// A debt is forgotten when nobody has waited for so long.
const MEMORY: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct FullQueues(Mutex<HashMap<u64, FullQueue>>);

#[derive(Clone, Copy)]
pub(crate) struct FullQueue {
    /// The serial number of the oldest message when a publisher last gave up. While that stays, nobody waits.
    pub(crate) stalled_at: Option<u64>,
    /// When it was last searched for expired messages.
    pub(crate) searched_at_ms: u64,
    /// When the first of those that were left has expired.
    pub(crate) next_expiry_ms: u64,
    debt: Duration,
    charged_until: Instant,
}

impl FullQueue {
    fn new(now: Instant) -> Self {
        Self {
            stalled_at: None,
            searched_at_ms: 0,
            next_expiry_ms: 0,
            debt: Duration::ZERO,
            charged_until: now,
        }
    }

    pub(crate) fn debt(&self, now: Instant) -> Duration {
        if now.duration_since(self.charged_until) < MEMORY { self.debt } else { Duration::ZERO }
    }

    /// Publishers that wait at the same time count once.
    pub(crate) fn charge(&mut self, since: Instant, now: Instant) {
        let since = since.max(self.charged_until);
        (self.debt, self.charged_until) = (self.debt(since) + now.duration_since(since), now.max(since));
    }
}

impl FullQueues {
    pub(crate) fn get(&self, session: u64) -> Option<FullQueue> {
        self.0.lock().get(&session).copied()
    }

    /// Returns the state after the change.
    pub(crate) fn update(&self, session: u64, change: impl FnOnce(&mut FullQueue)) -> FullQueue {
        let mut all = self.0.lock();
        if all.len() >= FULL_QUEUES_MAX {
            all.clear();
        }
        let queue = all.entry(session).or_insert_with(|| FullQueue::new(Instant::now()));
        change(queue);
        *queue
    }

    /// A message of this size has left the queue.
    pub(crate) fn pay(&self, session: u64, bytes: usize) {
        if let Some(queue) = self.0.lock().get_mut(&session) {
            queue.debt = queue.debt.saturating_sub(PAYMENT * (1 + bytes / PAYMENT_BYTES) as u32);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_counts_once_and_is_paid_off_by_messages_or_forgotten() {
        let (queues, start, ms) = (FullQueues::default(), Instant::now(), Duration::from_millis);
        queues.update(1, |queue| *queue = FullQueue::new(start));
        for (since, now) in [(0, 60), (10, 100)] {
            queues.update(1, |queue| queue.charge(start + ms(since), start + ms(now)));
        }
        queues.pay(1, 2 * PAYMENT_BYTES);
        let debt_at = |now| queues.get(1).unwrap().debt(start + ms(now));
        assert_eq!([100, 60_000, 60_100].map(debt_at), [97, 97, 0].map(ms));
    }
}
