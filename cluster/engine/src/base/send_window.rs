//! When the next batch of writes, log entry, append or round of reads may leave.
//!
//! Nearby, a few messages in flight keep the receiver busy, and more would only make the batches smaller. Across a
//! distance, work that finds those few places taken would wait for much of a round trip. So the window has a further place
//! for each millisecond that even the quickest answer takes, and spreads the messages over that time:
//!
//! ```text
//! 4 places, 40 ms:      ||||................||||................    a write waits for up to 40 ms
//! with further places:  |||| | | | | | | | | | | | | | | | | | |    a write waits for up to 2 ms
//! ```

use std::time::{Duration, Instant};

use super::quickest::QuickestAnswer;
use super::runtime;

/// The least time between two messages in further places. A receiver that answers within this time is near.
pub(crate) const SPACING_MIN: Duration = Duration::from_millis(2);
/// Over a long distance, this many messages are spread over the time of an answer.
const MESSAGES_PER_TRIP: u32 = 40;

#[derive(Clone, Copy)]
pub(crate) struct SendLimits {
    /// So many messages may always be in flight.
    pub(crate) messages_min: usize,
    pub(crate) messages_max: usize,
    /// No further place is taken while so much is in flight.
    pub(crate) bytes_max: usize,
}

pub(crate) struct SendWindow {
    limits: SendLimits,
    messages: usize,
    bytes: usize,
    sent_at: Instant,
    quickest: QuickestAnswer,
}

/// The place of a message in flight.
#[must_use = "it has to be given back"]
#[derive(Clone, Copy)]
pub(crate) struct WindowPlace {
    sent_at: Instant,
    bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NextSend {
    Now,
    At(Instant),
    AfterAnswer,
}

impl NextSend {
    /// For a timer.
    pub(crate) fn instant(self) -> Option<Instant> {
        if let Self::At(at) = self { Some(at) } else { None }
    }
}

impl SendWindow {
    pub(crate) fn new(limits: SendLimits) -> Self {
        Self { limits, messages: 0, bytes: 0, sent_at: runtime::now(), quickest: QuickestAnswer::default() }
    }

    /// For messages that an earlier window has spread already.
    pub(crate) fn has_place(&self) -> bool {
        let SendLimits { messages_min, messages_max, bytes_max } = self.limits;
        let Some(further) = self.messages.checked_sub(messages_min) else { return true };

        let distance_ms = self.quickest.get().saturating_sub(SPACING_MIN).as_millis() as usize;
        further < distance_ms && self.messages < messages_max && self.bytes < bytes_max
    }

    pub(crate) fn next_send(&self) -> NextSend {
        if self.messages < self.limits.messages_min {
            return NextSend::Now;
        }
        if !self.has_place() {
            return NextSend::AfterAnswer;
        }

        let due = self.sent_at + SPACING_MIN.max(self.quickest.get() / MESSAGES_PER_TRIP);
        if due <= runtime::now() { NextSend::Now } else { NextSend::At(due) }
    }

    pub(crate) fn take_place(&mut self, bytes: usize) -> WindowPlace {
        self.messages += 1;
        self.bytes += bytes;
        self.sent_at = runtime::now();
        WindowPlace { sent_at: self.sent_at, bytes }
    }

    /// A failure says nothing about the distance.
    pub(crate) fn give_back(&mut self, place: WindowPlace, has_succeeded: bool) {
        self.messages -= 1;
        self.bytes -= place.bytes;
        if has_succeeded {
            self.quickest.note(place.sent_at, runtime::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// How many messages leave for a receiver that hangs after these answers.
    async fn places_after(answers_ms: &[u64], bytes: usize) -> usize {
        let mut window = SendWindow::new(SendLimits { messages_min: 4, messages_max: 50, bytes_max: 1_000 });
        for took_ms in answers_ms {
            let place = window.take_place(bytes);
            advance(runtime::ms(*took_ms)).await;
            window.give_back(place, true);
        }

        loop {
            match window.next_send() {
                NextSend::Now => _ = window.take_place(bytes),
                NextSend::At(at) => advance(at - runtime::now()).await,
                NextSend::AfterAnswer => return window.messages,
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_distance_adds_places_and_only_within_the_limits() {
        assert_eq!(places_after(&[], 1).await, 4);
        assert_eq!(places_after(&[1, 900], 1).await, 4);
        assert_eq!(places_after(&[12], 1).await, 14);
        assert_eq!(places_after(&[900], 1).await, 50);
        assert_eq!(places_after(&[900], 100).await, 10);
        assert_eq!(places_after(&[1, 6_000, 6_000], 1).await, 50);
    }
}
