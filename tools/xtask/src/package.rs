//! `cargo xtask package`: packages the published crates, installs `store-admin` from those packages alone, and runs
//! its demo. A file that a package lacks fails here, and not at a user. Nothing is uploaded.
//!
//! Cargo's own verification builds each package in turn, with the features of that package, and so builds the node
//! several times. This command builds our crates once, on the dependencies that the README's demo has built.
//! `store-admin` depends on all published crates except `tabularaft-testing`, which is packaged but not built.

use std::path::{Path, PathBuf};
use std::process::{self, Command};
use std::{env, fs};

use crate::releases::published_crates;
use crate::{files, step};

const PROGRAM: &str = "store-admin";
/// All crates have the version of the workspace.
const VERSION: &str = env!("CARGO_PKG_VERSION");

pub(crate) fn run(arguments: &[&str]) -> Result<(), String> {
    match arguments {
        [] => {
            let installed = ScratchFolder::create("installed")?;
            install_from_packages(&installed.0)?;
            step::run(
                Command::new(installed.0.join("bin").join(PROGRAM)).arg("demo").current_dir(&installed.0),
            )
        }
        ["--no-install"] => package(&published_crates()?),
        ["--into", folder] => install_from_packages(&step::root().join(folder)),
        _ => Err("usage: cargo xtask package [--into FOLDER | --no-install]".to_owned()),
    }
}

fn package(crates: &[String]) -> Result<(), String> {
    let mut package = step::cargo(&["package", "--locked", "--no-verify", "--allow-dirty"]);
    step::run(package.args(crates.iter().map(|name| format!("--package={name}"))))
}

fn install_from_packages(destination: &Path) -> Result<(), String> {
    let crates = published_crates()?;
    package(&crates)?;

    // Outside the checkout, neither our workspace nor `.cargo/config.toml` applies.
    let workspace = ScratchFolder::create("packages")?;
    unpack_as_workspace(&crates, &workspace.0)?;

    // Optimising would take ten more minutes, and shows nothing about the packages.
    let mut install = step::cargo(&["install", "--locked", "--force", "--profile=demo", "--path"]);
    install.arg(package_name(PROGRAM)).arg("--root").arg(destination);
    step::run(install.current_dir(&workspace.0).env("CARGO_TARGET_DIR", step::target_folder()))
}

/// The name of a crate's archive, and of the folder in the archive.
fn package_name(name: &str) -> String {
    format!("{name}-{VERSION}")
}

/// Makes a workspace in which the unpacked packages stand in for those of the registry.
fn unpack_as_workspace(crates: &[String], workspace: &Path) -> Result<(), String> {
    for name in crates {
        let archive = step::target_folder().join(format!("package/{}.crate", package_name(name)));
        // The files of a package have one fixed date. With that date, cargo would keep the build of an earlier run.
        step::run(
            Command::new("tar").args(["--no-same-owner", "-xmzf"]).arg(archive).current_dir(workspace),
        )?;
    }

    // The packaged lock file decides the other dependencies, as for a user's `cargo install --locked`.
    let lock = files::read(&workspace.join(package_name(PROGRAM)).join("Cargo.lock"))?;
    let own_manifest = files::read(&step::root().join("Cargo.toml"))?;
    files::write(&workspace.join("Cargo.toml"), workspace_manifest(crates, &lock, &own_manifest)?)?;
    files::write(&workspace.join("Cargo.lock"), lock)?;

    // The lock file expects our crates in the registry. Resolving once points it to the folders, and keeps all versions.
    step::output(step::cargo(&["metadata", "--format-version=1"]).current_dir(workspace))?;
    Ok(())
}

fn workspace_manifest(crates: &[String], lock: &str, own_manifest: &str) -> Result<String, String> {
    let mut manifest = format!("[workspace]\nresolver = '3'\nmembers = ['{}']\n\n", package_name(PROGRAM));

    manifest += "[patch.crates-io]\n";
    for name in
        crates.iter().filter(|name| *name != PROGRAM && lock.contains(&format!("name = \"{name}\"\n")))
    {
        manifest += &format!("{name}.path = '{}'\n", package_name(name));
    }

    // A package has no profiles. With our profile, cargo finds the dependencies already built.
    let (_, rest) =
        own_manifest.split_once("\n[profile.demo]\n").ok_or("Cargo.toml has no [profile.demo]")?;
    let settings = rest.split_once("\n[").map_or(rest, |(settings, _)| settings);
    Ok(format!("{manifest}\n[profile.demo]\n{settings}\n"))
}

/// A new folder among the system's temporary files, which is removed with this value.
struct ScratchFolder(PathBuf);

impl ScratchFolder {
    fn create(purpose: &str) -> Result<Self, String> {
        let folder = env::temp_dir().join(format!("tabularaft-{purpose}-{}", process::id()));
        fs::create_dir(&folder).map_err(|error| files::describe(&folder, &error))?;
        Ok(Self(folder))
    }
}

impl Drop for ScratchFolder {
    fn drop(&mut self) {
        if let Err(why) = files::remove_folder(&self.0) {
            eprintln!("warning: {why}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest_for(crates: &[&str], lock: &str) -> toml::Table {
        let crates: Vec<String> = crates.iter().map(|name| (*name).to_owned()).collect();
        let own = files::read(&step::root().join("Cargo.toml")).unwrap();
        workspace_manifest(&crates, lock, &own).unwrap().parse().unwrap()
    }

    #[test]
    fn each_crate_that_the_program_needs_comes_from_its_package() {
        let lock = "name = \"store-admin\"\nname = \"tabularaft\"\n";
        let manifest = manifest_for(&["store-admin", "tabularaft", "tabularaft-testing"], lock);
        let patches = manifest["patch"]["crates-io"].as_table().unwrap();
        assert_eq!(patches.keys().collect::<Vec<_>>(), ["tabularaft"]);
        assert_eq!(patches["tabularaft"]["path"].as_str().unwrap(), format!("tabularaft-{VERSION}"));
    }

    #[test]
    fn the_packages_are_built_with_the_profile_of_the_demo() {
        let own: toml::Table = files::read(&step::root().join("Cargo.toml")).unwrap().parse().unwrap();
        assert_eq!(manifest_for(&[], "")["profile"]["demo"], own["profile"]["demo"]);
    }
}
