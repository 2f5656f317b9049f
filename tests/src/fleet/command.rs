//! The command line of the trials, their output and their limits.

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use tabularaft_processes::{leader_of, start_cluster};

use super::detection::{self, HangReport, StarveReport};
use super::formation::{self, Freeze};
use super::{rolling, soak};

/// Runs store-admin processes at their default settings. Run it on an idle machine.
#[derive(Parser)]
#[command(bin_name = "cargo xtask form")]
struct Args {
    #[arg(default_value = "form")]
    trial: TrialName,
    /// How often the trial is repeated
    #[arg(long)]
    runs: Option<usize>,
    /// Further runs of `form`, each with one frozen node
    #[arg(long, default_value_t = 5)]
    frozen_runs: usize,
    /// The size of the cluster
    #[arg(long, value_parser = clap::value_parser!(u8).range(3..=10))]
    nodes: Option<u8>,
    /// How long a node is frozen, hung or starved, or how long the soak lasts
    #[arg(long)]
    seconds: Option<u32>,
    /// The same in minutes
    #[arg(long, conflicts_with = "seconds")]
    minutes: Option<u16>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum TrialName {
    /// 20 runs of 10 nodes with expect(N) and a random discovery, and 5 with one node frozen for 20 s: one cluster
    Form,
    /// 3 rolling restarts of 5 nodes under load: no failed write, no gap of writes over 500 ms
    Rolling,
    /// 10 times one of 5 nodes hangs for 5 s: unreachable to all within 3 s, back as the same incarnation
    Hang,
    /// 2 times one of 5 nodes has 5 % of a CPU for 60 s, by cgroup and by signals: it suspects nobody
    Starve,
    /// 3 nodes for 30 minutes under overwrites, restarts and clients that go away: what they use levels off
    Soak,
}

const GAP_MAX: Duration = Duration::from_millis(500);
const DETECTION_MAX: Duration = Duration::from_secs(3);

/// Prints figures, and returns whether they are within the limit.
type Trial = fn(&Plan) -> bool;

struct Plan {
    runs: usize,
    frozen_runs: usize,
    nodes: usize,
    /// How long a node is frozen, hung or starved, or the soak lasts.
    length: Duration,
}

/// Runs the program with the arguments of this process.
pub fn command() -> ExitCode {
    let (trial, plan) = plan(&Args::parse_from(std::env::args_os().skip(1)));
    if trial(&plan) {
        println!("passed");
        return ExitCode::SUCCESS;
    }
    eprintln!("FAILED: a figure is over its limit");
    ExitCode::FAILURE
}

fn plan(args: &Args) -> (Trial, Plan) {
    let (trial, runs, nodes, seconds): (Trial, _, _, _) = match args.trial {
        TrialName::Form => (form, 20, 10, 20),
        TrialName::Rolling => (roll, 3, 5, 0),
        TrialName::Hang => (hang, 10, 5, 5),
        TrialName::Starve => (starve, 2, 5, 60),
        TrialName::Soak => (soak, 1, 3, 1_800),
    };
    let seconds = args.seconds.or(args.minutes.map(|minutes| 60 * u32::from(minutes))).unwrap_or(seconds);
    let (runs, nodes) = (args.runs.unwrap_or(runs), args.nodes.unwrap_or(nodes).into());
    (trial, Plan { runs, frozen_runs: args.frozen_runs, nodes, length: Duration::from_secs(seconds.into()) })
}

fn form(plan: &Plan) -> bool {
    let plain = (0..plan.runs).map(|_| {
        let took = formation::run(plan.nodes, None);
        println!("one cluster of {}, {took:.2?} after the last start", plan.nodes);
        took
    });
    summarize("time to form", plain);
    let frozen = (0..plan.frozen_runs).map(|run| {
        let node = if run % 2 == 0 { 0 } else { rand::random_range(1..plan.nodes) };
        let took = formation::run(plan.nodes, Some(Freeze { node, length: plan.length }));
        println!(
            "one cluster of {}, {took:.2?} after node {node} was frozen for {:?}",
            plan.nodes, plan.length
        );
        took
    });
    summarize("time to form after the freeze", frozen);
    true
}

fn roll(plan: &Plan) -> bool {
    let gaps = (0..plan.runs).map(|_| {
        let rolling::Report { writes, longest_gap, slowest_write } = rolling::run(plan.nodes);
        println!("{writes} writes, none failed or lost; longest gap {longest_gap:.0?}, slowest write {slowest_write:.0?}");
        longest_gap.max(slowest_write)
    });
    summarize(&format!("longest gap of any client (limit {GAP_MAX:?})"), gaps) <= GAP_MAX
}

fn hang(plan: &Plan) -> bool {
    let nodes = start_cluster(plan.nodes, "");
    let times = ["leader", "follower"].into_iter().cycle().take(plan.runs).map(|role| {
        let leader = leader_of(&nodes);
        let node = nodes.iter().find(|node| role == "follower" && node.name != leader.name).unwrap_or(leader);
        // The hang may begin anywhere between two probes.
        std::thread::sleep(Duration::from_millis(rand::random_range(0..1_000)));
        let HangReport { unreachable_after, reachable_after } = detection::hang(&nodes, node, plan.length);
        println!(
            "{role}: unreachable to all after {unreachable_after:.2?}, back after {reachable_after:.0?}"
        );
        unreachable_after
    });
    summarize(&format!("time to detect (limit {DETECTION_MAX:?})"), times) <= DETECTION_MAX
}

fn starve(plan: &Plan) -> bool {
    let suspicions = (0..plan.runs).map(|run| {
        let StarveReport { by_cgroup, samples, suspecting, unreachable, writes } =
            detection::starve(&start_cluster(plan.nodes, ""), plan.length, run % 2 == 0);
        println!(
            "starved by {} during {writes} writes: of {samples} samples it suspected a member in {suspecting} \
             (limit 0), and was unreachable in {unreachable}",
            if by_cgroup { "cgroup" } else { "signals" }
        );
        suspecting
    });
    suspicions.sum::<usize>() == 0
}

fn soak(plan: &Plan) -> bool {
    let (first, last) = soak::run(plan.length);
    println!("peaks of the first and of the last third (limit: 25 % more)");
    last.are_level_with(&first)
}

/// Prints the range and the median, and returns the maximum.
fn summarize(what: &str, times: impl Iterator<Item = Duration>) -> Duration {
    let mut times: Vec<Duration> = times.collect();
    times.sort();
    if let (Some(min), Some(median), Some(max)) = (times.first(), times.get(times.len() / 2), times.last()) {
        println!("{what}, {} runs: min {min:.2?}, median {median:.2?}, max {max:.2?}", times.len());
    }
    times.pop().unwrap_or_default()
}
