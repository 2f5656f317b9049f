//! A bounded set of seeds of the simulation. `cargo xtask sim` runs more of them, and longer.

use super::{MUTATIONS, Plan, Report, hunt};

/// Without optimisation a simulated second takes about half a second.
const FAULTS_MS: u64 = 5_000;
/// How many seeds are tried, from the one that is known to find a bug. Almost always the first one does, until the
/// messages between nodes change.
const SEEDS_NEAR: u64 = 20;

fn run(seed: u64) -> Report {
    let outcome = Plan::new(seed).with_faults_ms(FAULTS_MS).run();
    outcome.unwrap_or_else(|failure| panic!("{}\n{failure}", failure.trace.join("\n")))
}

fn run_with_operator(seed: u64) -> Report {
    let outcome = Plan::new(seed).with_operator().run();
    outcome.unwrap_or_else(|failure| panic!("{}\n{failure}", failure.trace.join("\n")))
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn one_seed_gives_the_same_run_each_time() {
    let (first, second) = (run(1), run(1));
    assert_eq!(first, second, "every message at the same simulated time");
    assert!(first.delivered > 1_000 && !first.trace.is_empty(), "nothing happened: {first:?}");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn clusters_keep_their_promises_while_things_go_wrong() {
    for seed in 2..6 {
        let report = run(seed);
        assert!(report.successes > 100, "seed {seed}: hardly anything succeeded: {report:?}");
    }
}

/// About a minute without optimisation.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_random_operator_breaks_no_promise() {
    // In seed 28010059, the advised restore meets a member whose snapshot waits for the replaced table.
    // In seed 60000373, the advised restore brings back a write with an unknown outcome, which the voters had lost.
    // In seed 62000853, the diskless voter stops while another voter keeps an outdated last copy.
    // In seed 88100441, a learner also has that table, and has applied an entry that no voter has applied.
    // In seed 90000477, a leader whose apply hangs sweeps its checkpoint just before it has to give way.
    // In seed 115000609, a learner has the last copy of a table, and so has a voter that has missed its promotion.
    let kept = [28_010_059, 60_000_373, 62_000_853, 88_100_441, 90_000_477, 115_000_609];
    let reports: Vec<Report> = (0..9).chain(kept).map(run_with_operator).collect();
    let checked: u64 =
        reports.iter().map(|report| report.tally.of("checked: record that had to be there")).sum();
    assert!(checked > 500, "the model has excused nearly everything: {checked}");
    let entries: u64 = reports.iter().map(|report| report.tally.of("checked: entry of a stored index")).sum();
    assert!(entries > 1_000, "hardly any index was stored: {entries}");
    assert_eq!(run_with_operator(0), reports[0], "a seed repeats its run");
}

/// A follower catches up with one batch of 3 MiB, and its segments have 1 MiB.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_log_stays_bounded_after_a_batch_that_is_larger_than_a_segment() {
    run_with_operator(126_001_179);
}

/// A voter's link drops large packets, the disks are slow, and the first large entry comes seven seconds after the fault.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_metric_stops_counting_a_voter_that_misses_a_late_large_entry() {
    run_with_operator(126_001_474);
}

/// All clocks are set back while a leader that is cut off waits for the other voters' clocks.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_record_has_its_whole_lifetime_if_the_clocks_are_set_back_during_a_reading() {
    run_with_operator(127_000_365);
}

/// The whole search, of 300 seeds for each bug, is `cargo xtask sim --mutations`.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn every_bug_that_is_put_back_is_found() {
    std::thread::scope(|scope| {
        for (bug, seed) in MUTATIONS {
            let Some(seed) = seed else { continue };
            scope.spawn(move || {
                let found = hunt(bug, seed..seed + SEEDS_NEAR);
                assert!(found.is_some(), "{bug:?} is not found by the seeds from {seed} on");
            });
        }
    });
}
