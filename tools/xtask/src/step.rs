//! One program run from the root of the repository.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The root of the repository: two folders above this package, wherever cargo was called from.
pub(crate) fn root() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.ancestors().nth(2).unwrap_or(package).to_path_buf()
}

/// A cargo command. It uses the cargo that runs this program, so that a toolchain chosen on the command line
/// applies here too.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(root());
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

/// The command as it would be typed in a shell.
fn shown(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or(command.get_program());
    let words = std::iter::once(program).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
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
