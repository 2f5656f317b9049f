//! The simulated time, also for the log lines of the nodes.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use super::marks::{self, Marks};
use super::network::Host;

/// The simulated time in milliseconds.
#[derive(Debug, Clone, Default)]
pub(super) struct Clock(Arc<AtomicU64>);

thread_local! {
    /// The time and the machine of the current turn.
    static TURN: Cell<(u64, Host)> = const { Cell::new((0, 0)) };
}

impl Clock {
    pub(super) fn now_ms(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Advances by a millisecond and returns the new time.
    pub(super) fn tick(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// Attributes all further log lines to this machine.
pub(super) fn note_turn(now_ms: u64, host: Host) {
    TURN.set((now_ms, host));
}

struct SimulatedTime;

impl FormatTime for SimulatedTime {
    fn format_time(&self, out: &mut Writer<'_>) -> fmt::Result {
        let (now_ms, host) = TURN.get();
        write!(out, "{now_ms:>7} ms  machine {host}")
    }
}

/// Prints what nodes log from now on.
pub(super) fn print_log(filter: &str) {
    tracing_subscriber::fmt()
        .with_env_filter(marks::filter(filter))
        .with_timer(SimulatedTime)
        .with_ansi(false)
        .with_writer(std::io::stdout)
        .finish()
        .with(Marks)
        .init();
}
