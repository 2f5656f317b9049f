//! Short forms of the trials of `cargo xtask form` and `cargo xtask services`.

use std::time::Duration;

use tabularaft_processes::{leader_of, start_cluster};
use tabularaft_tests::fleet::formation::{self, Freeze};
use tabularaft_tests::fleet::{detection, rolling};
use tabularaft_tests::services::{Fault, on_processes, trials};

/// EK-37, DI-6
#[test]
fn five_nodes_with_a_partial_and_foreign_discovery_form_one_cluster() {
    formation::run(5, None);
}

/// EK-37, DI-2
#[test]
fn five_nodes_form_one_cluster_although_the_founder_is_frozen() {
    formation::run(5, Some(Freeze { node: 0, length: Duration::from_secs(3) }));
}

/// AK-9, AK-10
#[test]
fn a_hung_leader_is_unreachable_to_all_and_returns_as_the_same_incarnation() {
    let nodes = start_cluster(3, "");
    detection::hang(&nodes, leader_of(&nodes), Duration::from_secs(5));
}

/// ME-4
#[test]
fn a_starved_node_accuses_nobody() {
    detection::starve(&start_cluster(3, ""), Duration::from_secs(5), true);
}

/// AT-4
#[test]
fn a_rolling_restart_of_five_nodes_fails_and_loses_no_write() {
    rolling::run(5);
}

/// SV-1, SV-5, SV-7, SV-9, LK-1, LK-6
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn names_calls_and_locks_stay_correct_while_the_holder_is_paused_and_killed() {
    let mut driver = on_processes(2_400, None).unwrap();
    println!("{}", trials::faults(&mut driver, 0, &[Fault::Kill], 0).unwrap());
}
