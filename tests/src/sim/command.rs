//! The command line of the simulation: seeds, duration and output.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Parser;
use tabularaft::internal::simulation::Mutation;

use super::discovering::trials::{Figures, TRIALS, Trial};
use super::discovering::{pods, service_trials};
use super::event_counts::EventCounts;
use super::mutations::{MUTATIONS, OPERATOR_MUTATIONS, SEEDS_MAX, all_mutations, hunt, mutation_named};
use super::plan::{Failure, Plan, Report};
use super::random::seed_range;
use super::{durability, expiry, log_output, old_files, on_call, restores, shard_losses, shards};

type TrialWithBug = fn(u64, Option<Mutation>) -> Result<Figures, String>;

/// The trials that have bugs of their own to find.
const TRIALS_WITH_BUGS: [(&[Mutation], TrialWithBug); 9] = [
    (&pods::BUGS, pods::run_with),
    (&on_call::BUGS, on_call::run_with),
    (&old_files::BUGS, old_files::run_with),
    (&old_files::rollbacks::BUGS, old_files::rollbacks::run_with),
    (&durability::BUGS, durability::run_with),
    (&expiry::BUGS, expiry::run_with),
    (&shards::BUGS, shards::run_with),
    (&shard_losses::BUGS, shard_losses::run_with),
    (&restores::BUGS, restores::run_with),
];

/// Runs simulated clusters with faults.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask sim")]
struct Wish {
    /// Runs one seed again, exactly as before
    #[arg(long, conflicts_with_all = ["seeds", "minutes"])]
    seed: Option<u64>,
    /// Runs the seeds from A up to, but without, B
    #[arg(long, value_name = "A..B", default_value = "0..20", value_parser = seed_range)]
    seeds: Range<u64>,
    /// Runs one seed after the other for this long, from a seed that the clock gives
    #[arg(long, conflicts_with = "seeds")]
    minutes: Option<u32>,
    /// Puts each known bug back in turn, or only the one named, and checks that it is found within 300 seeds, counted
    /// from the first of --seeds
    #[arg(long, value_name = "BUG", num_args = 0..=1, value_parser = |name: &str| mutation_named(name).ok_or("no variant of `Mutation` has this name"))]
    mutations: Option<Vec<Mutation>>,
    /// Runs the seeds as this trial of durability, of restores, of shards, of nodes with a discovery, or of services.
    /// `--trial broker --help` describes the trial of the broker
    #[arg(long, value_parser = clap::builder::PossibleValuesParser::new(TRIALS.iter().map(|(name, _)| *name)))]
    trial: Option<String>,
    /// Runs busy clients and all kinds of faults, without the random operator
    #[arg(long)]
    no_operator: bool,
    /// Continues after a seed has failed
    #[arg(long)]
    keep_going: bool,
    /// Writes the requests of clients and their outcomes, as JSON lines
    #[arg(long, value_name = "FILE", conflicts_with = "trial")]
    history: Option<PathBuf>,
    /// Prints what was done to the cluster, also when the run passes; not with --trial, for which there is --log
    #[arg(long)]
    trace: bool,
    /// Prints what the nodes log, with the simulated time: `tabularaft=debug`
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

impl Wish {
    fn seeds(&self) -> Range<u64> {
        match (self.seed, self.minutes) {
            (Some(seed), _) => seed..seed.saturating_add(1),
            (None, Some(_)) => std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()..u64::MAX,
            (None, None) => self.seeds.clone(),
        }
    }

    fn is_over(&self, began: Instant) -> bool {
        self.minutes.is_some_and(|minutes| began.elapsed() >= Duration::from_secs(60) * minutes)
    }

    /// The bugs to put back; none for an ordinary run.
    fn bugs(&self) -> Vec<Mutation> {
        match self.mutations.as_deref() {
            Some([]) => all_mutations().collect(),
            named => named.unwrap_or_default().to_vec(),
        }
    }
}

/// Runs the program with the arguments of this process.
pub fn command() -> ExitCode {
    super::linked_modules::assert_same_in_all_programs();

    let wish = Wish::parse_from(std::env::args_os().skip(1));
    if let Some(filter) = &wish.log {
        log_output::print_log(filter);
    }
    let ran = match TRIALS.iter().find(|(name, _)| Some(*name) == wish.trial.as_deref()) {
        Some(trial) => run_trial(&wish, *trial),
        None if wish.mutations.is_none() => run(&wish),
        None => find_mutations(&wish.bugs(), wish.seeds().start),
    };
    match ran {
        Ok(said) => {
            println!("{said}");
            ExitCode::SUCCESS
        }
        Err(failed) => {
            println!("{failed}");
            ExitCode::FAILURE
        }
    }
}

/// Every one of these bugs must be found.
fn find_mutations(bugs: &[Mutation], first_seed: u64) -> Result<String, String> {
    let mut missed = Vec::new();
    for &bug in bugs {
        if let Some((_, run_with)) = TRIALS_WITH_BUGS.iter().find(|(bugs, _)| bugs.contains(&bug)) {
            let mut seeds = first_seed..first_seed + SEEDS_MAX;
            // A seed that fails without the bug shows nothing about the bug.
            match seeds
                .find_map(|seed| run_with(seed, Some(bug)).err().filter(|_| run_with(seed, None).is_ok()))
            {
                Some(failure) => println!("{bug:?}: found: {failure}"),
                None => missed.push(format!("{bug:?}")),
            }
            continue;
        }
        if !OPERATOR_MUTATIONS.contains(&bug) && MUTATIONS.iter().all(|(known, _)| *known != bug) {
            println!("{bug:?}: found with the first seed: {}", service_trials::catch(first_seed, bug)?);
            continue;
        }
        match hunt(bug, first_seed..first_seed + SEEDS_MAX) {
            Some(failure) => {
                let seeds = failure.seed - first_seed + 1;
                println!("{bug:?}: found after {seeds} of {SEEDS_MAX} seeds: {failure}");
            }
            None => missed.push(format!("{bug:?}")),
        }
    }
    if missed.is_empty() {
        return Ok(format!("found: {} of {} bugs", bugs.len(), bugs.len()));
    }
    Err(format!("not found within {SEEDS_MAX} seeds: {}", missed.join(", ")))
}

/// Runs the seeds until the first failure.
fn run(wish: &Wish) -> Result<String, String> {
    let began = Instant::now();
    let mut passed = Passed::default();
    let mut failed = Vec::new();
    for seed in wish.seeds() {
        if wish.is_over(began) {
            break;
        }
        let (outcome, history) = Plan { has_operator: !wish.no_operator, ..Plan::new(seed) }.run_and_record();
        if let Some(file) = &wish.history {
            history.write(file).map_err(|error| format!("{} cannot be written: {error}", file.display()))?;
        }
        match outcome {
            Ok(report) => {
                if wish.trace {
                    println!("{}", report.trace.join("\n"));
                }
                passed.add(&report);
            }
            Err(failure) if wish.keep_going => {
                println!("FAILED {failure}");
                failed.push(seed);
            }
            Err(failure) if wish.no_operator => return Err(describe(&failure) + " --no-operator"),
            Err(failure) => return Err(describe(&failure)),
        }
    }
    let summary = format!("{passed} in {:.1} s", began.elapsed().as_secs_f64());
    if failed.is_empty() { Ok(summary) } else { Err(format!("{summary}\nfailed: the seeds {failed:?}")) }
}

/// Runs all seeds, and prints each failure.
fn run_trial(wish: &Wish, (name, trial): (&str, Trial)) -> Result<String, String> {
    let (began, mut figures) = (Instant::now(), BTreeMap::<_, Vec<(u64, u64)>>::new());
    let (mut seeds, mut failed) = (0, 0);
    for seed in wish.seeds().take_while(|_| !wish.is_over(began)) {
        seeds += 1;
        match super::panics::without_panic(|| trial(seed)) {
            Ok(measured) => measured
                .into_iter()
                .for_each(|(what, figure)| figures.entry(what).or_default().push((figure, seed))),
            Err(why) => {
                failed += 1;
                println!(
                    "FAILED {why}\nagain: cargo xtask sim --trial {name} --seed {seed} --log tabularaft=info"
                );
            }
        }
    }
    for (what, mut all) in figures {
        all.sort_unstable();
        if let Some(((median, _), (most, seed))) = all.get(all.len() / 2).zip(all.last()) {
            println!("{what}: in {} runs, median {median}, at most {most} (seed {seed})", all.len());
        }
    }
    match failed {
        0 => Ok(format!("passed: {seeds} seeds in {:.1} s", began.elapsed().as_secs_f64())),
        _ => Err(format!("failed: {failed} of {seeds} seeds")),
    }
}

fn describe(failure: &Failure) -> String {
    format!("{}\nFAILED {failure}\nagain: cargo xtask sim --seed {}", failure.trace.join("\n"), failure.seed)
}

/// The totals of all runs that passed.
#[derive(Debug, Default)]
struct Passed {
    seeds: u64,
    simulated_ms: u64,
    delivered: u64,
    operations: usize,
    successes: usize,
    faults: usize,
    last_digest: u32,
    tally: EventCounts,
}

impl Passed {
    fn add(&mut self, report: &Report) {
        self.seeds += 1;
        self.simulated_ms += report.simulated_ms;
        self.delivered += report.delivered;
        self.operations += report.operations;
        self.successes += report.successes;
        self.faults += report.trace.len();
        self.tally.add(&report.tally);
        self.last_digest = report.digest;
    }
}

impl std::fmt::Display for Passed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { seeds, delivered, operations, successes, faults, last_digest, .. } = self;
        write!(f, "{}", self.tally)?;
        let seconds = self.simulated_ms / 1_000;
        write!(
            f,
            "passed: {seeds} seeds, {seconds} simulated s, {faults} faults, {operations} operations \
             ({successes} done), {delivered} messages, digest {last_digest:08x}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<Wish> {
        Wish::try_parse_from(["sim"].into_iter().chain(line.split_whitespace())).ok()
    }

    #[test]
    fn one_seed_is_a_range_of_one() {
        assert_eq!(parse("--seed 7").unwrap().seeds(), 7..8);
        assert_eq!(parse("--seeds 3..9 --trace").unwrap().seeds(), 3..9);
        assert!(parse("--seed").is_none());
        assert!(parse("--sead 7").is_none());
    }

    #[test]
    fn mutations_are_all_bugs_or_the_one_that_is_named() {
        assert_eq!(parse("--mutations").unwrap().bugs().len(), all_mutations().count());
        let wish = parse("--mutations FenceOff --seeds 3..9").unwrap();
        assert_eq!((wish.bugs(), wish.seeds().start), (vec![Mutation::FenceOff], 3));
        assert_eq!(parse("--mutations --trace").unwrap().bugs().len(), all_mutations().count());
        assert!(parse("--mutations NoSuchBug").is_none());
        assert!(parse("--trace").unwrap().bugs().is_empty());
    }
}
