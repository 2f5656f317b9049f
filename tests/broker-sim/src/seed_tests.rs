//! Fixed seeds.

use clap::ValueEnum;
use tabularaft_broker::simulation::Bug;

use crate::command::SEEDS_PER_BUG_MAX;
use crate::trial;

#[test]
fn a_seed_repeats_exactly() {
    let [first, again, other] = [2, 2, 7].map(|seed| trial::run(seed, None).unwrap().digest);
    assert_eq!(first, again);
    assert_ne!(first, other);
}

#[test]
fn brokers_keep_their_five_promises() {
    for seed in 0..10 {
        trial::run(seed, None).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    }
}

#[test]
fn the_oracle_learns_the_result_of_a_commit_that_exceeds_the_history_of_changes() {
    trial::run(115_000_186, None).unwrap_or_else(|why| panic!("{why}"));
}

#[test]
fn a_stalled_broker_queues_no_live_message_behind_the_will_of_its_publisher() {
    trial::run(118_000_115, None).unwrap_or_else(|why| panic!("{why}"));
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn each_former_bug_of_the_broker_is_found() {
    for &bug in Bug::value_variants() {
        assert!((0..SEEDS_PER_BUG_MAX as u64).any(|seed| trial::catch(seed, bug).is_some()), "{bug:?}");
    }
}
