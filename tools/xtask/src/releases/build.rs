//! What a cargo build has made, and calls of rustc and rustdoc against it.
//!
//! A workspace of its own for each comparison would build all dependencies again, with slightly other features.
//! These calls take the libraries that exist already.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::Value;

use crate::step;

/// The libraries and programs of one build.
#[derive(Clone)]
pub(super) struct Build {
    libraries: Vec<Library>,
    programs: Vec<PathBuf>,
    /// The packages of its workspace, as `cargo metadata` prints them.
    packages: Vec<Value>,
}

#[derive(Clone)]
struct Library {
    /// As code names it.
    name: String,
    version: String,
    features: Vec<String>,
    file: PathBuf,
}

/// The member at this JSON pointer, if it is text.
pub(super) fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The items of the array at this JSON pointer.
pub(super) fn items<'a>(value: &'a Value, pointer: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    value.pointer(pointer).and_then(Value::as_array).into_iter().flatten()
}

impl Build {
    /// Today's tree, as `cargo test --workspace` builds it.
    pub(super) fn of_today() -> Result<Self, String> {
        let mut cargo =
            step::cargo(&["test", "--workspace", "--no-run", "--test", "releases", "--test", "broker"]);
        Self::run(&mut cargo, &step::root())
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
                .filter_map(|made| made.get("executable")?.as_str())
                .map(PathBuf::from)
                .collect(),
            packages: packages(root)?,
        })
    }

    /// The workspace at `root`, of which nothing is built.
    pub(super) fn unbuilt(root: &Path) -> Result<Self, String> {
        Ok(Self { libraries: Vec::new(), programs: Vec::new(), packages: packages(root)? })
    }

    pub(super) fn program(&self, name: &str) -> Result<&Path, String> {
        let program = self.programs.iter().find(|path| path.file_name().is_some_and(|file| file == name));
        program.map(PathBuf::as_path).ok_or(format!("the build has no program {name}"))
    }

    pub(super) fn package(&self, name: &str) -> Result<&Value, String> {
        self.packages
            .iter()
            .find(|package| text(package, "/name") == name)
            .ok_or(format!("there is no package {name}"))
    }

    /// The packages that users can depend on.
    pub(super) fn published(&self) -> impl Iterator<Item = &Value> {
        self.packages.iter().filter(|package| package.get("publish").is_some_and(Value::is_null))
    }

    /// Adds the libraries of another build that this one lacks, such as dependencies that today's tree no longer has.
    pub(super) fn completed_by(&self, other: &Self) -> Self {
        let is_lacking = |library: &&Library| self.library(&library.name, &library.version).is_none();
        let libraries =
            self.libraries.iter().chain(other.libraries.iter().filter(is_lacking)).cloned().collect();
        Self { libraries, ..self.clone() }
    }

    /// Compiles the library of a package without generating code, and uses the result in place of its own.
    pub(super) fn check(&mut self, package: &Value, features: &[&str], folder: &Path) -> Result<(), String> {
        fs::create_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        let name = library_name(package);
        let mut rustc = self.on_library("rustc", package, features);
        step::run(rustc.args(["--emit=metadata", "-Cmetadata=compat", "--out-dir"]).arg(folder))?;
        self.libraries.retain(|library| library.name != name);
        let (version, file) = (text(package, "/version").to_owned(), folder.join(format!("lib{name}.rmeta")));
        self.libraries.push(Library { name, version, features: Vec::new(), file });
        Ok(())
    }

    /// rustc or rustdoc on the library of a package, which may be one of another build.
    pub(super) fn on_library(&self, tool: &str, package: &Value, features: &[&str]) -> Command {
        let library = library_of(package);
        let mut command = self.on_file(tool, Path::new(text(library, "/src_path")), package);
        command.args([
            "--crate-name",
            &library_name(package),
            "--crate-type",
            text(library, "/crate_types/0"),
        ]);
        if text(library, "/crate_types/0") == "proc-macro" {
            command.args(["--extern", "proc_macro"]);
        }
        command.args(features.iter().map(|feature| format!("--cfg=feature=\"{feature}\"")));
        command
    }

    /// rustc or rustdoc on a file that may use the dependencies of a package.
    pub(super) fn on_file(&self, tool: &str, file: &Path, package: &Value) -> Command {
        let mut command = Command::new(env::var_os(tool.to_uppercase()).unwrap_or_else(|| tool.into()));
        command.arg(file).args(["--edition", text(package, "/edition"), "--cap-lints", "allow"]);
        command
            .env("CARGO_MANIFEST_DIR", Path::new(text(package, "/manifest_path")).with_file_name(""))
            .env("CARGO_PKG_NAME", text(package, "/name"))
            .env("CARGO_PKG_VERSION", text(package, "/version"))
            // The build script of store-admin sets it.
            .env("BUILT_FROM", "");
        let folders: BTreeSet<&Path> =
            self.libraries.iter().filter_map(|library| library.file.parent()).collect();
        command.args(folders.iter().map(|folder| format!("-Ldependency={}", folder.display())));
        for dependency in
            items(package, "/dependencies").filter(|dependency| text(dependency, "/kind") != "build")
        {
            let name = text(dependency, "/name").replace('-', "_");
            if name != library_name(package) {
                command.args(self.extern_flag(&name, text(dependency, "/req")));
            }
        }
        command
    }

    /// The flag that lets code use this library, if the build has it.
    pub(super) fn extern_flag(&self, name: &str, version: &str) -> Option<String> {
        self.library(name, version).map(|library| format!("--extern={name}={}", library.file.display()))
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
    let today = Build::unbuilt(&step::root())?;
    Ok(today.published().map(|package| text(package, "/name").to_owned()).collect())
}

fn packages(root: &Path) -> Result<Vec<Value>, String> {
    let mut cargo = step::cargo(&["metadata", "--no-deps", "--format-version=1"]);
    let metadata: Value = serde_json::from_str(&step::output(cargo.current_dir(root))?).unwrap_or_default();
    Ok(items(&metadata, "/packages").cloned().collect())
}

fn library_of(package: &Value) -> &Value {
    let is_library = |target: &&Value| matches!(text(target, "/kind/0"), "lib" | "proc-macro");
    items(package, "/targets").find(is_library).unwrap_or(&Value::Null)
}

pub(super) fn library_name(package: &Value) -> String {
    text(library_of(package), "/name").replace('-', "_")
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
