//! The programs of a release, unchanged, against today's libraries.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use serde_json::Value;

use super::build::{Build, items, library_name, text};
use super::history;
use super::list::Release;
use crate::{step, unlocked};

/// How long one program may run, for the command `timeout`.
const RUN_SECONDS: &str = "120";
/// What the programs of the guide use besides `tabularaft` and its dependencies.
const GUIDE_LIBRARIES: [&str; 3] = ["tabularaft_testing", "tabularaft_shards", "tabularaft_http"];

/// Those of the README, the guide and the examples compile and run, and the release's tools compile. The programs of
/// a release that needs a migration only have to compile.
pub(super) fn check(release: &Release, old: &Build, today: &Build) -> Result<(), String> {
    let folder = history::folder(release).join("programs");
    fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let (today, package) = (today.completed_by(old), old.package("tabularaft")?);
    let mut programs = programs(release, &folder)?;
    programs.retain(|file| release.needs_migration || is_new(file));
    let one = |file: &PathBuf| match release.needs_migration {
        true => {
            step::run(compiler(&today, package, file).arg("--emit=metadata").arg("--out-dir").arg(&folder))
        }
        false => link(&today, package, file, &folder).and_then(|program| run(&program, &folder)),
    };
    let failures =
        in_parallel(&programs, |file| one(file).map_err(|why| format!("{}: {why}", file.display())));
    if !failures.is_empty() {
        return Err(failures.join("\n"));
    }
    eprintln!("{} further programs of {} work", programs.len(), release.name());
    if release.needs_migration || pins_its_library(old.package("store-admin")?) {
        return Ok(());
    }

    check_tools(old, today, &folder)
}

/// A tool that names the exact version of `tabularaft` is never built with a later library, and may use hidden API.
fn pins_its_library(tool: &Value) -> bool {
    let mut dependencies = items(tool, "/dependencies");
    dependencies.any(|it| text(it, "/name") == "tabularaft" && text(it, "/req").starts_with('='))
}

/// False for a program of one file that an earlier release has too, with the same text.
fn is_new(file: &Path) -> bool {
    static SEEN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let text = fs::read_to_string(file).ok().filter(|_| !file.ends_with("main.rs"));
    text.zip(SEEN.lock().ok()).is_none_or(|(text, mut seen)| seen.insert(text))
}

/// The release's broker is built on the release's `store-admin`, whose `toolkit` is no stable interface.
fn check_tools(old: &Build, mut today: Build, folder: &Path) -> Result<(), String> {
    for name in ["store-admin", "tabularaft-broker"] {
        today.check(old.package(name)?, &[], folder)?;
        eprintln!("the source of {name} compiles");
    }
    Ok(())
}

/// Builds a program that uses the package `tabularaft` and its dependencies, and returns its path.
pub(super) fn link(build: &Build, package: &Value, file: &Path, folder: &Path) -> Result<PathBuf, String> {
    let program = folder.join(file.file_stem().unwrap_or_default());
    step::run(compiler(build, package, file).args(["-Cstrip=symbols", "-o"]).arg(&program))?;
    Ok(program)
}

fn compiler(build: &Build, package: &Value, file: &Path) -> Command {
    let mut rustc = build.on_file("rustc", file, package);
    rustc.args(build.extern_flag(&library_name(package), text(package, "/version")));
    for library in GUIDE_LIBRARIES {
        rustc.args(build.extern_flag(library, text(package, "/version")));
    }
    rustc
}

fn run(program: &Path, folder: &Path) -> Result<(), String> {
    step::output(Command::new("timeout").arg(RUN_SECONDS).arg(program).current_dir(folder))?;
    fs::remove_file(program).map_err(|error| error.to_string())
}

/// The files of the examples, and one in `folder` for each program of the README and the guide.
fn programs(release: &Release, folder: &Path) -> Result<Vec<PathBuf>, String> {
    let source = history::source(release)?;
    let files = |folder: &str| -> Result<Vec<PathBuf>, String> {
        let entries = fs::read_dir(source.join(folder)).map_err(|error| format!("{folder}: {error}"))?;
        Ok(entries.flatten().map(|entry| entry.path()).collect())
    };
    let main = |example: PathBuf| if example.is_dir() { example.join("main.rs") } else { example };
    let mut programs: Vec<PathBuf> = files("cluster/examples")?.into_iter().map(main).collect();
    programs.push(step::root().join(unlocked::PROGRAM));
    for page in files("docs/guide")?.into_iter().chain([source.join("README.md")]) {
        let text = fs::read_to_string(&page).map_err(|error| format!("{}: {error}", page.display()))?;
        let stem = page.strip_prefix(&source).unwrap_or(&page).with_extension("");
        for (number, mut program) in (1..).zip(rust_blocks(&text)) {
            if release.needs_migration {
                // No alias restores this name: it would hide the prelude's trait from later programs.
                program = program.replace(" Copy,", " CopyModes,").replace("&mut Copy)", "&mut CopyModes)");
            }
            let file =
                folder.join(format!("{}_{number}.rs", stem.to_string_lossy().replace(['/', '-'], "_")));
            fs::write(&file, program).map_err(|error| format!("{}: {error}", file.display()))?;
            programs.push(file);
        }
    }
    Ok(programs)
}

fn rust_blocks(page: &str) -> impl Iterator<Item = String> {
    let blocks = page.split("\n```rust").skip(1);
    blocks.filter_map(|rest| Some(rest.split_once('\n')?.1.split_once("\n```")?.0.to_owned()))
}

/// Does the work for each file, on all cores, and returns the errors.
fn in_parallel(files: &[PathBuf], work: impl Fn(&PathBuf) -> Result<(), String> + Sync) -> Vec<String> {
    let waiting = Mutex::new(files.iter());
    let worker = || -> Vec<String> {
        std::iter::from_fn(|| waiting.lock().ok()?.next()).filter_map(|file| work(file).err()).collect()
    };
    std::thread::scope(|scope| {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("the work does not panic")).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_programs_of_a_page_are_its_rust_blocks() {
        let page =
            "# Page\n```rust\nfn a() {}\n```\n```sh\nls\n```\ntext\n```rust,no_run\nfn b() {\n}\n```\n";
        assert_eq!(rust_blocks(page).collect::<Vec<_>>(), ["fn a() {}", "fn b() {\n}"]);
    }
}
