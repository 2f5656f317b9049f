//! The programs that tests start as node processes.

use std::env;
use std::path::{Path, PathBuf};

/// The build of `store-admin` that the package `tabularaft-tests` declares.
///
/// Cargo builds the programs of a package before it runs that package's integration tests, and those of no other
/// package. If the tests started the `store-admin` of `tools/`, it would be missing in a fresh clone and outdated
/// after a change. A test cannot call `cargo build` either: outside of `cargo test` features are unified
/// differently, so half of the dependencies would be built a second time.
const PROGRAM: &str = "store-admin-under-test";

/// Names another program to test instead: an installed one, or one of an earlier version.
const OVERRIDE: &str = "STORE_ADMIN_UNDER_TEST";

/// Path of a `store-admin` built from this source tree, with the profile and the features of the calling test.
///
/// `STORE_ADMIN_UNDER_TEST` in the environment names another program to use instead.
///
/// # Panics
///
/// When there is no such program, which happens when a test program is started by hand or built by
/// `cargo test --lib`; the message says how to run it.
pub fn store_admin() -> PathBuf {
    let tests_itself = env::var_os("CARGO_PKG_NAME").is_some_and(|package| package == "store-admin");
    let name = if tests_itself { "store-admin" } else { PROGRAM };
    env::var_os(OVERRIDE).map_or_else(|| program(name), PathBuf::from)
}

/// Path of a program that cargo has built for the tests.
///
/// # Panics
///
/// As [`store_admin()`].
pub fn program(name: &str) -> PathBuf {
    let candidates = [
        // Set by nextest while tests run, and by cargo from 1.94 on.
        env::var_os(format!("CARGO_BIN_EXE_{name}")).map(PathBuf::from),
        env::current_exe().ok().and_then(|test| beside(&test, name)),
    ];
    let path = candidates.into_iter().flatten().next();
    match path.filter(|path| path.is_file()) {
        Some(path) => path,
        None => panic!(
            "the program {name} is not built: run `cargo test -p tabularaft-tests`; {OVERRIDE} may name another \
             store-admin"
        ),
    }
}

/// The program beside the test program: tests are in `<profile>/deps/`, programs in `<profile>/`.
fn beside(test: &Path, name: &str) -> Option<PathBuf> {
    let folder = test.parent()?;
    let profile = if folder.ends_with("deps") { folder.parent()? } else { folder };
    Some(profile.join(name).with_extension(env::consts::EXE_EXTENSION))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_program_lies_one_folder_above_the_tests_of_its_profile() {
        let found = beside(Path::new("target/release/deps/kill-0123456789abcdef"), PROGRAM);
        assert_eq!(found.unwrap().parent().unwrap(), Path::new("target/release"));
    }
}
