//! `cargo xtask compat`: programs, scripts and data of each release work with today's tree.

use std::time::Instant;

use super::build::Build;
use super::history::{self, Profile};
use super::list::{self, Release};
use super::{api, programs, trials};
use crate::{step, tidy};

const PARTS: [&str; 7] = ["fixtures", "lists", "builds", "api", "programs", "commands", "stored"];

/// Runs the named parts, or all. A part that fails does not stop the others.
///
/// `--short` does not grow with each release: it builds only the newest one, and those whose data no other program can
/// migrate. It still runs the programs and opens the data of all.
pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let is_short = words.contains(&"--short");
    let words: Vec<&str> = words.iter().copied().filter(|word| *word != "--short").collect();
    if let Some(word) = words.iter().find(|word| !PARTS.contains(word)) {
        return Err(format!("compat has no part {word}, but {}", PARTS.join(", ")));
    }
    let releases = list::read(&step::root())?;
    let newest = releases.last().ok_or("there is no release")?;
    let is_built = |release: &Release| !is_short || release == newest || release.needs_migration;
    let mut failed = Vec::new();
    for part in PARTS.into_iter().filter(|part| words.is_empty() || words.contains(part)) {
        let started = Instant::now();
        let outcome = match part {
            "fixtures" => tidy::check_fixtures(),
            "lists" => releases
                .iter()
                .filter(|release| *release == newest || release.api_list().is_file())
                .try_for_each(check_lists),
            _ => releases.iter().try_for_each(|release| {
                if is_built(release) { check(part, release) } else { check_unbuilt(part, release, newest) }
            }),
        };
        if !step::report(part, started, outcome) {
            failed.push(part);
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}

/// The API, the commands, the settings and the JSON fields, without a build of the release.
fn check_lists(release: &Release) -> Result<(), String> {
    let today = Build::of_today()?;
    let checked = [api::check_list(release, &today), trials::check_lists(release, &today)];

    let problems: Vec<String> = checked.into_iter().filter_map(Result::err).collect();
    if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
}

fn check(part: &str, release: &Release) -> Result<(), String> {
    if release.needs_migration && matches!(part, "api" | "commands") {
        return Ok(());
    }
    let old = history::build(release, Profile::Quick)?;
    if part == "builds" {
        return Ok(());
    }
    let today = Build::of_today()?;
    match part {
        "api" => api::check(release, &old, &today),
        "programs" => programs::check(release, &old, &today),
        "commands" => trials::run(release, &old, &today, &["interface::"]),
        _ if release.needs_migration => trials::run(release, &old, &today, &["migration::"]),
        _ => trials::run(release, &old, &today, &["stored::"]),
    }
}

/// The API and the commands of the newest release include this one's, and its part `stored` opens all archives.
fn check_unbuilt(part: &str, release: &Release, newest: &Release) -> Result<(), String> {
    if part != "programs" {
        return Ok(());
    }
    let old =
        Build::unbuilt(&history::source(release)?)?.completed_by(&history::build(newest, Profile::Quick)?);
    programs::check(release, &old, &Build::of_today()?)
}
