//! The command line of the simulation: seeds, duration and output.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use tabularaft::simulation::Mutation;

use super::event_counts::EventCounts;
use super::fleet::service_trials;
use super::fleet::trials::{TRIALS, Trial};
use super::log_output;
use super::mutations::{MUTATIONS, SEEDS_MAX, all_mutations, hunt, mutation_named};
use super::run::{Failure, Plan, Report};

const USAGE: &str = "\
usage: cargo xtask sim [--seed N | --seeds A..B | --minutes M | --mutations [BUG]] [--trial NAME] [--history FILE] [--trace] [--log FILTER]
  --seed N        runs one seed again, exactly as before
  --seeds A..B    runs the seeds from A up to, but without, B (default 0..20)
  --minutes M     runs one seed after the other for so long, from a seed that the clock gives
  --mutations     puts one known bug after the other back, or only the one named, and looks whether it is found
                  within 300 seeds, counted from the first of --seeds
  --trial NAME    runs the seeds as a trial of nodes with a discovery: formation, membership, upkeep, lossy-hour, lossy-day;
                  or as one of `cargo xtask services`: services (its `faults`), leaders, singleton
  --history FILE  writes the requests of clients and their outcomes, as JSON lines
  --trace         says what was done to the cluster, also when nothing was found
  --log FILTER    prints what the nodes log, with the simulated time: `tabularaft=debug`
";

/// The parsed arguments.
#[derive(Debug, PartialEq, Eq)]
struct Wish {
    seeds: Range<u64>,
    limit: Option<Duration>,
    history: Option<PathBuf>,
    trace: bool,
    log: Option<String>,
    /// The bugs to put back; none for an ordinary run.
    mutations: Vec<Mutation>,
    /// Its place in [`TRIALS`].
    trial: Option<usize>,
}

/// Runs the program with these arguments.
pub fn command(arguments: Vec<String>) -> ExitCode {
    let Some(wish) = parse(&arguments) else {
        eprint!("{USAGE}");
        return ExitCode::from(2);
    };
    if let Some(filter) = &wish.log {
        log_output::print_log(filter);
    }
    let ran = match wish.trial.and_then(|at| TRIALS.get(at)) {
        Some(trial) => run_trial(&wish, *trial),
        None if wish.mutations.is_empty() => run(&wish),
        None => find_mutations(&wish.mutations, wish.seeds.start),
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

fn parse(arguments: &[String]) -> Option<Wish> {
    let mut wish = Wish {
        seeds: 0..20,
        limit: None,
        history: None,
        trace: false,
        log: None,
        mutations: Vec::new(),
        trial: None,
    };
    let mut words = arguments.iter().map(String::as_str).peekable();
    while let Some(word) = words.next() {
        match word {
            "--seed" => {
                let seed: u64 = words.next()?.parse().ok()?;
                wish.seeds = seed..seed.checked_add(1)?;
            }
            "--seeds" => {
                let (first, end) = words.next()?.split_once("..")?;
                wish.seeds = first.parse().ok()?..end.parse().ok()?;
            }
            "--minutes" => {
                let minutes: u64 = words.next()?.parse().ok()?;
                wish.limit = Some(Duration::from_secs(minutes.checked_mul(60)?));
                let first = std::time::UNIX_EPOCH.elapsed().ok()?.as_secs();
                wish.seeds = first..u64::MAX;
            }
            "--history" => wish.history = Some(words.next()?.into()),
            "--trial" => {
                let name = words.next()?;
                wish.trial = Some(TRIALS.iter().position(|(known, _)| *known == name)?);
            }
            "--trace" => wish.trace = true,
            "--log" => wish.log = Some(words.next()?.to_owned()),
            "--mutations" => {
                wish.mutations = match words.next_if(|word| !word.starts_with("--")) {
                    Some(name) => vec![mutation_named(name)?],
                    None => all_mutations().collect(),
                };
            }
            _ => return None,
        }
    }
    Some(wish)
}

/// Every one of these bugs must be found.
fn find_mutations(bugs: &[Mutation], first_seed: u64) -> Result<String, String> {
    let mut missed = Vec::new();
    for &bug in bugs {
        if MUTATIONS.iter().all(|(known, _)| *known != bug) {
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
    for seed in wish.seeds.clone() {
        if wish.limit.is_some_and(|limit| began.elapsed() >= limit) {
            break;
        }
        let (outcome, history) = Plan::new(seed).run_and_record();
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
            Err(failure) => return Err(describe(&failure)),
        }
    }
    Ok(format!("{passed} in {:.1} s", began.elapsed().as_secs_f64()))
}

/// Runs all seeds, and prints each failure.
fn run_trial(wish: &Wish, (name, trial): (&str, Trial)) -> Result<String, String> {
    let (began, mut figures) = (Instant::now(), BTreeMap::<_, Vec<(u64, u64)>>::new());
    let (mut seeds, mut failed) = (0, 0);
    for seed in wish.seeds.clone().take_while(|_| wish.limit.is_none_or(|limit| began.elapsed() < limit)) {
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

    fn words(line: &str) -> Vec<String> {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn one_seed_is_a_range_of_one() {
        assert_eq!(parse(&words("--seed 7")).unwrap().seeds, 7..8);
        assert_eq!(parse(&words("--seeds 3..9 --trace")).unwrap().seeds, 3..9);
        assert!(parse(&words("--seed")).is_none());
        assert!(parse(&words("--sead 7")).is_none());
    }

    #[test]
    fn mutations_are_all_bugs_or_the_one_that_is_named() {
        assert_eq!(parse(&words("--mutations")).unwrap().mutations.len(), all_mutations().count());
        let wish = parse(&words("--mutations FenceOff --seeds 3..9")).unwrap();
        assert_eq!((wish.mutations, wish.seeds.start), (vec![Mutation::FenceOff], 3));
        assert_eq!(parse(&words("--mutations --trace")).unwrap().mutations.len(), all_mutations().count());
        assert!(parse(&words("--mutations NoSuchBug")).is_none());
        assert!(parse(&words("--trace")).unwrap().mutations.is_empty());
    }
}
