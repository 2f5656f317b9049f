//! One program run from the root of the repository.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

/// The root of the repository: two folders above this package, wherever cargo was called from.
pub(crate) fn root() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.ancestors().nth(2).unwrap_or(package).to_path_buf()
}

/// The folder in which cargo builds.
pub(crate) fn target_folder() -> PathBuf {
    root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// A cargo command. It uses the cargo that runs this program, so that a toolchain chosen on the command line
/// applies here too.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments);
    in_root(command)
}

/// Lets a command, which may call cargo, run in the root of the repository.
pub(crate) fn in_root(mut command: Command) -> Command {
    command.current_dir(root());
    // `cargo run` has set these for this program. Build scripts watch them, and would make cargo build all again.
    for name in env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}

/// Runs `command` to its end. Its output goes straight to the terminal.
pub(crate) fn run(command: &mut Command) -> Result<(), String> {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("{} ended with {status}", shown(command))),
        Err(error) => Err(format!("{} did not start: {error}", shown(command))),
    }
}

/// Runs `command` to its end and returns its stdout. Its stderr goes straight to the terminal.
pub(crate) fn output(command: &mut Command) -> Result<String, String> {
    match command.stderr(Stdio::inherit()).output() {
        Ok(output) if output.status.success() => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(output) => Err(format!("{} ended with {}", shown(command), output.status)),
        Err(error) => Err(format!("{} did not start: {error}", shown(command))),
    }
}

/// Runs git in `root` and returns its output.
pub(crate) fn git(root: &Path, args: &[&str]) -> Result<String, String> {
    // In a clone that belongs to another user (in a container) git refuses to run without safe.directory.
    let output = Command::new("git")
        .args(["-c", "safe.directory=*"])
        .args(args)
        .current_dir(root)
        .output()
        .map_err(|error| format!("git did not start: {error}"))?;
    if !output.status.success() {
        return Err(format!(
            "git {} failed: {}",
            args.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Prints how one of several checks has ended, and returns whether it has passed.
pub(crate) fn report(name: &str, started: Instant, outcome: Result<(), String>) -> bool {
    let seconds = started.elapsed().as_secs_f32();
    match &outcome {
        Ok(()) => eprintln!("== {name}: ok ({seconds:.1} s)"),
        Err(problem) => eprintln!("== {name}: FAILED ({seconds:.1} s): {problem}"),
    }
    outcome.is_ok()
}

/// The command as it would be typed in a shell.
fn shown(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let words = std::iter::once(program).chain(command.get_args());
    // The paths of all libraries would hide the rest.
    let is_library = |word: &str| word.starts_with("--extern=") || word.starts_with("-L");
    words.map(|word| word.to_string_lossy()).filter(|word| !is_library(word)).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_root_holds_the_workspace() {
        assert!(root().join("Cargo.toml").is_file());
        assert!(root().join("tools/xtask/Cargo.toml").is_file());
    }

    /// `cargo test` sets the same variables as `cargo run`.
    #[test]
    fn cargo_does_not_inherit_the_variables_of_this_package() {
        let command = cargo(&["build"]);
        for name in ["CARGO_PKG_NAME", "CARGO_MANIFEST_DIR"] {
            let is_removed = command.get_envs().any(|(changed, value)| changed == name && value.is_none());
            assert_eq!(is_removed, env::var_os(name).is_some(), "{name}");
        }
    }

    #[test]
    fn a_failed_step_says_what_was_run_and_how_it_ended() {
        let problem = run(Command::new("false").arg("word")).unwrap_err();
        assert_eq!(problem, "false word ended with exit status: 1");
        let problem = run(&mut Command::new("no-such-program-here")).unwrap_err();
        assert!(problem.starts_with("no-such-program-here did not start: "), "{problem}");
    }
}
