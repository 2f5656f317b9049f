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

/// What the previous release has offered, such as its flags, with one fact in each line of a stored file.
pub struct InterfaceList(PathBuf);

impl InterfaceList {
    /// The list of this name.
    ///
    /// # Panics
    ///
    /// When `cargo xtask compat` has not started the test.
    pub fn named(name: &str) -> Self {
        let release = env::var("RELEASE").expect("`cargo xtask compat` names the release");
        Self(archive(&release, name).with_file_name(format!("{name}.txt")))
    }

    /// The stored facts. `None` if the release's programs are built: the test then asks those programs.
    ///
    /// # Panics
    ///
    /// When the file cannot be read.
    pub fn stored(&self) -> Option<BTreeSet<String>> {
        if env::var_os("RELEASE_STORE_ADMIN").is_some() {
            return None;
        }

        let text = std::fs::read_to_string(&self.0).unwrap_or_else(|error| {
            panic!("{}: {error}; RELEASING.md says how to write the list", self.0.display())
        });
        Some(text.lines().map(str::to_owned).collect())
    }

    /// Returns the facts of the release's programs. Stores the facts if the file is missing and fixtures are to be written.
    ///
    /// # Panics
    ///
    /// When the file cannot be written.
    pub fn found(&self, facts: BTreeSet<String>) -> BTreeSet<String> {
        if env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() && !self.0.is_file() {
            let lines: String = facts.iter().map(|fact| format!("{}\n", fact.trim_end())).collect();
            std::fs::write(&self.0, lines).expect("the folder of the fixtures is writable");
        }
        facts
    }

    /// The stored facts, or those that `ask_release` finds.
    pub fn stored_or(&self, ask_release: impl FnOnce() -> BTreeSet<String>) -> BTreeSet<String> {
        self.stored().unwrap_or_else(|| self.found(ask_release()))
    }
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
