//! `services`: trials of names, calls, locks and singletons, and their node process. `cargo xtask services` calls it.

use std::process::ExitCode;

fn main() -> ExitCode {
    tabularaft_tests::services::command()
}
