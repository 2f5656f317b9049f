//! `cargo xtask cost`: the instructions, allocations and allocated bytes of a call.
//!
//! callgrind counts the instructions of the program in `benches/cost`, and the program counts its own allocations. The
//! kernel's work and the log file are not counted. The work of periodic tasks is counted apart and subtracted, because it would
//! weigh more on a slower machine.

mod counts;
mod guard;
mod process;
mod program;
mod table;
mod workloads;

use std::path::PathBuf;
use std::process::Command;

use crate::releases::list;
use crate::{files, step};

pub(crate) fn run(words: &[&str]) -> Result<(), String> {
    let release = match words {
        [] => None,
        ["--against", wanted] => Some(program::find_release(&list::read(&step::root())?, wanted)?),
        _ => return Err("usage: cargo xtask cost [--against VERSION]".to_owned()),
    };
    step::output(Command::new("valgrind").arg("--version"))
        .map_err(|why| format!("please install valgrind: {why}"))?;

    // Both builds come first, so that a build that fails wastes no counting.
    let of_tree = program::build_tree()?;
    let of_release = release.as_ref().map(program::build_release).transpose()?;

    let rows = workloads::count_all(&of_tree, &folder().join("tree"))?;
    let table = match release.zip(of_release) {
        Some((release, program)) => {
            let released = workloads::count_all(&program, &folder().join(&release.version))?;
            table::compared(&rows, &release.version, &released)
        }
        None => table::plain(&rows),
    };
    println!("{table}");
    println!(
        "The profile of each row is below {}, for `callgrind_annotate --threshold=100 FILE`.",
        folder().display()
    );

    if !cfg!(target_arch = "x86_64") {
        println!("The recorded counts are those of x86-64, so these counts are not checked.");
        return Ok(());
    }
    guard::check(&rows, &files::read(&step::root().join(files::RESULTS_PAGE))?)
}

/// Where the profiles and the builds of releases are kept.
fn folder() -> PathBuf {
    step::target_folder().join("cost")
}
