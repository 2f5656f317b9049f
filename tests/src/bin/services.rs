//! `services`: trials of names, calls, locks and singletons, and their node process. `cargo xtask services` calls it.

use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    tabularaft_tests::services::command(&arguments)
}
