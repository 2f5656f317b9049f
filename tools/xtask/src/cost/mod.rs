//! `cargo xtask cost`: the instructions and task polls of a write to a ram table on one node, counted by callgrind.
//!
//! Two runs of different length are subtracted, which leaves out the start and the stop. The kernel's work and the log file are not
//! counted. Periodic tasks are, and they weigh more on a slower machine.

mod profile;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use self::profile::{Counts, counts_in};
use crate::step;

/// Callers, and the writes of the shorter run.
const RUNS: [(u64, u64); 2] = [(1, 2_000), (64, 12_800)];

pub(crate) fn run() -> Result<(), String> {
    step::output(Command::new("valgrind").arg("--version"))
        .map_err(|why| format!("please install valgrind: {why}"))?;
    step::run(&mut step::cargo(&["build", "--release", "--package", "tabularaft-benches"]))?;
    let target = env::var_os("CARGO_TARGET_DIR").map_or_else(|| step::root().join("target"), PathBuf::from);
    let program = target.join("release/measure");
    for (callers, writes) in RUNS {
        let (short, long) = (count(&program, callers, writes)?, count(&program, callers, 3 * writes)?);
        let each = |of: fn(&Counts) -> u64| of(&long).saturating_sub(of(&short)) as f64 / (2 * writes) as f64;
        println!(
            "callers: {callers}; per write: {:.0} instructions, {:.2} polls by tokio, {:.2} polls of the engine's tasks",
            each(|counts| counts.instructions),
            each(|counts| counts.scheduled),
            each(|counts| counts.chained),
        );
    }
    Ok(())
}

fn count(program: &Path, callers: u64, writes: u64) -> Result<Counts, String> {
    let profile = program.with_extension("callgrind");
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--quiet", "--tool=callgrind", "--compress-strings=no"]);
    valgrind.arg(format!("--callgrind-out-file={}", profile.display()));
    step::output(
        valgrind.arg(program).arg("write-cost").args([callers, writes].map(|number| number.to_string())),
    )?;
    let text = fs::read_to_string(&profile).map_err(|error| format!("{}: {error}", profile.display()))?;
    Ok(counts_in(&text))
}
