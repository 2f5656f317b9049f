//! Tests, or parts of them, that this machine cannot run.

use std::io::Write as _;
use std::process::Command;

/// Reports what is missing. `.ci/run` installs everything that can be installed, and fails if a test still reports
/// this.
pub fn skipped_without(missing: &str) {
    // Bypasses the captured output of the test, which is hidden when the test passes.
    let _ = writeln!(std::io::stderr(), "skipped: no {missing}");
}

/// Whether the program is installed. If not, the test is reported as skipped.
pub fn has_program(program: &str) -> bool {
    Command::new(program).arg("--version").output().inspect_err(|_| skipped_without(program)).is_ok()
}
