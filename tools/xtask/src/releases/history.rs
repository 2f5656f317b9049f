//! The source of a release, taken from git history into `target/releases/`, and its programs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::build::Build;
use super::list::Release;
use crate::step;

/// Without optimisation, as the profile `demo`, which not every release has.
const QUICK: [&str; 4] = ["inherits='release'", "opt-level=0", "debug=false", "codegen-units=16"];

/// Where all that is made of this release is kept. It never changes, so it is made once.
pub(super) fn folder(release: &Release) -> PathBuf {
    step::target_folder().join("releases").join(release.name())
}

/// The root of the release's files.
pub(super) fn source(release: &Release) -> Result<PathBuf, String> {
    check_out(release, &folder(release))
}

/// Puts the release's files below this folder, unless they are there already, and returns their root.
pub(crate) fn check_out(release: &Release, folder: &Path) -> Result<PathBuf, String> {
    let (source, unfinished) = (folder.join("source"), folder.join("unfinished"));
    if !source.is_dir() {
        fs::create_dir_all(&unfinished).map_err(|error| format!("{}: {error}", unfinished.display()))?;
        let archive = folder.join("source.tar");
        step::git(&step::root(), &["archive", "--output", &archive.to_string_lossy(), &release.commit])
            .map_err(|why| format!("{why}; a shallow clone needs `git fetch --unshallow`"))?;
        step::run(
            Command::new("tar").args(["--no-same-owner", "-xf"]).arg(&archive).current_dir(&unfinished),
        )?;
        fs::rename(&unfinished, &source).map_err(|error| format!("{}: {error}", source.display()))?;
    }
    Ok(source)
}

/// Builds the release's `store-admin`, and its broker if it has one, with its own lock file.
pub(super) fn build(release: &Release) -> Result<Build, String> {
    let source = source(release)?;
    let mut cargo = step::cargo(&["build", "--locked", "--bins", "--package", "store-admin"]);
    if source.join("tools/broker").is_dir() {
        cargo.args(["--package", "tabularaft-broker"]);
    }
    cargo.args(["--profile", "demo"]).args(QUICK.map(|setting| format!("--config=profile.demo.{setting}")));
    cargo.current_dir(&source).env("CARGO_TARGET_DIR", folder(release).join("target"));
    cargo.env("CARGO_INCREMENTAL", "0");
    Build::run(&mut cargo, &source)
}
