//! The status and the labels of members, their subscribers, and what the leader does by itself.

use tabularaft::MemberStatus::{Exiting, Joining, Leaving, Removed, Up, WeaklyUp};
use tabularaft::discovery::Form;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::membership::{LabelOverride, MemberEventKind, RemovalReason};
use tabularaft::{Lifecycle, RemoveOptions};

use super::harness::Fleet;
use super::trials;

fn zone(name: &str) -> LabelOverride {
    LabelOverride::Zone(Some(name.to_owned()))
}

/// ME-1, AK-6
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn all_subscribers_see_the_same_versions_under_faults() {
    for seed in 0..2 {
        trials::membership(seed).unwrap();
    }
}

/// AK-2, AK-3, EK-54
#[test]
fn a_subscriber_gets_the_state_and_then_each_change_and_resumes_on_another_node() {
    let (mut fleet, _) = Fleet::formed(2, |_| {});
    let (snapshot, updates) = fleet.node(0).subscribe_members().unwrap();
    fleet.start(2);
    fleet.run(2, async |node| node.when_up().await).unwrap();
    fleet.run(2, async |node| node.leave().await).unwrap();
    let all = fleet.run(0, async |_| {
        let (mut updates, mut all) = (updates.with_initial_events(), Vec::new());
        for _ in 0..6 {
            all.push(updates.next().await.unwrap());
        }
        all
    });
    let events = all.iter().flat_map(|update| &update.events);
    let seen: Vec<_> = events.map(|event| (event.member.id, event.member.status)).collect();
    assert_eq!(
        seen,
        [(1, Up), (2, Up), (3, Joining), (3, WeaklyUp), (3, Up), (3, Leaving), (3, Exiting), (3, Removed)]
    );
    assert_eq!(
        (all[0].position, all[5].events[0].kind),
        (snapshot.position, MemberEventKind::Removed(RemovalReason::Left))
    );
    let position = all[2].position;
    let resumed = fleet.run(1, async move |node| {
        let updates = node.subscribe_members().unwrap().1.after(position).await.unwrap();
        updates.filter(|event| event.member.status != Leaving).next().await.unwrap()
    });
    assert_eq!(resumed, all[4]);
}

/// AK-7, AK-18
#[test]
fn nodes_are_up_once_there_are_enough_members_and_enough_of_each_role() {
    let mut fleet = Fleet::new(1, 3, Form::Expect(2));
    fleet.config.membership.members_min = 3;
    fleet.start(0);
    fleet.config.membership.role_members_min.insert("edge".to_owned(), 1);
    fleet.start(1);
    fleet.pass(4_000);
    assert_eq!([0, 1].map(|host| fleet.member(0, host).status), [WeaklyUp; 2]);
    fleet.start(2);
    fleet.pass(3_000);
    assert_eq!([0, 1].map(|host| fleet.member(0, host).status), [Up, WeaklyUp]);
    fleet
        .run(2, async |node| node.set_label(LabelOverride::Roles(Some(["edge".to_owned()].into()))).await)
        .unwrap();
    fleet.run(1, async |node| node.when_up().await).unwrap();
    fleet.until_up(3);
    assert_eq!(
        fleet.node(0).membership().unwrap().ring(Some("edge")).nodes("key", 3),
        [fleet.node(2).name()]
    );
}

/// EK-50, AK-17
#[test]
fn configured_labels_change_with_an_incarnation_and_an_operators_survive_a_rejoin() {
    let (mut fleet, _) = Fleet::formed(3, |config| config.zone = Some("a".to_owned()));
    fleet.run(2, async |node| node.set_label(zone("b")).await).unwrap();
    assert!(fleet.run(2, async |node| node.set_label(zone("")).await).is_err());
    fleet.world.machine(2).lose_power();
    fleet.config.app_version = Some("2.0".to_owned());
    fleet.start(2);
    fleet.until_up(3);
    let member = fleet.member(0, 2);
    assert_eq!(
        (member.id, member.zone.as_deref(), member.app_version.as_deref()),
        (4, Some("b"), Some("2.0"))
    );
    fleet.run(2, async |node| node.set_label(LabelOverride::Zone(None)).await).unwrap();
    assert_eq!(fleet.member(2, 2).zone.as_deref(), Some("a"));
}

#[test]
fn a_new_address_is_checked_and_keeps_the_id_and_the_data() {
    let (mut fleet, logs) = Fleet::formed(3, |_| {});
    fleet.write(0, "before");
    for wrong in ["nowhere", "127.0.0.1:9", "127.0.0.2:7100"] {
        let why = fleet.run(0, async move |node| node.set_address(wrong).await).unwrap_err().to_string();
        assert!(why.contains(wrong), "{why}");
    }
    fleet.run(0, async |node| node.set_address("127.0.0.1:07100").await).unwrap();
    fleet.until_up(3);
    let member = fleet.member(1, 0);
    assert_eq!((member.id, member.incarnation, member.address.as_str()), (1, 2, "127.0.0.1:07100"));
    assert!(fleet.has(0, "before"));
    assert_eq!(logs[0].take(), "prepare Restart, reboot Restart");
}

/// EK-59, ME-9
#[test]
fn autoclean_removes_the_dead_but_not_without_a_majority_or_below_its_minimum() {
    let (mut fleet, _) = Fleet::formed(5, |config| {
        (config.membership.autoclean_ms, config.membership.autoclean_voters_min) = (Some(4_000), 4)
    });
    (2..5).for_each(|host| fleet.world.machine(host).kill());
    fleet.pass(10_000);
    assert_eq!(fleet.node(0).members().len(), 5);
    fleet.start(2);
    assert!(fleet.until("one is removed", |fleet| fleet.node(0).members().len() == 4) >= 4_000);
    fleet.pass(8_000);
    assert_eq!(fleet.node(0).members().len(), 4);
    assert_eq!(fleet.events(3).pop().unwrap().kind, MemberEventKind::Removed(RemovalReason::Autoclean));
    fleet.write(0, "after");
    fleet.start(3);
    fleet.run(3, async |node| node.when_removed().await).unwrap();
}

/// EK-58
#[test]
fn with_autoheal_a_node_that_autoclean_removed_comes_back_through_the_reboot_cycle() {
    let (mut fleet, logs) = Fleet::formed(3, |config| {
        (config.membership.autoclean_ms, config.membership.autoheal) = (Some(4_000), true)
    });
    fleet.world.partition(&[2]);
    fleet.until("it is removed", |fleet| fleet.node(0).members().len() == 2);
    fleet.write(0, "meanwhile");
    fleet.world.network.wires().heal();
    fleet.until_up(3);
    fleet.pass(1_000);
    assert!(fleet.has(2, "meanwhile"));
    assert_eq!(logs[2].take(), "prepare Rejoin, reboot Rejoin");
}

/// That member still lists the node, so it would take the removal for a rejoin that was interrupted.
#[test]
fn a_removed_node_does_not_follow_a_member_that_has_missed_the_removal() {
    let (mut fleet, _) = Fleet::formed(5, |_| {});
    fleet.run(1, async |node| node.transfer_leader(Some(node.name())).await).unwrap();
    for host in 1..4 {
        fleet.world.network.wires().block(host, 0);
    }
    let (mut events, name) = (fleet.node(4).lifecycle(), fleet.node(4).name().clone());
    fleet
        .run(1, async move |node| node.remove(&name, RemoveOptions { live: true, force: false }).await)
        .unwrap();
    fleet.until("it reacts", |_| !events.is_empty());
    let event = events.try_recv().unwrap();
    assert!(matches!(event, Lifecycle::Removed { .. }), "{event:?}");
}

/// ME-8
#[test]
fn dead_members_do_not_pile_up() {
    let (mut fleet, _) = Fleet::formed(1, |_| {});
    fleet.config.voter = false;
    for _ in 0..28 {
        fleet.world.machine(1).kill();
        fleet.start_with(1, |builder| builder.without_disk());
        fleet.until_up(2);
    }
    fleet.pass(2_000);
    assert_eq!(fleet.node(0).store_view().unwrap().system().removed.len(), 25);
    assert_eq!(fleet.node(0).reachability().observers.len(), 2);
}

#[test]
fn votes_go_to_stable_learners_in_other_zones_and_leave_a_dead_voter() {
    let (mut fleet, _) = Fleet::formed(3, |config| {
        config.zone = Some("a".to_owned());
        (config.membership.stabilization_ms, config.membership.replace_voter_after_ms) = (3_000, 5_000);
    });
    fleet.config.zone = Some("b".to_owned());
    fleet.start(3);
    assert!(fleet.until("zone b votes", |fleet| fleet.node(0).voters() == [1, 2, 4]) >= 3_000);
    fleet.pass(4_000);
    fleet.world.machine(3).kill();
    assert!(fleet.until("the dead voter is replaced", |fleet| fleet.node(0).voters() == [1, 2, 3]) >= 4_500);
    assert_eq!(fleet.node(0).members().len(), 4);
}

/// EK-51, AK-5
#[test]
fn the_leadership_goes_to_the_named_voter_and_to_the_preferred_zone_or_role() {
    let (mut fleet, _) = Fleet::formed(4, |config| {
        config.membership.stabilization_ms = 1_000;
        (config.membership.leader_zone, config.membership.leader_role) =
            (Some("a".to_owned()), Some("core".to_owned()));
    });
    let mut transfer = |to: Option<&'static str>| {
        let done = fleet.run(3, async move |node| {
            node.transfer_leader(to.map(|name| name.parse().unwrap()).as_ref()).await
        });
        fleet.pass(300);
        (done.is_ok(), fleet.world.leader().unwrap())
    };
    assert!(matches!(transfer(None), (true, 1 | 2)));
    assert_eq!(
        ["n1@localhost", "n4@localhost", "n9@localhost"].map(Some).map(transfer),
        [(true, 0), (false, 0), (false, 0)]
    );
    for (host, label) in [(1, LabelOverride::Roles(Some(["core".to_owned()].into()))), (2, zone("a"))] {
        fleet.run(host, async move |node| node.set_label(label).await).unwrap();
        fleet.until("the preferred node leads", |fleet| fleet.world.leader() == Some(host));
    }
}

#[test]
fn autoclean_removes_a_node_that_died_while_it_joined() {
    let (mut fleet, _) = Fleet::formed(1, |config| config.membership.autoclean_ms = Some(2_000));
    fleet.start(1);
    let leader = fleet.node(0).clone();
    assert!(fleet.world.wait(10_000, |_| leader.members().len() == 2));
    fleet.world.machine(1).kill();
    fleet.until("it is removed", |fleet| fleet.node(0).members().len() == 1);
}

#[test]
fn two_requests_do_not_pass_the_leadership_back_and_forth() {
    for delay_ms in [0, 40, 80] {
        let (mut fleet, _) = Fleet::formed(3, |_| {});
        for host in [1, 2] {
            fleet.world.machine(host).spawn(async |node| node.transfer_leader(Some(node.name())).await);
            fleet.pass(delay_ms);
        }
        fleet.pass(3_000);
        assert!((2..=3).contains(&fleet.node(0).standing().unwrap().term));
    }
}

#[test]
fn after_a_transfer_the_asking_node_names_the_new_leader() {
    // The asking node is the leader, the successor, another voter, or a learner.
    for (host, slow_ms) in (0..4).flat_map(|host| [(host, 0), (host, 150)]) {
        for to in [None, Some("n2@localhost")] {
            let (mut fleet, _) = Fleet::formed(4, |_| {});
            fleet.pass(3_000);
            fleet.world.machine(host).slow_down(slow_ms);

            let named = fleet.run(host, async move |node| {
                node.transfer_leader(to.map(|name| name.parse().unwrap()).as_ref()).await.unwrap();
                node.leader()
            });

            let leader = fleet.world.leader().unwrap();
            assert_ne!(leader, 0);
            assert_eq!(named.as_ref(), Some(fleet.node(leader).name()), "{host}, {slow_ms} ms, to {to:?}");
        }
    }
}

#[test]
fn a_leader_leaves_although_all_its_successors_drain() {
    let (mut fleet, _) = Fleet::formed(2, |_| {});
    fleet.run(1, async |node| node.drain().await).unwrap();
    fleet.run(0, async |node| node.leave().await).unwrap();
    assert_eq!(fleet.node(1).standing().unwrap().term, 2);
}

#[test]
fn a_leader_that_was_paused_during_a_removal_removes_no_voter_of_the_next_one() {
    let removal = |paused_at_ms, has_bug| {
        let (mut fleet, _) = Fleet::formed(5, |_| {});
        if has_bug {
            simulation::mutate(Mutation::TermUnchecked);
        }
        let (leader, name) = (fleet.node(0).clone(), fleet.node(4).name().clone());
        fleet
            .world
            .machine(0)
            .spawn(async move |node| node.remove(&name, RemoveOptions { live: true, force: false }).await);
        assert!(fleet.world.wait(5_000, |_| !leader.voters().contains(&5)));
        fleet.world.wait(paused_at_ms, |_| false);
        fleet.world.machine(0).stop();
        fleet.advance(4_500)?;
        fleet.world.machine(0).resume();
        fleet.advance(1_000)
    };
    let paused_at_ms = (0..30).step_by(2).find(|ms| removal(*ms, true).is_err()).expect("the bug shows");
    removal(paused_at_ms, false).unwrap();
}
