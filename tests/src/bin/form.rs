//! `form`: trials of formation, failure detection and rolling restarts. `cargo xtask form` calls it.

use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    tabularaft_tests::fleet::command(&arguments)
}
