//! Builds the counted program, with the libraries of this tree or of a release.

use std::path::{Path, PathBuf};

use crate::releases::list::{self, Release};
use crate::{files, releases, step};

const SOURCES: &str = "benches/cost";
const BUILD: [&str; 4] = ["build", "--release", "--package", "cost-node"];
const PROGRAM: &str = "release/cost-node";
/// Makes the leader hold its commit notices for as much longer as callgrind needs; see `commit_notices.rs`.
const COUNTED: &str = "TABULARAFT_COUNTED";
/// Releases up to 0.1.4 do not read that variable, and have the time in this file.
const RELEASED_PIPELINE: &str = "cluster/src/engine/raft/pipeline.rs";

/// The release with this version, or whose commit begins with these seven or more digits.
pub(super) fn find_release(releases: &[Release], wanted: &str) -> Result<Release, String> {
    let is_wanted = |release: &&Release| {
        release.version == wanted
            || (wanted.starts_with(release.name()) && release.commit.starts_with(wanted))
    };
    let problem = match releases.iter().find(is_wanted) {
        Some(release) if release.has_client => return Ok(release.clone()),
        Some(_) => format!("release {wanted} lacks the typed client, which the counted program uses"),
        None => format!("{} has no release with the version or commit `{wanted}`", list::FILE),
    };

    let usable = releases.iter().filter(|release| release.has_client);
    let versions: Vec<&str> = usable.map(|release| release.version.as_str()).collect();
    Err(format!("{problem}; `--against` takes {}", versions.join(", ")))
}

/// Returns the path of the program.
pub(super) fn build_tree() -> Result<PathBuf, String> {
    step::run(step::cargo(&BUILD).env(COUNTED, "1"))?;
    Ok(step::target_folder().join(PROGRAM))
}

/// Builds this tree's sources of the program in a checkout of the release, and returns the path of the program.
///
/// The checkout is changed, so it is not the one that `cargo xtask compat` keeps.
pub(super) fn build_release(release: &Release) -> Result<PathBuf, String> {
    let folder = super::folder().join("builds").join(release.name());
    let checkout = releases::check_out(release, &folder)?;

    let sources = step::root().join(SOURCES);
    for file in files::below(&sources)? {
        let relative = file.strip_prefix(&sources).map_err(|error| error.to_string())?;
        write_if_changed(&checkout.join(SOURCES).join(relative), &files::read(&file)?)?;
    }
    let manifest = checkout.join("Cargo.toml");
    write_if_changed(&manifest, &with_program_as_member(&files::read(&manifest)?)?)?;

    let pipeline = checkout.join(RELEASED_PIPELINE);
    if let Ok(source) = files::read(&pipeline) {
        write_if_changed(
            &pipeline,
            &source.replace(
                "HOLD: Duration = Duration::from_millis(1)",
                "HOLD: Duration = Duration::from_millis(500)",
            ),
        )?;
    }

    // Without `--locked`: cargo adds the program to the release's lock file, and keeps the versions in that file.
    let target = folder.join("target");
    step::run(step::cargo(&BUILD).current_dir(&checkout).env(COUNTED, "1").env("CARGO_TARGET_DIR", &target))?;
    Ok(target.join(PROGRAM))
}

/// A new time of modification would make cargo build the program again.
fn write_if_changed(file: &Path, text: &str) -> Result<(), String> {
    if files::read(file).is_ok_and(|present| present == text) { Ok(()) } else { files::write(file, text) }
}

fn with_program_as_member(manifest: &str) -> Result<String, String> {
    const MEMBERS: &str = "\nmembers = [";
    let member = format!("\"{SOURCES}\"");
    if manifest.contains(&member) {
        return Ok(manifest.to_owned());
    }

    let (before, after) = manifest.split_once(MEMBERS).ok_or("the release's Cargo.toml has no `members`")?;
    Ok(format!("{before}{MEMBERS}{member}, {after}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version_of(wanted: &str) -> Result<String, String> {
        find_release(&list::read(&step::root())?, wanted).map(|release| release.version)
    }

    #[test]
    fn a_release_is_found_by_its_version_or_its_commit() {
        for wanted in ["0.1.2", "8185483", "818548385cb12963ba05d44600152c3b215dfef4"] {
            assert_eq!(version_of(wanted).as_deref(), Ok("0.1.2"));
        }
    }

    #[test]
    fn an_early_or_unknown_release_is_refused_with_the_usable_versions() {
        let unknown = "has no release";
        for (wanted, cause) in [("0.1.1", "lacks the typed client"), ("", unknown), ("8185483f", unknown)] {
            let problem = version_of(wanted).unwrap_err();
            assert!(problem.contains(cause) && problem.contains("takes 0.1.2"), "{problem}");
        }
    }

    #[test]
    fn the_program_becomes_a_member_once() {
        let added = with_program_as_member("[workspace]\ndefault-members = []\nmembers = [\"a\"]\n").unwrap();
        assert_eq!(added, "[workspace]\ndefault-members = []\nmembers = [\"benches/cost\", \"a\"]\n");
        assert_eq!(with_program_as_member(&added), Ok(added));
    }
}
