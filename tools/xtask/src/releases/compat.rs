//! `cargo xtask compat`: what was written for the previous release works with today's tree.

use std::time::Instant;

use super::list::{self, Release};
use super::{history, programs, trials};
use crate::step;

const CHECKS: [&str; 3] = ["lists", "programs", "migration"];
/// These parts check nothing, and run only if they are named.
const CHORES: [&str; 2] = ["builds", "record"];

/// Runs the named parts, or all checks. A part that fails does not stop the others.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let is_short = words.contains(&"--short");
    let words: Vec<&str> = words.iter().copied().filter(|word| *word != "--short").collect();
    let parts = [&CHECKS[..], &CHORES].concat();
    if let Some(word) = words.iter().find(|word| !parts.contains(word)) {
        return Err(format!("compat has no part {word}, but {}", parts.join(", ")));
    }

    let releases = list::read(&step::root())?;
    let previous = releases.last().ok_or("there is no release")?;
    let migrated: Vec<&Release> = releases.iter().filter(|release| release.needs_migration).collect();
    let mut failed = Vec::new();
    for part in if words.is_empty() { CHECKS.to_vec() } else { words } {
        let started = Instant::now();
        let outcome = match part {
            "lists" => trials::check_lists(previous),
            "programs" => programs::check(previous, is_short),
            "migration" => migrated.iter().copied().try_for_each(trials::check_migration),
            "builds" => migrated.iter().chain([&previous]).try_for_each(|it| history::build(it).map(drop)),
            _ => trials::record(previous),
        };
        if !step::report(part, started, outcome) {
            failed.push(part);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}
