//! Who forms a cluster, and who joins it.

use tabularaft::discovery::{DiscoveryPhase, Form, Strategy};
use tabularaft::{JoinCheck, JoinError, NodeConfig, Secret, StopCause};

use super::harness::Fleet;
use super::trials;
use crate::sim::disk::SimDisk;
use crate::sim::random::Random;

const FIRST: &str = "127.0.0.1:7100";

fn calls(fleet: &Fleet, name: &str) -> String {
    let calls = std::mem::take(&mut fleet.registry.listing().calls);
    calls
        .iter()
        .filter(|(node, _)| node.starts_with(name))
        .map(|(_, call)| *call)
        .collect::<Vec<_>>()
        .join(" ")
}

/// EK-37, AT-7, DI-2
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn expect_forms_exactly_one_cluster_under_faults() {
    for seed in [0, 3] {
        trials::formation(seed).unwrap();
    }
}

/// AK-11
#[test]
fn the_first_node_forms_only_when_all_others_have_answered_and_joins_after_it_lost_its_disk() {
    for form in [Form::FirstSeed, Form::Ordinal, Form::Expect(3)] {
        let mut fleet = Fleet::new(1, 3, form);
        fleet.world.machine(0).name = "n0@localhost".parse().unwrap();
        (0..2).for_each(|host| fleet.start(host));
        fleet.pass(20_000);
        assert!(fleet.clusters.is_empty(), "{form}: time forms nothing");
        fleet.start(2);
        fleet.until_up(3);
        assert_eq!(fleet.member(2, 0).id, 1);
        fleet.pass(1_000);
        fleet.world.machine(0).kill();
        fleet.world.machine(0).disk = SimDisk::new(Random::new(1, "new disk"));
        fleet.world.partition(&[0]);
        fleet.start(0);
        fleet.pass(6_000);
        fleet.world.network.wires().heal();
        fleet.until_up(3);
        assert_eq!((fleet.clusters.len(), fleet.member(2, 0).id), (1, 4), "{form}");
    }
}

#[test]
fn two_groups_that_share_one_node_do_not_both_form() {
    for seed in 0..4 {
        let mut fleet = Fleet::new(seed, 5, Form::Expect(3));
        for (from, to) in [(0, 1), (0, 4), (2, 1), (2, 4)] {
            fleet.world.network.wires().block(from, to);
            fleet.world.network.wires().block(to, from);
        }
        (0..5).for_each(|host| fleet.start(host));
        fleet.pass(6_000);
        fleet.world.network.wires().heal();
        fleet.until_up(5);
        assert_eq!(fleet.clusters.len(), 1);
    }
}

/// EK-32, EK-48
#[test]
fn nobody_forms_while_the_discovery_fails_and_each_attempt_unlocks() {
    let mut fleet = Fleet::new(1, 1, Form::Expect(1));
    fleet.start(0);
    for (failing, expected) in [("lock", "lock unlock"), ("discover", "lock discover unlock")] {
        fleet.registry.listing().failing = Some(failing);
        fleet.until_waiting(0, &format!("{failing} failed: the registry is away"));
        assert_eq!(calls(&fleet, "n1"), expected);
    }
    fleet.pass(60_000);
    assert!(fleet.clusters.is_empty());
    assert!(
        (12..30).contains(&calls(&fleet, "n1").matches("discover").count()),
        "it backs off to 2.5 to 5 s"
    );
    fleet.registry.listing().failing = None;
    fleet.until_up(1);
    assert!(calls(&fleet, "n1").starts_with("lock discover register unlock"));
}

/// EK-34, DI-6, DI-8
#[test]
fn thousands_of_wrong_addresses_and_foreign_nodes_cause_no_storm_and_no_join() {
    let mut fleet = Fleet::new(1, 4, Form::Never);
    let other_name = NodeConfig { cluster_name: "other".to_owned(), ..NodeConfig::default() };
    fleet.start_with(2, |builder| builder.config(other_name).form(Form::Alone));
    fleet.start_with(3, |builder| builder.secret(Secret::generate().unwrap()).form(Form::Alone));
    fleet.start(0);
    fleet.pass(3_000);
    let status = fleet.node(0).discovery_status();
    let contacts: Vec<String> = status.borrow().contacts.values().cloned().collect();
    assert!(contacts[2].contains("other") && contacts[3].contains("secret"), "{contacts:?}");
    fleet.world.machine(2).kill();
    fleet.world.machine(3).kill();
    fleet.registry.listing().addresses.extend((1..3_000).map(|port| format!("127.0.0.2:{port}")));
    fleet.registry.listing().addresses.extend([String::new(), "x".repeat(1 << 20)]);
    fleet.pass(20_000);
    assert!((64..=50 * 20).contains(&status.borrow().probes), "{status:?}");
    assert!(fleet.node(0).members().is_empty());
    fleet.registry.listing().addresses.truncate(100);
    fleet.start_with(1, |builder| builder.form(Form::Alone));
    fleet.until_up(2);
}

/// DI-4, EK-33
#[test]
fn two_clusters_that_were_formed_apart_say_so_and_a_new_node_joins_the_older() {
    let mut fleet = Fleet::new(1, 5, Form::Expect(2));
    fleet.config.discovery.refresh_ms = 3_000;
    fleet.world.partition(&[0, 1]);
    for hosts in [[2, 3], [0, 1]] {
        hosts.into_iter().for_each(|host| fleet.start(host));
        fleet.run(hosts[1], async |node| node.when_up().await).unwrap();
    }
    fleet.world.network.wires().heal();
    fleet.pass(8_000);
    for host in 0..4 {
        let warning = fleet.run(host, async |node| node.other_clusters()).pop().unwrap();
        assert!(fleet.clusters.iter().all(|id| warning.contains(&format!("{id:032x}"))), "{warning}");
        assert!(warning.contains("empty data directories") && fleet.node(host).members().len() == 2);
    }
    fleet.start(4);
    fleet.run(4, async |node| node.when_up().await).unwrap();
    assert_eq!(fleet.member(4, 2).id, 1);
}

/// EK-35, EK-36, EM-7, EM-9
#[test]
fn a_node_that_left_unregisters_and_stays_away_even_after_a_restart_until_it_is_resumed() {
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    fleet.run(2, async |node| node.leave().await).unwrap();
    fleet.run(2, async |node| node.when_removed().await).unwrap();
    fleet.pass(1_000);
    assert!(calls(&fleet, "n3").ends_with("unregister"));
    fleet.world.machine(2).kill();
    fleet.start(2);
    let all = std::mem::replace(&mut fleet.registry.listing().addresses, vec!["127.0.0.3:7100".to_owned()]);
    fleet.start(3);
    fleet.until_waiting(3, "n3@localhost is or was in a cluster");
    fleet.registry.listing().addresses = all;
    fleet.pass(8_000);
    assert_eq!(
        (fleet.node(2).members().len(), fleet.node(2).discovery_status().borrow().phase),
        (1, DiscoveryPhase::Paused)
    );
    assert!(fleet.run(0, async |node| node.other_clusters()).is_empty());
    assert!(
        fleet.run(2, async |node| node.is_ready() && !node.health().is_ready()),
        "it works, and wants no clients"
    );
    fleet.node(2).resume_discovery();
    fleet.until_up(4);
    fleet.pass(1_000);
    assert!(fleet.run(2, async |node| node.health().is_ready()));
}

/// EK-30
#[test]
fn an_operator_pauses_the_discovery_forms_a_cluster_and_ends_an_attempt_by_a_join() {
    let mut fleet = Fleet::new(1, 4, Form::Never);
    fleet.world.partition(&[3]);
    (0..2).for_each(|host| fleet.start(host));
    fleet.until_waiting(1, "form = never");
    fleet.node(1).pause_discovery();
    fleet.run(0, async |node| node.form_cluster().await).unwrap();
    assert!(fleet.run(0, async |node| node.form_cluster().await).is_err());
    fleet.start(2);
    fleet.pass(100);
    assert_eq!(fleet.node(2).discovery_status().borrow().phase, DiscoveryPhase::Probing);
    let began_ms = fleet.world.now_ms();
    fleet.run(2, async |node| node.join(FIRST).await).unwrap();
    assert!(fleet.world.now_ms() < began_ms + 1_500, "the probe of the fourth machine takes 2 s");
    fleet.pass(8_000);
    assert!(fleet.node(1).members().is_empty());
    fleet.node(1).resume_discovery();
    fleet.until_up(3);
}

/// EK-31
#[test]
fn the_discovery_waits_for_the_application_until_a_deadline() {
    for (ready_s, is_required, ended_s, is_up) in
        [(3, true, 3, true), (99, false, 10, true), (99, true, 10, false)]
    {
        let mut fleet = Fleet::new(1, 1, Form::Expect(1));
        fleet.config.discovery.require_app_ready = is_required;
        let ready = async move { tokio::time::sleep(std::time::Duration::from_secs(ready_s)).await };
        fleet.start_with(0, |builder| builder.discover_after(ready));
        let up = fleet.run(0, async |node| node.when_up().await);
        assert_eq!((up.is_ok(), fleet.world.now_ms() / 1_000), (is_up, ended_s), "{up:?}");
    }
}

/// AK-12
#[test]
fn a_node_gives_up_after_its_deadline_and_says_what_it_waited_for() {
    let mut fleet = Fleet::new(1, 2, Form::Expect(2));
    fleet.config.discovery.give_up_ms = Some(4_000);
    fleet.start(0);
    let cause = fleet.run(0, async |node| node.when_stopped().await);
    assert!(matches!(&cause, StopCause::GaveUp(why) if why.contains("1 of the 2 expected")), "{cause}");
}

/// EK-41
#[test]
fn a_singleton_neither_joins_nor_is_joined() {
    let mut fleet = Fleet::new(1, 2, Form::Alone);
    let mut config = NodeConfig::default();
    config.discovery.strategy = Strategy::Singleton;
    fleet.world.machine(0).start(u64::MAX, |builder| builder.config(config));
    fleet.world.start(1, None);
    fleet.pass(1_000);
    for (host, peer) in [(1, FIRST), (0, "127.0.0.2:7100")] {
        assert!(matches!(
            fleet.run(host, async move |node| node.join(peer).await),
            Err(JoinError::Singleton(_))
        ));
    }
}

/// AK-13
#[test]
fn a_join_lists_all_settings_that_either_side_rejects_or_only_warns() {
    let checks = [
        JoinCheck::equal("only_there", 1),
        JoinCheck::sensitive("token", "hunter"),
        JoinCheck::with("api", 2, |_| true),
    ];
    let (mut fleet, _) = Fleet::formed_with(
        1,
        |_| {},
        |builder| checks.iter().cloned().fold(builder, |builder, check| builder.join_check(check)),
    );
    fleet.config.voters_max = 3;
    let api = JoinCheck::with("api", 3, |theirs| theirs >= Some("3"));
    fleet
        .start_with(1, |builder| builder.join_check(JoinCheck::sensitive("token", "hunted")).join_check(api));
    fleet.until_waiting(1, "api: 3 here, 2 there; only_there: absent here, 1 there; token: hash ");
    let why = fleet.run(1, async |node| node.join(FIRST).await).unwrap_err().to_string();
    assert!(why.ends_with("voters_max: 3 here, 5 there") && !why.contains("hunte"), "{why}");
    fleet.world.machine(1).kill();
    fleet.config.membership.enforce_join_checks = false;
    fleet.start(1);
    fleet.until_up(2);
}

/// ME-5
#[test]
fn dead_members_do_not_block_a_join_and_a_lost_welcome_is_answered_again() {
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    fleet.world.machine(2).lose_power();
    fleet.start(3);
    let (leader, before) = (fleet.node(0).clone(), fleet.node(0).applied());
    assert!(fleet.world.wait(10_000, |_| leader.applied() > before), "it is admitted");
    fleet.world.network.wires().break_between(0, 3);
    fleet.run(3, async |node| node.when_up().await).unwrap();
    assert_eq!(
        (fleet.node(3).members().len(), fleet.member(3, 3).id),
        (4, 5),
        "the id of the lost answer is replaced"
    );
}

/// DI-3, DI-7
#[test]
fn members_need_the_discovery_only_for_new_addresses_and_keep_their_ids_and_data() {
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    fleet.write(0, "before");
    fleet.config.discovery.form = Some(Form::Expect(1));
    (0..3).for_each(|host| fleet.move_away(host));
    (0..3).for_each(|host| fleet.start(host));
    fleet.until_up(3);
    fleet.registry.listing().addresses.clear();
    (0..3).for_each(|host| fleet.world.machine(host).kill());
    (0..3).for_each(|host| fleet.start(host));
    fleet.until_up(3);
    assert!((0..3).all(|host| fleet.has(host, "before") && fleet.member(0, host).id == host as u64 + 1));
    assert_eq!((fleet.clusters.len(), fleet.member(0, 2).address.as_str()), (1, "127.0.0.3:7101"));
}

#[test]
fn of_two_nodes_that_both_take_themselves_for_the_first_only_one_forms() {
    for form in [Form::FirstSeed, Form::Ordinal] {
        let mut fleet = Fleet::new(1, 2, form);
        let mut config = fleet.config.clone();
        (config.discovery.strategy, config.discovery.seeds) =
            (Strategy::Static, fleet.registry.listing().addresses.clone());
        for (host, name) in ["core-0@localhost", "edge-0@localhost"].into_iter().enumerate() {
            fleet.world.machine(host).name = name.parse().unwrap();
            fleet.world.machine(host).start(u64::MAX, |builder| builder.config(config.clone()));
            config.discovery.seeds.reverse();
        }
        fleet.until_up(2);
        assert_eq!(fleet.clusters.len(), 1);
    }
}

#[test]
fn beside_a_discovery_the_peer_to_join_is_one_more_address() {
    for (peer, listed) in [("127.0.0.1:9", 1), (FIRST, 0)] {
        let (mut fleet, _) = Fleet::formed(1, |_| {});
        fleet.registry.listing().addresses.truncate(listed);
        fleet.start_with(1, |builder| builder.join(peer));
        fleet.until_up(2);
    }
}

#[test]
fn a_node_does_not_join_a_member_that_has_left_since_it_was_probed() {
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    // The probe of this machine takes 2 s.
    fleet.world.network.wires().block(3, 2);
    fleet.start(3);
    fleet.pass(300);
    fleet.run(0, async |node| node.leave().await).unwrap();
    assert_eq!(fleet.node(3).discovery_status().borrow().phase, DiscoveryPhase::Probing);
    fleet.world.network.wires().heal();
    fleet.run(3, async |node| node.when_up().await).unwrap();
    assert_eq!((fleet.node(0).members().len(), fleet.node(3).members().len()), (1, 3));
}

#[test]
fn the_others_form_a_cluster_while_the_node_with_the_lowest_name_is_paused() {
    let mut fleet = Fleet::new(1, 3, Form::Expect(2));
    fleet.start(0);
    fleet.run(0, async |node| node.pause_discovery());
    (1..3).for_each(|host| fleet.start(host));
    fleet.run(2, async |node| node.when_up().await).unwrap();
    fleet.node(0).resume_discovery();
    fleet.until_up(3);
    assert_eq!((fleet.clusters.len(), fleet.member(0, 0).id), (1, 3));
}
