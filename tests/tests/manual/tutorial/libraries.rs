//! `cargo build` of the reader's project, as one call of rustc against the libraries of this workspace's build.
//!
//! Cargo itself would choose slightly other features, and so would compile all dependencies again.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use serde::Deserialize;

/// The libraries that a build has made.
pub(crate) struct Libraries(Vec<Artifact>);

/// A message of `cargo build --message-format=json`.
#[derive(Deserialize)]
struct Artifact {
    /// Ends with the version.
    package_id: String,
    manifest_path: String,
    target: Target,
    features: BTreeSet<String>,
    filenames: Vec<String>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
}

/// What `cargo metadata` says about a project with one package.
#[derive(Deserialize)]
struct Metadata {
    packages: [Package; 1],
}

#[derive(Deserialize)]
struct Package {
    name: String,
    edition: String,
    dependencies: Vec<Dependency>,
}

#[derive(Debug, Deserialize)]
struct Dependency {
    name: String,
    req: String,
    features: BTreeSet<String>,
    path: Option<String>,
}

impl Libraries {
    pub(crate) fn from_messages(messages: &str) -> Self {
        let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
        Self(artifacts.filter(|artifact| artifact.library().is_some()).collect())
    }

    /// The program can use only the dependencies of its manifest, must use each of them, and may cause no warning.
    pub(super) fn build(&self, project: &Path) {
        let mut cargo = Command::new(tool("cargo"));
        cargo.args(["metadata", "--no-deps", "--offline", "--format-version=1"]).current_dir(project);
        let Metadata { packages: [package] } = serde_json::from_slice(&stdout_of(&mut cargo)).unwrap();

        fs::create_dir_all(project.join("target/debug")).unwrap();
        let mut rustc = Command::new(tool("rustc"));
        rustc.current_dir(project).args(["src/main.rs", "--edition", &package.edition]);
        rustc.args(["--crate-name", &package.name, "--out-dir=target/debug"]);
        rustc.args(["-Dwarnings", "-Dunused-crate-dependencies"]);
        for dependency in &package.dependencies {
            let library = self.library_for(dependency);
            rustc.arg(format!("--extern={}={}", dependency.name, library.display()));
        }
        stdout_of(rustc.args(self.search_paths()));
    }

    /// What the compiler prints for a library with this source, which may use the named crates.
    pub(crate) fn diagnostics(&self, source: &str, crates: &[&str]) -> String {
        let project = tempfile::tempdir().unwrap();
        fs::write(project.path().join("lib.rs"), source).unwrap();

        let mut rustc = Command::new(tool("rustc"));
        // The compiler quotes lines of the libraries, whose paths are relative to the workspace.
        rustc.current_dir(crate::blocks::root());
        rustc.arg(project.path().join("lib.rs")).arg("--out-dir").arg(project.path());
        rustc.args([
            "--edition=2024",
            "--crate-type=lib",
            "--emit=metadata",
            "--diagnostic-width=200",
            "-Aunused",
        ]);
        for name in crates {
            let named = self.0.iter().filter(|artifact| artifact.target.name == *name);
            let library = named.max_by_key(|artifact| artifact.features.len()).and_then(Artifact::library);
            rustc.arg(format!("--extern={name}={}", library.unwrap().display()));
        }
        String::from_utf8(rustc.args(self.search_paths()).output().unwrap().stderr).unwrap()
    }

    fn search_paths(&self) -> Vec<String> {
        let folders: BTreeSet<_> =
            self.0.iter().filter_map(|artifact| artifact.library()?.parent()).collect();
        folders.iter().map(|folder| format!("-Ldependency={}", folder.display())).collect()
    }

    /// A library may have been built a second time, for build scripts and macros, and then with fewer features.
    fn library_for(&self, dependency: &Dependency) -> &Path {
        let fitting = self.0.iter().filter(|artifact| artifact.satisfies(dependency));
        let library = fitting.max_by_key(|artifact| artifact.features.len()).and_then(Artifact::library);
        library.unwrap_or_else(|| panic!("this workspace has built no library for {dependency:?}"))
    }
}

impl Artifact {
    fn library(&self) -> Option<&Path> {
        self.filenames.iter().find(|file| file.ends_with(".rlib")).map(Path::new)
    }

    fn satisfies(&self, dependency: &Dependency) -> bool {
        if self.target.name != dependency.name || !self.features.is_superset(&dependency.features) {
            return false;
        }
        if let Some(path) = &dependency.path {
            let manifest = fs::canonicalize(Path::new(path).join("Cargo.toml")).ok();
            return manifest == Some(fs::canonicalize(&self.manifest_path).unwrap());
        }
        // The page names a series, such as `0.8`.
        let version = self.package_id.rsplit(['@', '#']).next().unwrap();
        version.starts_with(&format!("{}.", dependency.req.trim_start_matches('^')))
    }
}

/// The variables `CARGO` and `RUSTC` choose the toolchain that has built the libraries.
fn tool(name: &str) -> OsString {
    env::var_os(name.to_uppercase()).unwrap_or_else(|| name.into())
}

fn stdout_of(command: &mut Command) -> Vec<u8> {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}\n{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}
