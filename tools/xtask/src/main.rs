//! `cargo xtask check` reports problems of this repository and never writes; `cargo xtask fix` applies automatic
//! fixes. `.ci/run` calls `check`, so a change that passes here passes there.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

mod book;
mod broker;
mod chart;
mod check;
mod cost;
mod files;
mod fix;
mod flips;
mod fuzz;
mod instances;
mod links;
mod markdown;
mod package;
mod releases;
mod results;
mod step;
mod systems;
mod tidy;
mod trials;
mod unlocked;

use std::env;
use std::process::ExitCode;

const USAGE: &str = "\
usage: cargo xtask COMMAND
  check   format, lints, documentation, house rules, dependencies; never writes. --compare: also lints and tests of
          benches/compare, whose peers take minutes to build
  tidy    the house rules alone: fast enough for an editor's save hook. --folders: prints which
          folder of the libraries imports from which
  book    builds the documentation with mdBook in target/book, and checks its links and anchors
  chart   draws the README's chart from the comparison in benches/RESULTS.md
  results [--reuse] [SECTION…]: measures, writes the tables of benches/RESULTS.md, and draws the chart; all sections take
          hours. --reuse: takes the output of the last run from target/results
  package packages the published crates, installs store-admin from the packages, and runs its demo; uploads nothing.
          --into FOLDER: keeps the installation in FOLDER, and runs no demo. --no-install: only packages
  trials  [WORD…]: the long tests that `cargo test` ignores; only those with a WORD in their name
  compat  [--short] [lists|programs|migration]: the flags, settings and JSON fields of the previous release are kept, the programs
          and sessions of its manual run, and data from before 0.1.0 is migrated. --short: only the programs that today's manual lacks
          builds: only builds the releases that `migration` and `upgrade` need. record: writes the fixtures of a new release
  upgrade [WORD…]: nodes and brokers under load go from the previous release to this tree and back
  systems the crates compile for macOS and Windows; needs the standard library of both targets
  unlocked a user's crate compiles without our lock file
  cost    [--against VERSION]: instructions, allocations and allocated bytes of writes, reads and copies,
          compared with the recorded counts, and with a release; needs valgrind
  instances the generic code of the libraries and of a user's program stays below its limits
  fix     formats, and applies what the lints suggest
  flips   [--count N] [--seed N]: damages over the files of a stopped node, each harmless or reported
  fuzz    [--seconds N] [--target NAME] [--keep]: every decoder under libFuzzer, N seconds in all
  chains  [--first N] [--cases N]: random deployments of changed structs, with their writers, against a model
  chaos   [--minutes M] [--seed N] [--history DIR]: real node processes, killed, paused, cut off under load; all checked
  form    [form|rolling|hang|starve] [--runs N]: real node processes form a cluster, restart, hang or starve; with figures
  soak    [--minutes M]: three node processes under overwrites and restarts; disk, memory, descriptors and tasks level off
  services TRIAL: names, calls, locks and singletons on real node processes; lists its trials without one
  broker  [--release]: the MQTT broker's scenarios at full size, and with clients in C, Python and JavaScript; with figures
          --short: only the scenarios that `cargo test` ignores, at a reduced size
          chaos [--minutes M] [--seed N]: three brokers killed, paused, cut off, drained under load; all checked
  sim     runs simulated clusters from seeds: [--seed N | --seeds A..B | --minutes M | --mutations [BUG]] [--no-operator] [--keep-going] [--history FILE] [--trace] [--log FILTER]
  trips   counts the round trips of each operation in simulated time: [PART] [--log FILTER]
";

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["check", rest @ ..] => check::run(rest),
        ["tidy"] => tidy::run(),
        ["tidy", "--folders"] => tidy::print_folders(),
        ["book"] => book::run(),
        ["chart"] => chart::run(),
        ["results", words @ ..] => results::run(words),
        ["package", rest @ ..] => package::run(rest),
        ["trials", words @ ..] => trials::long_tests(words),
        ["compat", words @ ..] => releases::compat(words),
        ["upgrade", words @ ..] => releases::upgrade(words),
        ["systems"] => systems::run(),
        ["unlocked"] => unlocked::run(),
        ["cost", words @ ..] => cost::run(words),
        ["instances"] => instances::run(),
        ["fix"] => fix::run(),
        ["flips", rest @ ..] => flips::run(rest),
        ["fuzz", rest @ ..] => fuzz::run(rest),
        ["chains", words @ ..] => trials::run("chains", words),
        ["chaos", words @ ..] => trials::run("chaos", words),
        ["form", words @ ..] => trials::form(words),
        words @ ["soak", ..] => trials::form(words),
        ["services", words @ ..] => trials::run("services", words),
        ["broker", words @ ..] => broker::run(words),
        ["sim", words @ ..] => trials::simulate(words),
        ["trips", words @ ..] => trials::run("trips", words),
        _ => {
            eprint!("{USAGE}");
            return ExitCode::from(2);
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}
