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
/// A program that uses the typed client through the API of the first release that has the client.
const CLIENT: &str = "tests/tests/releases/client_program.rs";
const LIST_TESTS: &str = "interface::every_";
const LIST_TESTS_MIN: usize = 4;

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
        let old = history::build(release, profile)?;
        let mut tests = command(release, &old, &Build::of_today()?)?;
        if release.has_client {
            add_program(&mut tests, "RELEASE_CLIENT", CLIENT, release, &old)?;
            tests.args(["typed_client::", "moving_shards::"]);
        }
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

/// Without the programs of the release, these tests read the release's stored lists.
pub(super) fn check_lists(release: &Release, today: &Build) -> Result<(), String> {
    // A filter that finds nothing passes, so a renamed test would drop out unnoticed.
    let listed = step::output(tests_of(release).args([LIST_TESTS, "--list"]))?;
    if listed.matches(LIST_TESTS).count() < LIST_TESTS_MIN {
        return Err(format!("fewer than {LIST_TESTS_MIN} tests have {LIST_TESTS} in their names"));
    }

    let mut tests = tests_of(release);
    add_program(&mut tests, "TODAYS_APPLICATION", APPLICATION, release, today)?;
    step::run(tests.env_remove("RELEASE_STORE_ADMIN").arg(LIST_TESTS))
}

fn tests_of(release: &Release) -> Command {
    let mut tests =
        step::cargo(&["test", "--workspace", "--no-fail-fast", "--test", "releases", "--test", "broker"]);
    tests.args(["--", "--include-ignored", "--nocapture"]).env("RELEASE", release.name());
    tests
}

fn command(release: &Release, old: &Build, today: &Build) -> Result<Command, String> {
    let mut tests = tests_of(release);
    tests.env("RELEASE_STORE_ADMIN", old.program("store-admin")?);
    if !release.needs_migration {
        tests.env("RELEASE_BROKER", old.program("broker")?);
        add_program(&mut tests, "RELEASE_APPLICATION", APPLICATION, release, old)?;
        add_program(&mut tests, "TODAYS_APPLICATION", APPLICATION, release, today)?;
    }
    Ok(tests)
}

/// Links a program with the libraries of a build, and names the program to the tests in this variable.
fn add_program(
    tests: &mut Command,
    variable: &str,
    source: &str,
    release: &Release,
    build: &Build,
) -> Result<(), String> {
    let folder = history::folder(release).join(variable.to_lowercase());
    fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let source = step::root().join(source);
    tests.env(variable, programs::link(build, build.package("tabularaft")?, &source, &folder)?);
    Ok(())
}
