//! `cargo xtask instances`: how much code the compiler instantiates in a user's release build, whose time follows that amount.
//!
//! A *unit* is rustc's estimate of size, about one statement of MIR. The sum depends on the sources, the lock file and the
//! compiler, but not on the machine's speed. LLVM does not run.

use std::cmp::Reverse;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::{files, step};

/// The compiler with which the limits were counted, and which the workflow pins.
const COMPILER: &str = "1.95";
/// The units that each crate may have. Set a limit to about 3 % more than the crate has.
const LIMITS: [(&str, u64); 5] = [
    ("tabularaft_schema", 660_000),
    ("tabularaft_store", 990_000),
    ("tabularaft_engine", 1_820_000),
    ("tabularaft", 2_910_000),
    ("five_tables", 105_000),
];
const LISTED_FUNCTIONS: usize = 15;

/// All instances of one function.
struct CountedFunction {
    name: String,
    instances: u64,
    units: u64,
}

pub(crate) fn run() -> Result<(), String> {
    let folder = step::target_folder().join("instances");
    write_statistics(&folder)?;

    let mut problems = Vec::new();
    for (name, limit) in LIMITS {
        let statistics = files::read(&folder.join(format!("statistics/{name}.mono_items.json")))?;
        match check(&statistics, limit) {
            Ok(units) => println!("{name:18} {units:>8} of {limit:>8} units"),
            Err(problem) => problems.push(format!("{name}: {problem}")),
        }
    }

    if problems.is_empty() {
        return Ok(());
    }
    Err(format!(
        "{}\nThe limits hold for Rust {COMPILER}. See \"Keep the build light\" in CONTRIBUTING.md.",
        problems.join("\n")
    ))
}

/// The statistics lie beside the build, so those of a crate that cargo does not compile again are still there.
fn write_statistics(folder: &Path) -> Result<(), String> {
    let dump = format!("-Zdump-mono-stats={}", folder.join("statistics").display());
    // A user's profile has 16 codegen units, and each unit has its own copy of inlined code.
    let flags = [&dump, "-Zdump-mono-stats-format=json", "-Zno-codegen", "-Ccodegen-units=16"];

    let host = step::output(Command::new("rustc").arg("--print=host-tuple"))?;
    // With `--target`, the flags do not apply to macros and build scripts, which have to run.
    let mut build = step::cargo(&[
        "build",
        "--locked",
        "--release",
        "--package=five-tables",
        "--lib",
        "--target",
        host.trim(),
    ]);
    build.env("CARGO_TARGET_DIR", folder).env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
    step::run(build.env("RUSTC_BOOTSTRAP", "1"))
}

/// The units of a crate, unless they exceed the limit.
fn check(statistics: &str, limit: u64) -> Result<u64, String> {
    let mut functions = parse(statistics).ok_or("rustc's statistics are empty, or have an unknown form")?;
    let units = functions.iter().map(|function| function.units).sum();
    if units <= limit {
        return Ok(units);
    }

    functions.sort_by_key(|function| Reverse(function.units));
    let mut problem = format!("{units} units exceed the limit of {limit}; the largest functions are:");
    for CountedFunction { name, instances, units } in functions.iter().take(LISTED_FUNCTIONS) {
        problem += &format!("\n{units:>8} units in {instances:>4} instances of {name}");
    }
    Err(problem)
}

fn parse(statistics: &str) -> Option<Vec<CountedFunction>> {
    let items = serde_json::from_str::<Vec<Value>>(statistics).ok().filter(|items| !items.is_empty())?;
    items.iter().map(CountedFunction::of).collect()
}

impl CountedFunction {
    fn of(item: &Value) -> Option<Self> {
        Some(Self {
            name: item.get("name")?.as_str()?.to_owned(),
            instances: item.get("instantiation_count")?.as_u64()?,
            units: item.get("total_estimate")?.as_u64()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STATISTICS: &str = r#"[
        {"name": "small", "instantiation_count": 1, "total_estimate": 10},
        {"name": "large", "instantiation_count": 3, "total_estimate": 90}]"#;

    #[test]
    fn a_crate_above_its_limit_fails_with_its_largest_function_first() {
        assert_eq!(check(STATISTICS, 100), Ok(100));

        let problem = check(STATISTICS, 99).unwrap_err();
        assert!(problem.lines().nth(1).unwrap().ends_with("3 instances of large"), "{problem}");
    }

    #[test]
    fn statistics_that_count_nothing_do_not_pass() {
        assert!(check("[]", 100).is_err());
        assert!(check(&STATISTICS.replace("total_estimate", "size"), 100).is_err());
    }
}
