//! `cargo xtask unlocked`: a user's crate compiles with the newest dependencies that our manifests allow.

use std::fs;

use crate::step;

const PROGRAM: &str = "tests/fixtures/releases/blanket_from.rs";

pub(crate) fn run() -> Result<(), String> {
    let root = step::root();
    let target = step::target_folder();
    let folder = target.join("unlocked");
    let [program, library, http] = [PROGRAM, "cluster", "tools/http"].map(|path| root.join(path));
    let manifest = format!(
        "package = {{ name = 'user', edition = '2024' }}
         workspace = {{}}
         profile.dev = {{ debug = false, incremental = false }}
         bin = [{{ name = 'user', path = {program:?} }}]
         dependencies.tabularaft.path = {library:?}
         dependencies.tabularaft-http.path = {http:?}"
    );
    let written = fs::create_dir_all(&folder).and_then(|()| fs::write(folder.join("Cargo.toml"), manifest));
    written.map_err(|error| format!("{}: {error}", folder.display()))?;
    ["generate-lockfile", "check"].into_iter().try_for_each(|command| {
        step::run(step::cargo(&[command]).current_dir(&folder).env("CARGO_TARGET_DIR", &target))
    })
}
