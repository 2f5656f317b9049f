//! The command line of the chaos run: duration, seed and output.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use super::fault::Kind;
use super::node::{self, NodeArgs, Weakness};
use super::run::{Plan, Report};

const USAGE: &str = "\
usage: cargo xtask chaos [--minutes M | --seconds S] [--seed N] [--history DIR] [--trace] [--calm] [--only WORD]… [--weaken WHAT]
Fails when a client gets a reply that is not true, and when nothing is written for 5 s while a majority lives: longer where other
programs had the processors, which it says.
  --minutes M      lets things go wrong for so long (default 3)
  --seed N         which faults and which operations; when they hit is up to the machine. Default: from the clock
  --history DIR    keeps the requests of clients and their outcomes, as JSON lines, in lists-N.jsonl and records-N.jsonl
  --trace          says what was done to the nodes, also when nothing was found
  --calm           lets nothing go wrong
  --only WORD      only the faults with this word in their name, such as kill, cut, star or guest
  --weaken WHAT    unchecked-reads or stale-reads: nodes that are wrong on purpose, which the checks must find
";

/// Runs the program with these arguments.
pub fn command(arguments: Vec<String>) -> ExitCode {
    let Ok(runtime) = tokio::runtime::Runtime::new() else { return ExitCode::FAILURE };
    if let Some(("node", words)) = arguments.split_first().map(|(first, words)| (first.as_str(), words)) {
        let args = NodeArgs::of(words).ok_or_else(|| format!("no node is started with {words:?}"));
        return said(args.and_then(|args| runtime.block_on(node::run(args))));
    }
    let Some((plan, trace)) = parse(&arguments) else {
        eprint!("{USAGE}");
        return ExitCode::from(2);
    };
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

fn parse(arguments: &[String]) -> Option<(Plan, bool)> {
    let seed = std::time::UNIX_EPOCH.elapsed().ok()?.as_secs();
    let length = Duration::from_secs(180);
    let mut plan =
        Plan { seed, length, history: None, weakness: Weakness::None, faults: true, only: Vec::new() };
    let mut trace = false;
    let mut words = arguments.iter().map(String::as_str);
    while let Some(word) = words.next() {
        match word {
            "--minutes" => {
                plan.length = Duration::from_secs(words.next()?.parse::<u64>().ok()?.checked_mul(60)?)
            }
            "--seconds" => plan.length = Duration::from_secs(words.next()?.parse().ok()?),
            "--seed" => plan.seed = words.next()?.parse().ok()?,
            "--history" => plan.history = Some(PathBuf::from(words.next()?)),
            "--weaken" => plan.weakness = Weakness::of(words.next()?)?,
            "--only" => {
                let names_a_fault = |word: &&str| Kind::ALL.iter().any(|kind| kind.has_word(word));
                plan.only.push(words.next().filter(names_a_fault)?.to_owned());
            }
            "--calm" => plan.faults = false,
            "--trace" => trace = true,
            _ => return None,
        }
    }
    Some((plan, trace))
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

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn the_command_line_says_how_long_and_which() {
        let (plan, trace) = parse(&words("--minutes 30 --seed 7 --history kept --trace")).unwrap();
        assert_eq!((plan.length, plan.seed, trace), (Duration::from_secs(1_800), 7, true));
        assert_eq!(plan.history, Some("kept".into()));
        assert!(parse(&words("--minutes")).is_none());
        assert_eq!(parse(&words("--only star --only guest")).unwrap().0.only, ["star", "guest"]);
        assert!(parse(&words("--only comet")).is_none());
        assert!(parse(&words("--hours 1")).is_none());
    }
}
