//! What the tests against a release share: its programs, the archives of its data, and the fields of documents.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

/// The program that `cargo xtask compat` or `upgrade` has built and named in this variable.
///
/// # Panics
///
/// When the test was started in another way.
pub fn program(variable: &str) -> PathBuf {
    env::var_os(variable)
        .unwrap_or_else(|| panic!("{variable} is not set: run `cargo xtask compat` or `upgrade`"))
        .into()
}

/// An archive in `tests/fixtures/releases/`.
pub fn archive(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("fixtures/releases")
        .join(release)
        .join(format!("{name}.tar.gz"))
}

/// The archive of this name of each release that has one, with the name of the release.
///
/// # Panics
///
/// When no release has one.
pub fn archives(name: &str) -> Vec<(String, PathBuf)> {
    let folders = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/releases"));
    let releases = folders
        .expect("the folder exists")
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned());
    let archives: Vec<_> = releases
        .map(|release| (archive(&release, name), release))
        .filter(|(path, _)| path.is_file())
        .map(|(path, release)| (release, path))
        .collect();
    assert!(!archives.is_empty(), "no release has an archive {name}");
    archives
}

/// The archive that the release under test still lacks, if fixtures are to be written.
pub fn archive_to_write(name: &str) -> Option<PathBuf> {
    env::var_os("TABULARAFT_WRITE_FIXTURES")?;
    Some(archive(&env::var("RELEASE").ok()?, name)).filter(|path| !path.is_file())
}

/// A new folder with the content of the archive.
///
/// # Panics
///
/// When `tar` fails.
pub fn unpacked(archive: &Path) -> TempDir {
    let folder = TempDir::new().expect("a temporary folder can be made");
    tar(folder.path(), &["--no-same-owner", "-xzf"], archive, &[]);
    folder
}

/// Packs these entries of a folder.
///
/// # Panics
///
/// When `tar` fails.
pub fn pack(folder: &Path, entries: &[&str], archive: &Path) {
    tar(folder, &["--sparse", "--owner=0", "--group=0", "--numeric-owner", "-czf"], archive, entries);
}

fn tar(folder: &Path, flags: &[&str], archive: &Path, entries: &[&str]) {
    let status = Command::new("tar").args(flags).arg(archive).args(entries).current_dir(folder).status();
    assert!(status.is_ok_and(|status| status.success()), "tar has failed on {}", archive.display());
}

/// The path of each field in the JSON documents of a command's output, after `prefix`.
pub fn fields(prefix: &str, output: &str) -> BTreeSet<String> {
    let mut fields = BTreeSet::new();
    for document in serde_json::Deserializer::from_str(output).into_iter::<Value>().map_while(Result::ok) {
        gather(&format!("{prefix}: "), &document, &mut fields);
    }
    fields
}

fn gather(path: &str, value: &Value, fields: &mut BTreeSet<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| gather(&format!("{path}[]"), item, fields)),
        Value::Object(members) => {
            for (name, member) in members {
                // The keys of a map by address differ from run to run.
                let name = if name.contains(':') { "ADDRESS" } else { name };
                fields.insert(format!("{path}.{name}"));
                gather(&format!("{path}.{name}"), member, fields);
            }
        }
        _ => {}
    }
}

/// Checks that today's program still has all that the release's had.
///
/// # Panics
///
/// With all that is gone.
#[track_caller]
pub fn assert_kept(what: &str, released: &BTreeSet<String>, today: &BTreeSet<String>) {
    assert!(!released.is_empty(), "the release has no {what}");
    let gone: Vec<&String> = released.difference(today).collect();
    assert!(gone.is_empty(), "these {what} of the release are gone: {gone:#?}");
    println!("all {} {what} of the release are kept", released.len());
}
