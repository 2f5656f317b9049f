//! The log of a program that runs a node.

use std::io::{self, IsTerminal};

use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

/// Logs what `RUST_LOG` selects: a level, and levels for modules, such as `info,tabularaft::raft=debug`.
///
/// # Panics
/// If the process has a subscriber of `tracing` already.
pub fn log_to_stderr() {
    // The Raft library logs each of its steps at level info.
    let default = || Targets::new().with_default(Level::INFO).with_target("openraft", Level::WARN);
    let chosen = std::env::var("RUST_LOG").map_or_else(|_| Ok(default()), |filter| filter.parse());
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal())
        // Reporting a failed write to a closed stderr would panic.
        .log_internal_errors(false);
    tracing_subscriber::registry()
        .with(lines)
        .with(chosen.as_ref().map_or_else(|_| default(), Clone::clone))
        .init();
    if let Err(error) = chosen {
        tracing::warn!(%error, "RUST_LOG is ignored: write it like info,tabularaft::raft=debug");
    }
}
