//! The command line.

use std::fmt;
use std::ops::Range;
use std::process::ExitCode;
use std::time::{Duration, Instant, UNIX_EPOCH};

use clap::{Parser, ValueEnum};
use tabularaft_broker::simulation::Bug;
use tabularaft_testing::sim::clock;
use tabularaft_testing::sim::random::seed_range;
use tracing_subscriber::fmt::format::Writer;

use crate::oracle::Counts;
use crate::trial;

/// The rarest bug can take some hundred seeds.
pub(crate) const SEEDS_PER_BUG_MAX: usize = 1_000;

/// Runs three simulated brokers with random clients and faults.
#[derive(Parser)]
#[command(bin_name = "cargo xtask sim --trial broker")]
struct Arguments {
    #[arg(long = "trial", hide = true, value_parser = ["broker"])]
    _trial: Option<String>,
    /// Runs one seed again, exactly as before
    #[arg(long, conflicts_with_all = ["seeds", "minutes"])]
    seed: Option<u64>,
    /// Runs the seeds from A up to, but without, B
    #[arg(long, value_name = "A..B", default_value = "0..20", value_parser = seed_range)]
    seeds: Range<u64>,
    /// Runs one seed after the other for this long, from a seed that the clock gives
    #[arg(long, conflicts_with = "seeds")]
    minutes: Option<u32>,
    /// Puts each known bug back in turn, or only the one named, and checks that it is found within 1,000 seeds, counted from the first
    /// of --seeds
    #[arg(long, value_name = "BUG", num_args = 0..=1)]
    mutations: Option<Vec<Bug>>,
    /// Has no effect: a trial always continues after a seed has failed
    #[arg(long = "keep-going")]
    _keep_going: bool,
    /// Prints the log, with the simulated time: `broker_trial=debug` has the faults and the clients' packets
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

pub(crate) fn run() -> ExitCode {
    let arguments = Arguments::parse();
    if let Some(filter) = &arguments.log {
        let timer: fn(&mut Writer<'_>) -> fmt::Result = write_time;
        tracing_subscriber::fmt().with_env_filter(filter).with_timer(timer).with_ansi(false).init();
    }

    let has_passed = match arguments.mutations.as_deref() {
        None => arguments.run_seeds(),
        Some([]) => arguments.find_bugs(Bug::value_variants()),
        Some(named) => arguments.find_bugs(named),
    };
    if has_passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn write_time(out: &mut Writer<'_>) -> fmt::Result {
    let (now_ms, host) = clock::running();
    write!(out, "{now_ms:>7} ms  machine {host}")
}

impl Arguments {
    fn seeds(&self) -> Range<u64> {
        match (self.seed, self.minutes) {
            (Some(seed), _) => seed..seed.saturating_add(1),
            (None, Some(_)) => UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()..u64::MAX,
            (None, None) => self.seeds.clone(),
        }
    }

    fn find_bugs(&self, bugs: &[Bug]) -> bool {
        let mut are_found = true;
        for &bug in bugs {
            let mut seeds = (self.seeds().start..=u64::MAX).take(SEEDS_PER_BUG_MAX);
            match seeds.find_map(|seed| Some((seed, trial::catch(seed, bug)?))) {
                Some((seed, failure)) => println!("{bug:?}: found by seed {seed}: {failure}"),
                None => {
                    println!("{bug:?}: not found within {SEEDS_PER_BUG_MAX} seeds");
                    are_found = false;
                }
            }
        }
        are_found
    }

    fn run_seeds(&self) -> bool {
        let began = Instant::now();
        let time_max = self.minutes.map_or(Duration::MAX, |minutes| Duration::from_secs(60) * minutes);
        let mut counts = Counts::default();
        let mut digest = 0;
        let mut passed = 0;
        let mut failed = 0;

        for seed in self.seeds().take_while(|_| began.elapsed() < time_max) {
            match trial::run(seed, None) {
                Ok(report) => {
                    passed += 1;
                    digest ^= report.digest;
                    counts.add(&report.counts);
                }
                Err(why) => {
                    failed += 1;
                    println!("FAILED seed {seed}: {why}");
                    println!("again: cargo xtask sim --trial broker --seed {seed} --log broker_trial=debug");
                }
            }
        }

        println!(
            "{counts}passed: {passed} seeds, failed: {failed}, digest {digest:08x}, in {:.1?}",
            began.elapsed()
        );
        failed == 0
    }
}
