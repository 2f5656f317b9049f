//! `cargo xtask broker`: the broker's scenarios at full size, with the clients of other projects, or under chaos.

use std::env;
use std::process::Command;

use crate::step;

const USAGE: &str = "usage: cargo xtask broker [--short | chaos [--minutes M] [--seed N]] [--release]";
const PYTHON_PACKAGE: &str = "paho-mqtt==2.1.0";
const JAVASCRIPT_PACKAGE: &str = "mqtt@5.17.0";
/// These run one at a time: they measure, and each needs most of the file descriptors of a process.
const MEASURED: [&str; 3] = ["scenarios::crowds", "scenarios::membership", "protocol::flood"];

pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let (release, words): (Vec<&str>, Vec<&str>) = words.iter().partition(|word| **word == "--release");
    let is_release = !release.is_empty();
    match words.as_slice() {
        [] => full_size(is_release),
        ["--short"] => reduced_size(is_release),
        ["chaos", options @ ..] => {
            step::run(tests(is_release).arg("scenarios::chaos").envs(chaos_variables(options)?))
        }
        _ => Err(USAGE.to_owned()),
    }
}

fn full_size(is_release: bool) -> Result<(), String> {
    let mut others = tests(is_release);
    install_clients(&mut others)?;
    others.arg("scenarios::").args(MEASURED.iter().flat_map(|name| ["--skip", name]));
    step::run(others.env("BROKER_SCALE", "full"))?;
    step::run(tests(is_release).args(MEASURED).arg("--test-threads=1").env("BROKER_SCALE", "full"))
}

/// Only the scenarios that `cargo test` ignores.
fn reduced_size(is_release: bool) -> Result<(), String> {
    let mut ignored = selected_tests(is_release, "--ignored");
    install_clients(&mut ignored)?;
    step::run(ignored.arg("scenarios::"))
}

fn tests(is_release: bool) -> Command {
    selected_tests(is_release, "--include-ignored")
}

/// Without `--release` it is the build of `cargo test --workspace`.
fn selected_tests(is_release: bool, selection: &str) -> Command {
    let mut command = step::cargo(&["test", "--workspace", "--test", "broker"]);
    command.args(is_release.then_some("--release")).args(["--", selection, "--nocapture"]);
    command
}

/// Installs the packages under the target folder, once, and lets `tests` find them.
fn install_clients(tests: &mut Command) -> Result<(), String> {
    let program = env::current_exe().map_err(|error| error.to_string())?;
    let dir = program.with_file_name("mqtt-clients");
    let (python, javascript) = (dir.join(PYTHON_PACKAGE), dir.join(JAVASCRIPT_PACKAGE));
    if !python.join("paho").try_exists().map_err(|error| error.to_string())? {
        let install = ["-m", "pip", "install", "--quiet", PYTHON_PACKAGE, "--target"];
        step::run(Command::new("python3").args(install).arg(&python))?;
    }
    if !javascript.join("package-lock.json").try_exists().map_err(|error| error.to_string())? {
        let install =
            ["install", "--ignore-scripts", "--no-audit", "--no-fund", JAVASCRIPT_PACKAGE, "--prefix"];
        step::run(Command::new("npm").args(install).arg(&javascript))?;
    }
    tests.env("PYTHONPATH", python).env("NODE_PATH", javascript.join("node_modules"));
    Ok(())
}

fn chaos_variables<'a>(options: &[&'a str]) -> Result<Vec<(&'static str, &'a str)>, String> {
    let variable = |option: &[&'a str]| match *option {
        ["--minutes", value] if value.parse().is_ok_and(|minutes: f64| minutes > 0.0) => {
            Ok(("BROKER_CHAOS_MINUTES", value))
        }
        ["--seed", value] if value.parse::<u64>().is_ok() => Ok(("BROKER_CHAOS_SEED", value)),
        _ => Err(USAGE.to_owned()),
    };
    options.chunks(2).map(variable).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_chaos_are_checked_before_anything_is_built() {
        let variables = chaos_variables(&["--seed", "7", "--minutes", "0.5"]).unwrap();
        assert_eq!(variables, [("BROKER_CHAOS_SEED", "7"), ("BROKER_CHAOS_MINUTES", "0.5")]);
        for wrong in [&["--seed"][..], &["--seed", "x"], &["--minutes", "0"], &["--hours", "1"]] {
            assert_eq!(chaos_variables(wrong), Err(USAGE.to_owned()));
        }
    }
}
