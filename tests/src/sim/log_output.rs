//! The log of simulated nodes, with the simulated time and the machine in each line.

use std::fmt;

use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use super::clock;
use super::marks::{self, Marks};

struct SimulatedTime;

impl FormatTime for SimulatedTime {
    fn format_time(&self, out: &mut Writer<'_>) -> fmt::Result {
        let (now_ms, host) = clock::running();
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
