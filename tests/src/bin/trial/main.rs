//! The long runs of `cargo xtask`, and their node processes. Each command parses the arguments after its name.

mod billing;

use std::process::ExitCode;

use tabularaft_tests::{chains, chaos, fleet, services, sim};

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some("sim") => sim::command(),
        Some("trips") => sim::round_trips::command(),
        Some("chains") => chains::command(),
        Some("chaos") => chaos::command(),
        Some("form") => fleet::command(),
        Some("services") => services::command(),
        Some("node") => billing::command(),
        _ => {
            eprintln!("usage: trial sim|trips|chains|chaos|form|services [--help]");
            ExitCode::from(2)
        }
    }
}
