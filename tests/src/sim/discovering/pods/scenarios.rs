//! Clones of a voter's volume that advertise the voter's host name, and the rules for disposable members that no trial meets.

use std::time::Duration;

use tabularaft::error::MembershipError;
use tabularaft::{Node, RemoveOptions};

use super::checks::is_ready;
use super::platform::{CACHED_MS, EDGES, Platform, host_name};
use super::{BUGS, run_with};
use crate::sim::discovering::harness::Fleet;
use crate::sim::disk::DiskCopy;
use crate::sim::network::Host;

const ORIGINAL: Host = 2;
const CLONE: Host = EDGES.start;

fn formed(seed: u64) -> Platform {
    let mut platform = Platform::new(seed);
    platform.form().unwrap();
    platform
}

fn start_clone(platform: &mut Platform, files: &DiskCopy) {
    let name = platform.fleet.world.machine(ORIGINAL).name.clone();
    let machine = platform.fleet.world.machine(CLONE);
    machine.name = name;
    machine.disk.put_back(files);

    platform.place(CLONE, None);
    platform.fleet.start_with(CLONE, |builder| builder.advertise(host_name(ORIGINAL)));
}

fn id_of(platform: &Platform, host: Host) -> Option<u64> {
    Some(platform.fleet.node(host).incarnation()?.node)
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn pods_come_and_go_and_both_bugs_of_addresses_are_found() {
    for seed in 0..4 {
        run_with(seed, None).unwrap();
    }
    for bug in BUGS {
        assert!((0..20).any(|seed| run_with(seed, Some(bug)).is_err()), "{bug:?} is not found");
    }
}

#[test]
fn a_leader_whose_own_name_is_outdated_removes_a_member() {
    for is_address_reused in [false, true] {
        let mut platform = formed(0);
        let former_address = platform.delete(0);
        platform.start_edge(EDGES.start, former_address);
        platform.start_edge(EDGES.start + 1, None);
        platform.start_voter(0, 10 * CACHED_MS);
        platform.await_members().unwrap();
        if !is_address_reused {
            platform.stop(EDGES.start).unwrap();
        }
        platform.fleet.run(0, async |node| node.transfer_leader(Some(node.name())).await).unwrap();

        let name = platform.fleet.world.machine(EDGES.start + 1).name.clone();
        let options = RemoveOptions { live: true, force: false };
        platform.fleet.run(0, async move |node| node.remove(&name, options).await).unwrap();

        platform.stop(EDGES.start + 1).unwrap();
        platform.check_commands(0).unwrap();
    }
}

#[test]
fn a_voter_that_returns_to_its_address_does_not_wait_for_a_dial_from_its_absence() {
    let mut platform = formed(0);
    let address = platform.delete(1);
    platform.fleet.pass(1_000);

    platform.place(1, address);
    platform.fleet.start_with(1, |builder| builder.advertise(host_name(1)));
    platform.fleet.until("the pod is ready", |fleet| is_ready(fleet, 1));

    platform.check_calm(5_000).unwrap();
}

#[test]
fn a_voter_that_moves_and_returns_at_once_does_not_hold_up_a_change_of_the_schema() {
    run_with(124_000_148, None).unwrap();
}

#[test]
fn a_clone_is_refused_although_the_name_of_its_running_original_is_outdated() {
    for seed in 0..2 {
        let mut platform = formed(seed);
        platform.stop(ORIGINAL).unwrap();
        platform.start_voter(ORIGINAL, 10 * CACHED_MS);
        platform.await_members().unwrap();
        let (id, files) = (id_of(&platform, ORIGINAL), platform.fleet.world.machine(ORIGINAL).disk.copy());

        start_clone(&mut platform, &files);
        platform.fleet.until("the clone is refused", |fleet| {
            fleet.world.machines()[CLONE].with_node(Node::is_outside_cluster) == Some(true)
        });
        platform.fleet.pass(5_000);

        platform.write(ORIGINAL).unwrap();
        assert_eq!(id_of(&platform, ORIGINAL), id);
    }
}

#[test]
fn a_drill_on_older_files_does_not_take_the_place_of_an_original_that_is_down() {
    for seed in 0..4 {
        let mut platform = formed(seed);
        let (id, files) = (id_of(&platform, ORIGINAL), platform.fleet.world.machine(ORIGINAL).disk.copy());
        platform.write(ORIGINAL).unwrap();
        if seed >= 2 {
            platform.stop(ORIGINAL).unwrap();
            platform.start_voter(ORIGINAL, 0);
            platform.await_members().unwrap();
        }
        // A leader that stays knows what the original has acknowledged.
        platform.fleet.run(0, async |node| node.transfer_leader(Some(node.name())).await).unwrap();
        platform.write(ORIGINAL).unwrap();
        platform.stop(ORIGINAL).unwrap();

        start_clone(&mut platform, &files);
        platform.fleet.pass(15_000);
        assert!(!is_ready(&platform.fleet, CLONE), "seed {seed}");
        platform.write(0).unwrap();

        platform.start_voter(ORIGINAL, CACHED_MS);
        platform.fleet.until("the original is ready", |fleet| is_ready(fleet, ORIGINAL));
        platform.write(ORIGINAL).unwrap();
        assert_eq!(id_of(&platform, ORIGINAL), id, "seed {seed}");

        platform.delete(CLONE);
        platform.check_writes().unwrap();
    }
}

#[test]
fn a_clone_of_the_last_files_takes_over_and_the_original_is_refused() {
    let mut platform = formed(0);
    platform.stop(ORIGINAL).unwrap();
    let files = platform.fleet.world.machine(ORIGINAL).disk.copy();
    start_clone(&mut platform, &files);
    platform.fleet.until("the clone is ready", |fleet| is_ready(fleet, CLONE));
    platform.write(CLONE).unwrap();

    platform.start_voter(ORIGINAL, CACHED_MS);
    platform.fleet.until("the original is refused", |fleet| {
        fleet.world.machines()[ORIGINAL].with_node(Node::is_outside_cluster) == Some(true)
    });
    platform.delete(ORIGINAL);
    platform.write(CLONE).unwrap();
    platform.check_writes().unwrap();
}

#[test]
fn a_disposable_member_is_not_promoted_and_founds_no_cluster() {
    let mut platform = formed(0);
    platform.start_edge(EDGES.start, None);
    platform.await_members().unwrap();

    let promoted = platform.fleet.run(EDGES.start, async |node| node.promote(node.name()).await);
    let left = platform.fleet.run(EDGES.start, async |node| node.leave().await);
    for refused in [promoted, left] {
        assert!(
            matches!(&refused, Err(MembershipError::Refused(why)) if why.contains("disposable")),
            "{refused:?}"
        );
    }
}

#[test]
fn disposable_members_do_not_count_towards_expect_and_a_dead_one_does_not_hold_up_the_forming() {
    let mut platform = Platform::new(0);
    (0..2).for_each(|host| platform.start_voter(host, 0));
    EDGES.for_each(|host| platform.start_edge(host, None));
    platform.fleet.until_waiting(0, "2 of the 3 expected nodes");

    platform.fleet.pass(3_000);
    platform.delete(EDGES.start);
    platform.start_voter(2, 0);
    platform.await_members().unwrap();
}

#[test]
fn a_node_that_prepares_its_stop_is_not_ready_and_serves_on_before_its_hooks_run() {
    let (mut fleet, logs) = Fleet::formed(3, |_| {});
    let preparing = async |node: Node| node.prepare_stop(Duration::from_secs(5), Duration::ZERO).await;
    let hook = fleet.world.machine(1).spawn(preparing).unwrap();

    fleet.pass(100);
    assert!(!is_ready(&fleet, 1));
    fleet.pass(4_000);
    fleet.write(1, "meanwhile");
    assert_eq!(logs[1].take(), "");

    fleet.until("the hook has ended", |_| hook.is_finished());
    assert_eq!(logs[1].take(), "stop Drain, prepare Drain");
}

#[test]
fn a_crashed_voter_does_not_take_another_node_at_the_address_of_an_absent_voter_for_that_voter() {
    let mut platform = formed(0);
    let address = platform.delete(2);
    platform.start_edge(EDGES.start, address);
    platform.fleet.until("the new pod is ready", |fleet| is_ready(fleet, EDGES.start));
    // Each voter takes part in Raft again only with all voters, or through a majority that has not crashed.
    platform.fleet.world.machine(0).lose_power();
    platform.delete(0);
    platform.start_voter(0, 0);

    platform.fleet.pass(10_000);
    assert!(!is_ready(&platform.fleet, 0) && !is_ready(&platform.fleet, 1));

    platform.start_voter(2, 0);
    platform.await_members().unwrap();
}

#[test]
fn a_disposable_node_does_not_replace_a_stopped_voter_of_its_name() {
    let mut platform = formed(0);
    let (name, id) = (platform.fleet.world.machine(ORIGINAL).name.clone(), id_of(&platform, ORIGINAL));
    platform.stop(ORIGINAL).unwrap();

    platform.fleet.world.machine(CLONE).name = name;
    platform.place(CLONE, None);
    platform.fleet.start_with(CLONE, |builder| builder.disposable());
    platform.fleet.pass(8_000);

    assert!(!is_ready(&platform.fleet, CLONE));

    platform.delete(CLONE);
    platform.start_voter(ORIGINAL, 0);
    platform.await_members().unwrap();
    assert_eq!(id_of(&platform, ORIGINAL), id);
}

#[test]
fn a_voter_whose_wait_has_failed_does_not_let_the_last_other_voter_stop() {
    let mut platform = formed(0);
    platform.stop(2).unwrap();
    let prepare = async |node: Node| node.prepare_stop(Duration::ZERO, Duration::from_secs(2)).await;

    for host in [0, 1] {
        assert!(platform.fleet.run(host, prepare).is_err(), "the voter on machine {host} may stop");
    }
}
