//! The command line of the chaos run: duration, seed and output.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;

use super::fault::Kind;
use super::node::{self, NodeArgs, Weakness};
use super::run::{Plan, Report};

/// Kills, pauses and cuts off node processes under load.
///
/// Fails when a client gets a wrong reply, or when nothing is written for 5 s while a majority is alive. That limit is
/// extended, with a note, while other programs use the CPUs.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask chaos")]
struct Args {
    #[command(subcommand)]
    process: Option<Process>,
    /// How long faults are caused
    #[arg(long, default_value_t = 3)]
    minutes: u32,
    /// The same in seconds
    #[arg(long, conflicts_with = "minutes")]
    seconds: Option<u32>,
    /// Chooses the faults and the operations, but not their timing [default: from the clock]
    #[arg(long)]
    seed: Option<u64>,
    /// Keeps the requests of clients and their outcomes, as JSON lines, in lists-N.jsonl and records-N.jsonl
    #[arg(long, value_name = "DIR")]
    history: Option<PathBuf>,
    /// Prints what was done to the nodes, also when the run passes
    #[arg(long)]
    trace: bool,
    /// Causes no faults
    #[arg(long)]
    calm: bool,
    /// Only the faults with this word in their name, such as kill, cut, star or guest
    #[arg(long, value_name = "WORD", value_parser = fault_word)]
    only: Vec<String>,
    /// Gives the nodes a deliberate bug, which the checks must find
    #[arg(long, value_name = "BUG", default_value = "none")]
    weaken: Weakness,
}

#[derive(Debug, clap::Subcommand)]
enum Process {
    #[command(hide = true)]
    Node(NodeArgs),
}

fn fault_word(word: &str) -> Result<String, &'static str> {
    let is_known = Kind::ALL.iter().any(|kind| kind.has_word(word));
    is_known.then(|| word.to_owned()).ok_or("no fault has this word in its name")
}

impl Args {
    fn plan(self) -> Plan {
        Plan {
            seed: self.seed.unwrap_or_else(|| std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()),
            length: Duration::from_secs(self.seconds.map_or(60 * u64::from(self.minutes), u64::from)),
            history: self.history,
            weakness: self.weaken,
            faults: !self.calm,
            only: self.only,
        }
    }
}

/// Runs the program with the arguments of this process.
pub fn command() -> ExitCode {
    let args = Args::parse_from(std::env::args_os().skip(1));
    let Ok(runtime) = tokio::runtime::Runtime::new() else { return ExitCode::FAILURE };
    if let Some(Process::Node(args)) = args.process {
        return said(runtime.block_on(node::run(args)));
    }
    let (trace, plan) = (args.trace, args.plan());
    println!("seed {}", plan.seed);
    said(
        runtime
            .block_on(plan.run())
            .map_err(|failure| {
                let dir = failure.dir.display();
                format!("{}\nFAILED {failure}\ndata and logs of the nodes: {dir}", failure.trace.join("\n"))
            })
            .map(|report| {
                if trace {
                    println!("{}", report.trace.join("\n"));
                }
                println!("{}", summary(&report));
            }),
    )
}

fn said(done: Result<(), String>) -> ExitCode {
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("{why}");
            ExitCode::FAILURE
        }
    }
}

fn summary(report: &Report) -> String {
    let Report { rounds, faults, operations, done, transactions, unknown, adds, .. } = report;
    let mut gaps: Vec<_> = report.gaps_ms.iter().map(|(fault, ms)| (*ms, *fault)).collect();
    gaps.sort_unstable_by(|one, other| other.cmp(one));
    let gaps: Vec<String> = gaps.into_iter().map(|(ms, fault)| format!("{ms:>7} ms  {fault}")).collect();
    format!(
        "the longest time without a write while a majority lived, for each fault (other programs used up to {} % of the \
         processors meanwhile, the slowest fsync took {} ms):\n{}\npassed: {rounds} rounds, {faults} faults, \
         {operations} operations on records ({done} done), {transactions} transactions, {unknown} of unknown outcome, \
         {adds} acknowledged adds all found",
        report.others_percent,
        report.slowest_sync_ms,
        gaps.join("\n")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<Args> {
        Args::try_parse_from(["chaos"].into_iter().chain(line.split_whitespace())).ok()
    }

    #[test]
    fn the_command_line_says_how_long_and_which() {
        let args = parse("--minutes 30 --seed 7 --history kept --trace").unwrap();
        let (trace, plan) = (args.trace, args.plan());
        assert_eq!((plan.length, plan.seed, trace), (Duration::from_secs(1_800), 7, true));
        assert_eq!(plan.history, Some("kept".into()));
        assert!(parse("--minutes").is_none());
        assert_eq!(parse("--only star --only guest").unwrap().only, ["star", "guest"]);
        assert!(parse("--only comet").is_none());
        assert!(parse("--hours 1").is_none());
    }
}
