//! Checks links and anchors with lychee. Links to other sites are not followed, so the check needs no network, and gives the
//! same result for the same commit.

use std::path::PathBuf;
use std::process::Command;

use crate::step;

/// Checks Markdown files, and the HTML pages in folders.
pub(crate) fn check(inputs: &[PathBuf]) -> Result<(), String> {
    let mut lychee = Command::new("lychee");
    lychee.args(["--offline", "--include-fragments", "--no-progress"]);
    // A script of rustdoc handles the anchors of source lines.
    lychee.args(["--exclude", r"\.rs\.html#"]);
    step::run(lychee.args(inputs))
        .map_err(|why| format!("{why}; if lychee is missing: `cargo install lychee --locked`"))
}
