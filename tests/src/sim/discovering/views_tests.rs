//! Downing when the sides of a partition know different things.

use tabularaft::config::DowningStrategy;
use tabularaft::{MemberStatus, NodeConfig};

use super::views_trial::{self, Sides};

fn formed(nodes: usize, strategy: DowningStrategy, change: impl FnOnce(&mut NodeConfig)) -> Sides {
    let mut sides = Sides::new(1, nodes);
    (sides.fleet.config.downing.strategy, sides.fleet.config.downing.stable_after_ms) = (strategy, 1_000);
    change(&mut sides.fleet.config);
    (0..nodes).for_each(|host| sides.add(host).unwrap());
    sides
}

#[test]
fn the_side_with_the_quorum_continues_when_stopped_members_return_to_it() {
    let referee = DowningStrategy::KeepReferee { name: "n1@localhost".parse().unwrap() };
    for (strategy, stopped) in [
        (DowningStrategy::KeepOldest { down_if_alone: true }, &[0][..]),
        (referee, &[0, 2]),
        (DowningStrategy::KeepMajority, &[0, 2]),
    ] {
        let mut sides = formed(3, strategy.clone(), |_| {});
        stopped.iter().for_each(|host| sides.shut_down(*host).unwrap());
        sides.fleet.pass(4_500);
        assert!(sides.running().contains(&1), "{strategy}: clean stops down nobody");
        sides.fleet.world.partition(&[1]);
        stopped.iter().for_each(|host| sides.start(*host).unwrap());
        sides.fleet.pass(8_000);
        assert_eq!(sides.running(), [0, 2], "{strategy}");
    }
}

#[test]
fn members_that_join_during_a_partition_do_not_turn_its_loser_into_a_second_winner() {
    let mut sides = Sides::new(1, 4);
    (sides.fleet.config.downing.role, sides.fleet.config.downing.stable_after_ms) =
        (Some("r".to_owned()), 1_000);
    (0..3).for_each(|host| sides.add(host).unwrap());
    sides.fleet.config.roles.insert("r".to_owned());
    sides.add(3).unwrap();
    sides.fleet.world.partition(&[3]);
    [4, 5].into_iter().for_each(|host| sides.start(host).unwrap());
    sides.fleet.pass(10_000);
    assert_eq!((sides.fleet.node(0).members().len(), sides.running()), (6, vec![3]));
}

#[test]
fn the_winners_keep_the_lease_from_a_loser_that_wakes_up_late() {
    let mut sides =
        formed(3, DowningStrategy::LeaseMajority, |config| config.membership.down_after_ms = Some(2_000));
    sides.fleet.world.partition(&[1]);
    sides.fleet.world.machine(1).stop();
    sides.fleet.until("it is marked as down", |fleet| fleet.member(0, 1).status == MemberStatus::Down);
    sides.fleet.pass(45_000);
    sides.fleet.world.machine(1).resume();
    sides.fleet.pass(10_000);
    assert_eq!(sides.running(), [0, 2]);
}

#[test]
fn a_member_that_autoclean_may_have_removed_does_not_take_the_lease() {
    let mut sides =
        formed(3, DowningStrategy::LeaseMajority, |config| config.membership.autoclean_ms = Some(2_000));
    sides.fleet.world.partition(&[1]);
    sides.fleet.pass(10_000);
    assert_eq!((sides.fleet.node(0).members().len(), sides.running()), (2, vec![0, 2]));
}

#[test]
fn the_majority_of_a_role_does_not_take_the_lease_after_autoclean_has_removed_it() {
    let mut sides = Sides::new(1, 3);
    let config = &mut sides.fleet.config;
    config.downing.strategy = DowningStrategy::LeaseMajority;
    config.downing.role = Some("r".to_owned());
    config.downing.stable_after_ms = 1_000;
    config.membership.autoclean_ms = Some(8_000);
    for host in 0..3 {
        sides.fleet.config.roles = (host == 1).then(|| "r".to_owned()).into_iter().collect();
        sides.add(host).unwrap();
    }

    sides.fleet.world.partition(&[1]);
    sides.fleet.world.machine(1).stop();
    sides.fleet.until("it is removed", |fleet| fleet.node(0).members().len() == 2);
    sides.fleet.pass(45_000);

    sides.fleet.world.machine(1).resume();
    sides.fleet.pass(10_000);
    assert_eq!(sides.running(), [0, 2]);
}

#[test]
fn a_former_leader_takes_the_lease_long_before_autoclean() {
    let mut sides = formed(3, DowningStrategy::LeaseMajority, |config| {
        config.membership.autoclean_ms = Some(86_400_000);
    });
    assert_eq!(sides.fleet.node(0).leader(), Some(sides.fleet.member(0, 0).name));

    sides.fleet.world.partition(&[0]);
    [1, 2].into_iter().for_each(|host| sides.fleet.world.machine(host).stop());
    sides.fleet.pass(12_000);
    assert!(sides.running().contains(&0));
}

#[test]
fn a_frozen_holder_does_not_renew_the_lease_after_autoclean_has_removed_it() {
    let mut sides =
        formed(3, DowningStrategy::LeaseMajority, |config| config.membership.autoclean_ms = Some(20_000));
    sides.fleet.world.partition(&[1]);
    [0, 2].into_iter().for_each(|host| sides.fleet.world.machine(host).stop());
    sides.fleet.pass(12_000);
    assert!(sides.running().contains(&1), "the minority has not got the lease");

    sides.fleet.world.machine(1).stop();
    [0, 2].into_iter().for_each(|host| sides.fleet.world.machine(host).resume());
    sides.fleet.pass(130_000);
    assert_eq!(sides.fleet.node(0).members().len(), 2);

    sides.fleet.world.machine(1).resume();
    sides.fleet.pass(10_000);
    assert_eq!(sides.running(), [0, 2]);
}

#[test]
fn a_member_that_joins_counts_as_new_when_restarts_have_lost_the_report_of_the_other_side() {
    let mut sides = Sides::new(1, 3);
    let downing = &mut sides.fleet.config.downing;
    (downing.strategy, downing.role) =
        (DowningStrategy::KeepOldest { down_if_alone: true }, Some("r".to_owned()));
    downing.stable_after_ms = 1_000;
    let give_role = |sides: &mut Sides, host| {
        sides.fleet.config.roles = (host != 2).then(|| "r".to_owned()).into_iter().collect()
    };
    for host in 0..3 {
        give_role(&mut sides, host);
        sides.add(host).unwrap();
    }
    [1, 2].into_iter().for_each(|host| sides.shut_down(host).unwrap());
    sides.fleet.world.partition(&[0]);
    for host in 1..4 {
        give_role(&mut sides, host);
        sides.start(host).unwrap();
    }
    sides.fleet.pass(20_000);
    assert_eq!((sides.fleet.node(1).members().len(), sides.running()), (4, vec![0]));
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn at_most_one_side_of_a_random_partition_continues() {
    for seed in 0..6 {
        views_trial::run(seed).unwrap();
    }
}
