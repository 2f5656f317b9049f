//! The tests that need the programs of a release, and `cargo xtask upgrade`.

use std::fs;
use std::process::Command;

use super::build::Build;
use super::history::{self, Profile};
use super::list::{self, Release};
use super::programs;
use crate::step;

/// A program that uses locks, jobs and services through the API of the first release.
const APPLICATION: &str = "tests/fixtures/releases/application.rs";

/// Rolling upgrades between each release and today's tree. The short form takes only the newest release, and
/// measures no failover.
pub(crate) fn upgrade(words: &[&str]) -> Result<(), String> {
    let (profile, filters): (_, &[&str]) = match words {
        [] => (Profile::AsTests, &["rolling::", "failover::", "--test-threads=1"]),
        ["--short"] => (Profile::Quick, &["rolling::", "--test-threads=2"]),
        _ => return Err("usage: cargo xtask upgrade [--short]".to_owned()),
    };
    let releases = list::read(&step::root())?;
    let count = if profile == Profile::Quick { 1 } else { releases.len() };
    for release in releases.iter().rev().take(count).filter(|release| !release.needs_migration) {
        let mut tests = command(release, &history::build(release, profile)?, &Build::of_today()?)?;
        step::run(
            tests.args(filters).envs((profile == Profile::AsTests).then_some(("UPGRADE_IS_MEASURED", "1"))),
        )?;
    }
    Ok(())
}

/// Runs the tests of `tests/tests/releases/` and of the broker that the filters select.
pub(super) fn run(release: &Release, old: &Build, today: &Build, filters: &[&str]) -> Result<(), String> {
    step::run(command(release, old, today)?.args(filters))
}

fn command(release: &Release, old: &Build, today: &Build) -> Result<Command, String> {
    let mut tests =
        step::cargo(&["test", "--workspace", "--no-fail-fast", "--test", "releases", "--test", "broker"]);
    tests.args(["--", "--include-ignored", "--nocapture"]);
    tests.env("RELEASE", release.name()).env("RELEASE_STORE_ADMIN", old.program("store-admin")?);
    if !release.needs_migration {
        tests.env("RELEASE_BROKER", old.program("broker")?);
        add_application(&mut tests, "RELEASE_APPLICATION", release, old)?;
        add_application(&mut tests, "TODAYS_APPLICATION", release, today)?;
    }
    Ok(tests)
}

fn add_application(
    tests: &mut Command,
    variable: &str,
    release: &Release,
    build: &Build,
) -> Result<(), String> {
    let folder = history::folder(release).join(variable.to_lowercase());
    fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let source = step::root().join(APPLICATION);
    tests.env(variable, programs::link(build, build.package("tabularaft")?, &source, &folder)?);
    Ok(())
}
