//! `cargo xtask compat`: programs, scripts and data of each release work with today's tree.

use std::time::Instant;

use super::build::Build;
use super::history::{self, Profile};
use super::list::{self, Release};
use super::{api, programs, trials};
use crate::{step, tidy};

const PARTS: [&str; 6] = ["fixtures", "builds", "api", "programs", "commands", "stored"];

/// Runs the named parts, or all. A part that fails does not stop the others.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    if let Some(word) = words.iter().find(|word| !PARTS.contains(word)) {
        return Err(format!("compat has no part {word}, but {}", PARTS.join(", ")));
    }
    let releases = list::read(&step::root())?;
    let mut failed = Vec::new();
    for part in PARTS.into_iter().filter(|part| words.is_empty() || words.contains(part)) {
        let started = Instant::now();
        let outcome = match part {
            "fixtures" => tidy::check_fixtures(),
            "builds" => {
                releases.iter().try_for_each(|release| history::build(release, Profile::Quick).map(drop))
            }
            _ => releases.iter().try_for_each(|release| check(part, release)),
        };
        if !step::report(part, started, outcome) {
            failed.push(part);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}

fn check(part: &str, release: &Release) -> Result<(), String> {
    if release.needs_migration && matches!(part, "api" | "commands") {
        return Ok(());
    }
    let (old, today) = (history::build(release, Profile::Quick)?, Build::of_today()?);
    match part {
        "api" => api::check(release, &old, &today),
        "programs" => programs::check(release, &old, &today),
        "commands" => trials::run(release, &old, &today, &["interface::"]),
        _ if release.needs_migration => trials::run(release, &old, &today, &["migration::"]),
        _ => trials::run(release, &old, &today, &["stored::"]),
    }
}
