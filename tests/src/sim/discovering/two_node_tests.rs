//! Clusters of two nodes: who votes if just one has a disk, and what the status advises if one is lost.

use tabularaft::discovery::Form;
use tabularaft::{MemberStatus, RemoveOptions};

use super::harness::Fleet;
use crate::sim::disk::SimDisk;
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::sim::scenarios::last_copies::{details_of, outline};
use crate::tables::DiscWord;

/// Nodes that join in this order, with a record. The first one leads, if it may.
fn formed(have_disks: &[bool]) -> Fleet {
    let mut fleet = Fleet::new(1, have_disks.len(), Form::Alone);
    for (host, has_disk) in have_disks.iter().enumerate() {
        fleet.world.machine(host).is_diskless = !has_disk;
        fleet.start(host);
        fleet.until_up(host + 1);
        fleet.config.discovery.form = None;
    }
    fleet.run(0, async |node| node.create_table::<DiscWord>().await).unwrap();
    fleet.write(0, "before");
    fleet
}

/// Only an operator gives diskless nodes a majority of the votes.
fn promote(fleet: &mut Fleet, host: Host) {
    let name = fleet.world.machine(host).name.clone();
    fleet.pass(2_000);
    fleet.run(0, async move |node| node.promote(&name).await).unwrap();
}

fn until_sole_voter(fleet: &mut Fleet, host: Host) {
    let id = fleet.member(host, host).id;
    fleet.until("it votes alone", |fleet| fleet.node(host).voters().into_iter().eq([id]));
    // No later step of the leader undoes that.
    fleet.pass(5_000);
    assert!(fleet.node(host).voters().into_iter().eq([id]));
}

fn make_leader(fleet: &mut Fleet, host: Host) {
    fleet.until("three nodes vote", |fleet| fleet.node(host).voters().len() == 3);
    fleet.run(host, async |node| node.transfer_leader(Some(node.name())).await).unwrap();
}

/// What the status of one node says about another.
fn note(fleet: &mut Fleet, at: Host, about: Host) -> String {
    let name = fleet.world.machine(about).name.clone();
    let status = fleet.run(at, async |node| node.status().await).unwrap();
    status.nodes.into_iter().find(|node| node.name == name).unwrap().note.unwrap_or_default()
}

fn last_resort(fleet: &mut Fleet, at: Host) -> String {
    outline(&fleet.run(at, details_of).next_step.unwrap().last_resort).join(", ")
}

#[test]
fn a_diskless_node_beside_a_node_with_a_disk_has_no_vote_in_either_order_of_joining() {
    for (with_disk, diskless) in [(0, 1), (1, 0)] {
        let mut fleet = formed(&[with_disk == 0, with_disk == 1]);
        let name = fleet.world.machine(diskless).name.clone();
        fleet.run(with_disk, async move |node| node.promote(&name).await).unwrap();
        until_sole_voter(&mut fleet, with_disk);
        assert!(note(&mut fleet, with_disk, diskless).contains("without a disk"));

        fleet.world.machine(diskless).kill();
        fleet.write(with_disk, "without it");
        fleet.start(diskless);
        fleet.until_up(2);
        fleet.write(diskless, "with it");
        assert!(fleet.has(diskless, "before") && fleet.has(diskless, "without it"));
    }
}

#[test]
fn a_third_voter_that_goes_leaves_the_only_vote_to_the_node_with_the_disk() {
    let (with_disk, diskless, third) = (0, 1, 2);
    for leader in 0..3 {
        for way in ["leave", "demote", "remove", "stop"] {
            let mut fleet = formed(&[true, false, way != "stop"]);
            promote(&mut fleet, third);
            make_leader(&mut fleet, leader);
            let name = fleet.world.machine(third).name.clone();
            match way {
                "leave" => fleet.run(third, async |node| node.leave().await).unwrap(),
                "demote" => fleet.run(third, async move |node| node.demote(&name).await).unwrap(),
                "stop" => fleet.run(third, async |node| node.shutdown().await),
                _ => {
                    fleet.world.machine(third).kill();
                    let options = RemoveOptions::default();
                    fleet.run(diskless, async move |node| node.remove(&name, options).await).unwrap();
                }
            }
            until_sole_voter(&mut fleet, with_disk);
            fleet.world.machine(diskless).kill();
            fleet.write(with_disk, "after");
        }
    }
}

#[test]
fn the_last_node_with_a_disk_is_not_demoted_and_is_not_advised_to_be() {
    let mut fleet = formed(&[true, false]);
    let advice =
        fleet.run(0, async |node| node.await_safe_to_stop(std::time::Duration::ZERO).await).unwrap_err();
    assert!(!advice.to_string().contains("demote"), "{advice}");

    let refused = fleet.run(0, async |node| node.demote(node.name()).await).unwrap_err();
    assert!(refused.to_string().contains("last member with a disk"), "{refused}");
    until_sole_voter(&mut fleet, 0);
}

#[test]
fn only_a_forced_removal_takes_the_last_disk() {
    let mut fleet = formed(&[true, false]);
    let name = fleet.world.machine(0).name.clone();
    let refused = fleet.run(0, async |node| node.leave().await).unwrap_err();
    assert!(refused.to_string().contains("last member with a disk"), "{refused}");

    for force in [false, true] {
        let name = name.clone();
        let options = RemoveOptions { live: true, force };
        assert_eq!(fleet.run(1, async move |node| node.remove(&name, options).await).is_ok(), force);
        until_sole_voter(&mut fleet, usize::from(force));
    }
    assert!(fleet.has(1, "before"));
}

#[test]
fn a_demoted_node_keeps_the_last_disk_in_the_cluster_and_another_disk_among_the_voters() {
    let mut fleet = formed(&[true, false, true]);
    make_leader(&mut fleet, 1);
    fleet.run(0, async |node| node.demote(node.name()).await).unwrap();
    until_sole_voter(&mut fleet, 2);
    fleet.run(2, async |node| node.leave().await).unwrap_err();

    let name = fleet.world.machine(2).name.clone();
    let forced = RemoveOptions { live: true, force: true };
    fleet.run(1, async move |node| node.remove(&name, forced).await).unwrap();
    until_sole_voter(&mut fleet, 1);
    let refused = fleet.run(0, async |node| node.leave().await).unwrap_err();
    assert!(refused.to_string().contains("last member with a disk"), "{refused}");
}

#[test]
fn a_disk_that_is_down_does_not_stand_in_for_the_last_disk() {
    let mut fleet = formed(&[true, false, true]);
    make_leader(&mut fleet, 0);
    fleet.run(2, async |node| node.demote(node.name()).await).unwrap();
    fleet.run(2, async |node| node.shutdown().await);
    let name = fleet.world.machine(2).name.clone();
    fleet.run(0, async move |node| node.promote(&name).await).unwrap();

    fleet.run(0, async |node| node.demote(node.name()).await).unwrap_err();
    until_sole_voter(&mut fleet, 0);
}

#[test]
fn the_last_disk_keeps_its_vote_and_its_membership_while_it_is_down() {
    let mut fleet = formed(&[true, false, false, false]);
    promote(&mut fleet, 1);
    fleet.pass(5_000);
    let voters = fleet.node(1).voters();
    let name = fleet.world.machine(0).name.clone();
    fleet.world.machine(0).kill();
    fleet.pass(90_000);

    let refusals = fleet.run(1, async move |node| {
        [node.demote(&name).await, node.remove(&name, RemoveOptions::default()).await.map(drop)]
    });
    assert!(refusals.into_iter().all(|it| it.unwrap_err().to_string().contains("last member with a disk")));
    assert_eq!(fleet.node(1).voters(), voters);
}

#[test]
fn diskless_voters_lose_their_votes_first() {
    let mut fleet = formed(&[true, false, false, false, true]);
    fleet.pass(5_000);
    let voters = fleet.node(0).voters();
    let learner = (1..4).find(|host| !voters.contains(&fleet.member(0, *host).id)).unwrap();
    promote(&mut fleet, learner);
    fleet.until("all vote", |fleet| fleet.node(0).voters().len() == 5);
    fleet.run(0, async |node| node.leave().await).unwrap();

    let with_disk = fleet.member(4, 4).id;
    fleet.until("three nodes vote", |fleet| fleet.node(4).voters().len() == 3);
    assert!(fleet.node(4).voters().contains(&with_disk));
}

#[test]
fn a_vote_is_not_moved_to_a_diskless_node_in_another_zone_if_two_nodes_vote() {
    let (mut fleet, _) = Fleet::formed(2, |config| {
        config.voters_max = 2;
        config.zone = Some("a".to_owned());
        config.membership.stabilization_ms = 1_000;
    });
    let voters = fleet.node(0).voters();
    fleet.config.zone = Some("b".to_owned());
    fleet.start_with(2, |builder| builder.without_disk());
    fleet.until_up(3);
    assert!(!fleet.world.wait(6_000, |world| world.nodes().any(|(_, node)| node.voters() != voters)));
    fleet.world.verdict().unwrap();
}

#[test]
fn the_status_advises_a_removal_only_with_a_quorum_and_a_recovery_only_with_a_disk() {
    for (have_disks, advised) in [
        (&[true, true, true][..], "remove n2"),
        (&[true, true], "stop n1, recover n1, start n1"),
        (&[false, false], "stop-clients n1, back-up n1, stop n1, found n1, restore n1, start-clients n1"),
    ] {
        let mut fleet = formed(have_disks);
        fleet.until("all vote", |fleet| fleet.node(0).voters().len() == have_disks.len());
        if have_disks[1] {
            fleet.run(1, async |node| node.shutdown().await);
            assert_eq!(fleet.member(0, 1).status, MemberStatus::Down);
        }
        fleet.world.machine(1).kill();
        assert_eq!(last_resort(&mut fleet, 0), advised);
    }
}

#[test]
fn the_status_advises_a_backup_when_the_only_voter_has_started_on_an_empty_disk() {
    let mut fleet = formed(&[true, false]);
    fleet.world.machine(0).kill();
    fleet.world.machine(0).disk = SimDisk::new(Random::new(1, "new disk"));
    fleet.world.machine(0).start(u64::MAX, |builder| builder);
    fleet.pass(10_000);

    assert_eq!(
        last_resort(&mut fleet, 1),
        "stop-clients n2, back-up n2, stop n2, found n2, restore n2, start-clients n2"
    );
}

#[test]
fn errors_advise_no_removal_without_a_quorum() {
    let mut fleet = formed(&[true, true]);
    fleet.until("both vote", |fleet| fleet.node(0).voters().len() == 2);
    fleet.world.machine(1).kill();
    // The first request still meets a leader.
    let left = fleet.run(0, async |node| node.leave().await);
    fleet.pass(10_000);
    let prepared = fleet.run(0, async |node| node.prepare_shutdown().await);
    let name = fleet.world.machine(1).name.clone();
    let removed =
        fleet.run(0, async move |node| node.remove(&name, RemoveOptions::default()).await.map(drop));
    for why in [left, prepared, removed].map(|outcome| outcome.unwrap_err().to_string()) {
        assert!(why.contains("how to recover") && !why.contains("cluster remove"), "{why}");
    }
}

#[test]
fn the_disks_get_a_majority_of_the_votes_and_keep_it_while_a_disk_is_away() {
    let mut fleet = formed(&[true, false, false, true]);
    let last_disk = fleet.member(3, 3).id;
    fleet.until("the second disk votes", |fleet| fleet.node(0).voters().contains(&last_disk));

    fleet.world.machine(3).kill();
    fleet.pass(70_000);
    assert!(fleet.node(0).voters().contains(&last_disk));
}
