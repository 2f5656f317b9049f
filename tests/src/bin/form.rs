//! `form`: trials of formation, failure detection and rolling restarts. `cargo xtask form` calls it.

use std::process::ExitCode;

fn main() -> ExitCode {
    tabularaft_tests::fleet::command()
}
