//! Numbers the requests of an incarnation so that a request after a rollback has no number of the lost future.
//!
//! ```text
//! snapshot -> request 41 is committed -> rollback -> another write is sent, gets no answer, and is sent again
//! unsafe: the write has number 41 too -> the leader takes it for a repetition, and answers with the stored outcome
//! safe:   the numbers skip with the time that has passed, so the write has another number
//! ```
//!
//! A random skip would not do, because the snapshot has the state of the generator too. The clock may return with the snapshot, and a
//! timer then makes a write at the very moment of a forgotten write. So after a pause, the skip depends on the request too.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tabularaft_store::{Incarnation, View};
use xxhash_rust::xxh3::xxh3_64;

use super::proof::are_checks_on;
use crate::write::Request;

/// One number is skipped for this many microseconds. Larger skips would cost memory, because the exactly-once window keeps
/// the outcomes of neighbouring numbers together.
const SKIP_MICROS: u128 = 16;

/// A shorter pause skips too few numbers to tell requests apart, and requests in quick succession pay for no digest.
const DIGEST_AFTER: Duration = Duration::from_millis(10);

/// Only the proposer takes numbers, and any task may look at them.
#[derive(Default)]
pub(crate) struct RequestNumbers {
    last: AtomicU64,
}

impl RequestNumbers {
    /// Skips the numbers for the time between two arrivals of requests. After a pause, a digest of `next` shortens the skip.
    pub(crate) fn skip(&self, since: Instant, until: Instant, next: &Request) {
        let pause = until.saturating_duration_since(since);
        let mut skipped = (pause.as_micros() / SKIP_MICROS) as u64;
        if pause >= DIGEST_AFTER {
            skipped -= xxh3_64(&postcard::to_io(next, Vec::new()).unwrap_or_default()) % (skipped / 2);
        }

        if are_checks_on() {
            self.advance(skipped);
        }
    }

    pub(crate) fn take(&self) -> u64 {
        self.advance(1)
    }

    /// Whether the view has a request of this incarnation whose number was not taken yet. The view must be older than this call.
    pub(crate) fn is_overtaken_in(&self, view: &View, own: Incarnation) -> bool {
        view.newest_request_of(own).is_some_and(|newest| newest > self.last.load(Ordering::Acquire))
    }

    fn advance(&self, by: u64) -> u64 {
        let last = self.last.load(Ordering::Relaxed) + by;
        self.last.store(last, Ordering::Release);
        last
    }
}
