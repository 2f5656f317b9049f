//! What a cargo build has made, and calls of rustc against it.
//!
//! A workspace of its own for each program would build all dependencies again, with slightly other features.
//! These calls take the libraries that exist already.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::step;

/// It depends on all our libraries, and on the other crates that the manual uses.
const TESTS: &str = "tabularaft-tests";

/// The libraries and programs of one build.
pub(super) struct Build {
    libraries: Vec<Library>,
    /// The name of each target, and its file.
    programs: Vec<(String, PathBuf)>,
    /// The packages of its workspace, as `cargo metadata` prints them.
    packages: Vec<Value>,
    /// What cargo has printed.
    messages: String,
}

struct Library {
    /// As code names it.
    name: String,
    version: String,
    features: Vec<String>,
    file: PathBuf,
}

/// The member at this JSON pointer, if it is text.
fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The items of the array at this JSON pointer.
fn items<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    value.pointer(pointer).and_then(Value::as_array).into_iter().flatten()
}

impl Build {
    /// Today's tree, as `cargo test --workspace` builds it, with this test program.
    pub(super) fn of_today(test: &str) -> Result<Self, String> {
        Self::run(&mut step::cargo(&["test", "--workspace", "--no-run", "--test", test]), &step::root())
    }

    /// Runs a cargo command that builds the workspace at `root`.
    pub(super) fn run(cargo: &mut Command, root: &Path) -> Result<Self, String> {
        let messages = step::output(cargo.arg("--message-format=json-render-diagnostics"))?;
        let artifacts: Vec<Value> =
            messages.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        Ok(Self {
            libraries: artifacts.iter().filter_map(Library::of).collect(),
            programs: artifacts
                .iter()
                .filter_map(|made| {
                    Some((text(made, "/target/name").to_owned(), made.get("executable")?.as_str()?.into()))
                })
                .collect(),
            packages: packages(root)?,
            messages,
        })
    }

    pub(super) fn messages(&self) -> &str {
        &self.messages
    }

    pub(super) fn program(&self, name: &str) -> Result<&Path, String> {
        let program = self.programs.iter().find(|(target, _)| target == name);
        program.map(|(_, file)| file.as_path()).ok_or(format!("the build has no program {name}"))
    }

    /// rustc on a file that may use each dependency of the package of the tests, if this build has that library.
    pub(super) fn rustc(&self, file: &Path) -> Result<Command, String> {
        let package = self.packages.iter().find(|package| text(package, "/name") == TESTS);
        let package = package.ok_or(format!("there is no package {TESTS}"))?;
        let mut rustc = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
        rustc.arg(file).args(["--edition", text(package, "/edition"), "--cap-lints", "allow"]);

        let folders: BTreeSet<&Path> =
            self.libraries.iter().filter_map(|library| library.file.parent()).collect();
        rustc.args(folders.iter().map(|folder| format!("-Ldependency={}", folder.display())));
        for dependency in items(package, "/dependencies") {
            let name = text(dependency, "/name").replace('-', "_");
            let library = self.library(&name, text(dependency, "/req"));
            rustc.args(library.map(|library| format!("--extern={name}={}", library.file.display())));
        }
        Ok(rustc)
    }

    /// Builds a program with the libraries of this build.
    pub(super) fn link(&self, file: &Path, program: &Path) -> Result<(), String> {
        step::run(self.rustc(file)?.args(["-Cstrip=symbols", "-o"]).arg(program))
    }

    /// A library may have been built a second time, for build scripts and macros, and then with fewer features.
    fn library(&self, name: &str, version: &str) -> Option<&Library> {
        let fits = |library: &&Library| library.name == name && series(&library.version) == series(version);
        self.libraries.iter().filter(fits).max_by_key(|library| library.features.len())
    }
}

impl Library {
    fn of(artifact: &Value) -> Option<Self> {
        let is_library = matches!(text(artifact, "/target/kind/0"), "lib" | "rlib" | "proc-macro" | "cdylib");
        let mut files = items(artifact, "/filenames").filter_map(Value::as_str).map(Path::new);
        let is_linked = |file: &&Path| {
            file.extension().is_some_and(|end| end == "rlib" || end == env::consts::DLL_EXTENSION)
        };
        let file = files.find(is_linked).filter(|_| is_library)?;
        Some(Self {
            name: text(artifact, "/target/name").replace('-', "_"),
            version: text(artifact, "/package_id").rsplit(['@', '#']).next()?.to_owned(),
            features: items(artifact, "/features").filter_map(Value::as_str).map(str::to_owned).collect(),
            file: file.to_owned(),
        })
    }
}

/// The names of today's packages that users can depend on.
pub(crate) fn published_crates() -> Result<Vec<String>, String> {
    let packages = packages(&step::root())?;
    let published = packages.iter().filter(|package| package.get("publish").is_some_and(Value::is_null));
    Ok(published.map(|package| text(package, "/name").to_owned()).collect())
}

fn packages(root: &Path) -> Result<Vec<Value>, String> {
    let mut cargo = step::cargo(&["metadata", "--no-deps", "--format-version=1"]);
    let metadata: Value = serde_json::from_str(&step::output(cargo.current_dir(root))?).unwrap_or_default();
    Ok(items(&metadata, "/packages").cloned().collect())
}

/// The part of a version, or of a requirement, that compatible versions share.
fn series(version: &str) -> Vec<&str> {
    let mut parts = version.trim_start_matches(['^', '=']).split('.');
    match parts.next() {
        Some("0") => ["0"].into_iter().chain(parts.next()).collect(),
        first => first.into_iter().collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_requirement_fits_the_versions_of_its_series() {
        assert_eq!(series("^1"), series("1.48.0"));
        assert_eq!(series("=0.10.0-alpha.37"), series("0.10.2"));
        assert_ne!(series("^0.10"), series("0.8.5"));
    }
}
