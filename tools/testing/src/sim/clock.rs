//! The simulated time, also for the log lines of the nodes.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::network::Host;

/// The simulated time in milliseconds.
#[derive(Debug, Clone, Default)]
pub struct Clock(Arc<AtomicU64>);

thread_local! {
    /// The time and the machine that runs.
    static RUNNING: Cell<(u64, Host)> = const { Cell::new((0, 0)) };
}

impl Clock {
    pub fn now_ms(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Advances by a millisecond and returns the new time.
    pub fn tick(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// Attributes all further log lines to this machine.
pub fn note_running(now_ms: u64, host: Host) {
    RUNNING.set((now_ms, host));
}

/// The time in milliseconds and the machine that runs, for log lines.
pub fn running() -> (u64, Host) {
    RUNNING.get()
}
