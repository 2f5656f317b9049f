//! Notices that this process has not run for a while, as in a frozen virtual machine.
//!
//! After a stall, the sockets hold input of any age, and the tasks wake in any order. So each task asks for itself
//! whether there was a stall, and does not rely on the task that ticks to wake first.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::Node;
use tokio::time::Instant;

/// Ticks that are so far apart are a stall. During a shorter pause, no other broker stops waiting for this broker.
pub(crate) const STALL_MIN: Duration = Duration::from_secs(1);
/// Ticks that are so far apart are a pause, during which a client may have moved on.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(250);
/// For so long after a stall, the broker may still be reading what has arrived during the stall.
pub(crate) const RECOVERY_TIME: Duration = Duration::from_secs(1);

/// A point in time, by this process's clock and by the store's versions.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    pub(crate) at: Instant,
    /// A record up to this version was written earlier. A record with a higher version may have been written later.
    pub(crate) version: u64,
}

impl Moment {
    fn now(node: &Node) -> Self {
        let version = node.view().map_or(0, |view| view.logical_time());
        Self { at: Instant::now(), version }
    }
}

pub(crate) struct StallDetector {
    node: Node,
    began: Instant,
    /// Counted from `began`. Each batch of messages reads this field, so it has no lock.
    last_tick_ms: AtomicU64,
    ticks: Mutex<Ticks>,
}

struct Ticks {
    /// The last tick before a pause, until `irregular_until`. Otherwise the last tick.
    last_regular: Moment,
    irregular_until: Instant,
    recovers_until: Instant,
}

impl StallDetector {
    pub(crate) fn new(node: Node) -> Self {
        let now = Moment::now(&node);
        let ticks = Mutex::new(Ticks { last_regular: now, irregular_until: now.at, recovers_until: now.at });
        Self { node, began: now.at, last_tick_ms: AtomicU64::new(0), ticks }
    }

    /// To be called ten times a second. `on_stall` runs while the tick still counts as overdue.
    pub(crate) fn tick(&self, on_stall: impl FnOnce()) {
        // The moment comes before the check, so a regular moment never lies after an unnoticed stall.
        let now = Moment::now(&self.node);
        let mut ticks = self.ticks.lock();
        let silence = self.since_last_tick();
        if silence >= STALL_MIN {
            ticks.recovers_until = Instant::now() + RECOVERY_TIME;
            on_stall();
        }

        if silence >= PAUSE_MIN {
            ticks.irregular_until = ticks.irregular_until.max(Instant::now() + silence.min(RECOVERY_TIME));
        } else if now.at >= ticks.irregular_until {
            ticks.last_regular = now;
        }

        self.last_tick_ms.store((now.at - self.began).as_millis() as u64, Ordering::Release);
    }

    /// Whether a stall has ended, and no tick has followed yet.
    pub(crate) fn is_tick_overdue(&self) -> bool {
        self.since_last_tick() >= STALL_MIN
    }

    fn since_last_tick(&self) -> Duration {
        let last_tick = Duration::from_millis(self.last_tick_ms.load(Ordering::Acquire));
        self.began.elapsed().saturating_sub(last_tick)
    }

    pub(crate) fn is_recovering(&self) -> bool {
        self.is_tick_overdue() || Instant::now() < self.ticks.lock().recovers_until
    }

    /// The earliest moment at which a connection that is accepted now may have reached this machine.
    pub(crate) fn earliest_arrival(&self) -> Moment {
        let now = Moment::now(&self.node);
        let ticks = self.ticks.lock();
        if self.since_last_tick() >= PAUSE_MIN || now.at < ticks.irregular_until {
            ticks.last_regular
        } else {
            now
        }
    }
}
