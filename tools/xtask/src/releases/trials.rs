//! The tests that need the programs or the lists of a release, and `cargo xtask upgrade`.

use std::fs;
use std::process::Command;

use super::build::Build;
use super::history;
use super::list::{self, Release};
use crate::step;

/// A node with a lock, a job and a service.
const APPLICATION: &str = "tests/fixtures/releases/application.rs";
/// A program with a typed client.
const CLIENT: &str = "tests/fixtures/releases/client.rs";
const LIST_TESTS: &str = "interface::every_";
const LIST_TESTS_MIN: usize = 4;

/// Nodes and brokers go from the previous release to today's tree and back. With words, only the tests that have one
/// of them in their names.
pub(crate) fn upgrade(words: &[&str]) -> Result<(), String> {
    let releases = list::read(&step::root())?;
    let mut tests = tests_with_programs(releases.last().ok_or("there is no release")?)?;
    step::run(tests.arg("--test-threads=2").args(if words.is_empty() { &["upgrade::"] } else { words }))
}

/// The commands, the settings and the JSON fields in the release's lists still exist.
pub(super) fn check_lists(release: &Release) -> Result<(), String> {
    // A filter that finds nothing passes, so a renamed test would drop out unnoticed.
    let listed = step::output(tests_of(release).args([LIST_TESTS, "--list"]))?;
    if listed.matches(LIST_TESTS).count() < LIST_TESTS_MIN {
        return Err(format!("fewer than {LIST_TESTS_MIN} tests have {LIST_TESTS} in their names"));
    }

    let mut tests = tests_of(release);
    add_program(&mut tests, "TODAYS_APPLICATION", APPLICATION, release, &Build::of_today("releases")?)?;
    step::run(tests.arg(LIST_TESTS))
}

/// `store-admin migrate` converts the release's data, for which it needs the release's program.
pub(super) fn check_migration(release: &Release) -> Result<(), String> {
    let old = history::build(release)?;
    step::run(tests_of(release).env("RELEASE_STORE_ADMIN", old.program("store-admin")?).arg("migration::"))
}

/// Lets the release's programs write the archives and the lists that the release's folder of fixtures lacks.
pub(super) fn record(release: &Release) -> Result<(), String> {
    let mut tests = tests_with_programs(release)?;
    add_program(&mut tests, "RELEASE_APPLICATION", APPLICATION, release, &history::build(release)?)?;
    add_program(&mut tests, "TODAYS_APPLICATION", APPLICATION, release, &Build::of_today("releases")?)?;
    step::run(tests.env("TABULARAFT_WRITE_FIXTURES", "1").args([LIST_TESTS, "stored::"]))
}

/// The tests of `tests/tests/releases/` and of the broker, which the caller selects with filters.
fn tests_of(release: &Release) -> Command {
    let mut tests =
        step::cargo(&["test", "--workspace", "--no-fail-fast", "--test", "releases", "--test", "broker"]);
    tests.args(["--", "--include-ignored", "--nocapture"]).env("RELEASE", release.name());
    tests
}

fn tests_with_programs(release: &Release) -> Result<Command, String> {
    let old = history::build(release)?;
    let mut tests = tests_of(release);
    tests
        .env("RELEASE_STORE_ADMIN", old.program("store-admin")?)
        .env("RELEASE_BROKER", old.program("broker")?);
    add_program(&mut tests, "RELEASE_CLIENT", CLIENT, release, &old)?;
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
    let folder = history::folder(release);
    fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let program = folder.join(variable.to_lowercase());
    build.link(&step::root().join(source), &program)?;
    tests.env(variable, program);
    Ok(())
}
