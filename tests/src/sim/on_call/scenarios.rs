//! Missing voters beside a further voter that only seems to work.

use super::faults::LastingFault;
use super::site::Site;
use crate::sim::driver::Simulation;
use crate::sim::random::Random;

fn three_voters() -> Site {
    let mut site = Site::with_machines(1, 3, Random::new(1, "on call"));
    site.form().unwrap();
    site
}

#[test]
fn no_removal_is_advised_that_needs_a_disk_which_has_begun_to_hang() {
    let mut site = three_voters();
    site.begin_fault(1, LastingFault::Lost).unwrap();
    site.begin_fault(2, LastingFault::HungDisk).unwrap();
    site.pass(3_000).unwrap();

    let step = site.status(0).unwrap().next_step.unwrap();
    assert!(step.code == "member-missing" && step.last_resort.is_empty(), "{step:?}");

    site.follow_status().unwrap();
    assert_eq!(site.members, [0, 2].into());
    site.audit().unwrap();
}

#[test]
fn the_advice_names_a_new_leader_whose_link_drops_large_packets() {
    let mut site = three_voters();
    site.faults.insert(0, LastingFault::Lost);
    site.world.machine(0).lose_power();
    site.pass(5_000).unwrap();

    let leader = site.world.machine(1).with_node(|node| node.leader()).flatten().unwrap();
    site.begin_fault(site.host_named(&leader), LastingFault::LostLargePackets).unwrap();

    site.follow_status().unwrap();
    assert_eq!(site.members, [1, 2].into());
    site.audit().unwrap();
}

#[test]
fn no_removal_is_advised_that_needs_a_follower_whose_link_drops_large_packets() {
    let mut site = Site::with_machines(1, 5, Random::new(1, "on call"));
    site.form().unwrap();
    site.begin_fault(3, LastingFault::LostLargePackets).unwrap();
    for host in [1, 4] {
        site.begin_fault(host, LastingFault::Lost).unwrap();
    }
    site.pass(5_000).unwrap();

    let step = site.status(2).unwrap().next_step.unwrap();
    assert!(step.last_resort.iter().all(|action| action.code != "remove"), "{step:?}");

    site.follow_status().unwrap();
    assert_eq!(site.members, [0, 2, 3].into());
    site.audit().unwrap();
}

#[test]
fn the_advised_restore_leaves_a_ram_table_that_has_survived() {
    let mut site = three_voters();
    for host in [0, 1] {
        site.begin_fault(host, LastingFault::Stopped).unwrap();
    }

    site.follow_status().unwrap();
    assert!(site.figures.contains_key("restores beside a table that has survived"), "{:?}", site.figures);
    site.audit().unwrap();
}

#[test]
fn the_advised_restore_refills_a_ram_table_that_has_restarted_and_has_new_records() {
    let mut site = three_voters();
    for host in [0, 1] {
        site.begin_fault(host, LastingFault::Stopped).unwrap();
    }
    site.pass(5_000).unwrap();

    let mut step = site.status(2).unwrap().next_step.unwrap();
    let restore = step.actions.split_off(1);
    site.follow(&step).unwrap();

    // The last copy in memory ends after its backup.
    site.start(2, None).unwrap();
    for host in [0, 1] {
        site.end_fault(host).unwrap();
    }
    site.pass(10_000).unwrap();
    assert!(site.audit().unwrap_err().contains("lacks the acknowledged write to ram_word"));

    step.actions = restore;
    site.follow(&step).unwrap();
    site.audit().unwrap();
}

#[test]
fn the_advised_restore_has_a_way_around_a_disk_that_hung_while_it_was_idle() {
    let mut site = Site::with_machines(1, 5, Random::new(1, "on call"));
    site.form().unwrap();
    site.clients.are_writing = false;
    site.pass(1_000).unwrap();

    for host in [0, 2, 4] {
        site.begin_fault(host, LastingFault::CutOff).unwrap();
    }
    site.pass(8_000).unwrap();

    let step = site.status(3).unwrap().next_step.unwrap();
    let restore = step.actions.iter().find(|action| action.code == "restore-if-empty").unwrap();
    site.begin_fault(site.host_named(&restore.node), LastingFault::HungDisk).unwrap();

    site.follow(&step).unwrap();
    assert!(site.figures.contains_key("advised restores"));
}

/// Two of three voters are lost, and the idle disk of the third voter, or of the learner, becomes full.
fn recover_beside_full_disk(host: usize) {
    let mut site = Site::with_machines(1, 4, Random::new(1, "on call"));
    site.form().unwrap();
    site.clients.are_writing = false;
    site.pass(2_000).unwrap();

    for lost in [0, 1] {
        site.faults.insert(lost, LastingFault::Lost);
        site.world.machine(lost).lose_power();
    }
    site.begin_fault(host, LastingFault::FullDisk).unwrap();
    site.clients.are_writing = true;

    site.follow_status().unwrap();
    assert_eq!(site.figures.get("actions that were repeated after a full disk"), Some(&1));
    site.audit().unwrap();
}

#[test]
fn a_recovery_that_finds_the_disk_full_can_be_repeated() {
    recover_beside_full_disk(2);
}

#[test]
fn a_rebuild_that_finds_the_disk_full_can_be_repeated() {
    recover_beside_full_disk(3);
}
