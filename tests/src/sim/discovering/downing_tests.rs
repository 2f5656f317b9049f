//! Failure detection, and what becomes of the application's services in a partition.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use futures::FutureExt;
use tabularaft::config::{DowningStrategy, OnDown};
use tabularaft::discovery::{DiscoveryFuture, Lease, LocalNode};
use tabularaft::{Lifecycle, MemberStatus, NodeConfig, StopCause};

use super::harness::Fleet;
use super::script::HookLog;
use super::trials;

const DOWNED: &str = "stop Down, prepare Down";

fn quick(config: &mut NodeConfig) {
    config.downing.stable_after_ms = 1_000;
}

fn hooks(logs: &[HookLog]) -> Vec<String> {
    logs.iter().map(HookLog::take).collect()
}

/// EK-52
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_hung_node_is_unreachable_to_all_within_3_s_and_returns_as_the_same_incarnation() {
    // Of 12 nodes, two do not watch it themselves.
    for nodes in [2, 12] {
        let (mut fleet, logs) = Fleet::formed(nodes, |_| {});
        let (before, (_, mut events)) =
            (fleet.node(0).membership().unwrap(), fleet.node(0).subscribe_reachability());
        fleet.world.machine(1).stop();
        let took_ms = fleet.until("all have noticed", |fleet| {
            fleet.world.nodes().all(|(_, node)| node.reachability().unreachable.len() == 1)
        });
        assert!((1_400..3_000).contains(&took_ms), "{took_ms}");
        fleet.pass(5_000 - took_ms);
        fleet.world.machine(1).resume();
        assert!(fleet.until_up(nodes) < 1_500);
        let events: Vec<_> = std::iter::from_fn(|| events.try_recv().ok())
            .map(|event| (event.sequence, event.reachable))
            .collect();
        assert_eq!(events, [(1, false), (2, true)]);
        assert_eq!(fleet.node(1).reachability().sequence, 0, "it has accused nobody");
        assert_eq!(
            (fleet.node(0).membership().unwrap().members, hooks(&logs).concat()),
            (before.members, String::new())
        );
    }
}

#[test]
fn a_node_that_has_just_hung_does_not_delay_the_detection_of_the_next_one() {
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    for host in [1, 2, 0] {
        fleet.world.machine(host).stop();
        fleet.pass(2_700);
        assert!(fleet.world.nodes().all(|(_, node)| node.reachability().unreachable.len() == 1), "{host}");
        fleet.pass(2_300);
        fleet.world.machine(host).resume();
        fleet.pass(100);
    }
}

#[test]
fn lost_packets_and_short_pauses_make_nobody_unreachable() {
    assert!(trials::lossy(1, 120_000).unwrap()["lost packets"] > 10);
}

/// EK-56, SB-6
#[test]
fn nodes_that_reach_each_other_only_through_a_third_are_neither_unreachable_nor_downed() {
    let (mut fleet, logs) = Fleet::formed(3, |config| {
        quick(config);
        (config.membership.down_after_ms, config.membership.autoclean_ms) = (Some(2_000), Some(2_000));
    });
    fleet.world.network.wires().block(0, 2);
    fleet.pass(10_000);
    assert!(!fleet.node(1).reachability().observers[fleet.node(0).name()][fleet.node(2).name()]);
    assert!(fleet.are_up(3) && fleet.world.nodes().all(|(_, node)| node.reachability().sequence == 0));
    assert_eq!(hooks(&logs), ["", "", ""]);
}

/// ME-6
#[test]
fn a_starved_node_that_leaves_with_a_broken_link_downs_nobody() {
    let (mut fleet, logs) = Fleet::formed(4, quick);
    fleet.world.network.wires().block(3, 2);
    for round in 0..150 {
        if round == 50 {
            fleet.world.machine(3).spawn(async |node| node.leave().await);
        }
        fleet.world.machine(3).stop();
        fleet.world.wait(95, |_| false);
        fleet.world.machine(3).resume();
        fleet.world.wait(5, |_| false);
    }
    assert!(fleet.are_up(3) && fleet.world.nodes().all(|(_, node)| node.reachability().sequence == 0));
    assert_eq!(hooks(&logs[..3]), ["", "", ""]);
}

/// EK-6, EK-57
#[test]
fn each_netsplit_heals_from_the_log_also_a_second_one_and_one_in_three() {
    let (mut fleet, logs) = Fleet::formed(3, quick);
    for key in ["first", "second"] {
        fleet.world.partition(&[0]);
        fleet.pass(5_000);
        assert_eq!(hooks(&logs), [DOWNED, "", ""]);
        fleet.write(1, key);
        fleet.world.network.wires().heal();
        fleet.run(0, async |node| node.when_up().await).unwrap();
        fleet.until("it has caught up", |fleet| fleet.has(0, key) && fleet.are_up(3));
        assert_eq!(hooks(&logs), ["reboot Down", "", ""]);
    }
    (0..2).for_each(|host| fleet.world.partition(&[host]));
    fleet.pass(5_000);
    fleet.world.network.wires().heal();
    fleet.pass(5_000);
    assert_eq!(hooks(&logs), vec![format!("{DOWNED}, reboot Down"); 3]);
    fleet.write(2, "third");
    assert!((0..3).all(|host| fleet.member(0, host).incarnation == 1 && fleet.has(host, "first")));
}

/// AK-15
#[test]
fn a_downed_node_exits_or_stays_down_if_so_set() {
    for on_down in [OnDown::Exit, OnDown::Stay] {
        let (mut fleet, logs) = Fleet::formed(3, |config| {
            (config.downing.stable_after_ms, config.downing.on_down) = (1_000, on_down)
        });
        let mut events = fleet.node(2).lifecycle();
        fleet.world.partition(&[2]);
        fleet.pass(5_000);
        let event = events.try_recv().unwrap();
        assert!(matches!(&event, Lifecycle::Down { why } if why.contains("keep-majority")), "{event:?}");
        if on_down == OnDown::Exit {
            let cause = fleet.run(2, async |node| node.when_stopped().await);
            assert!(matches!(&cause, StopCause::Down(why) if why.contains("keep-majority")), "{cause}");
            continue;
        }
        fleet.world.network.wires().heal();
        fleet.until("all know", |fleet| fleet.member(0, 2).status == MemberStatus::Down);
        fleet.write(2, "its store still serves");
        fleet.pass(2_000);
        assert_eq!((logs[2].take().as_str(), fleet.member(0, 2).status), (DOWNED, MemberStatus::Down));
    }
}

/// ME-2, AK-4
#[test]
fn an_incarnation_that_the_leader_has_given_up_returns_only_as_a_new_one() {
    let (mut fleet, logs) = Fleet::formed(3, |config| config.membership.down_after_ms = Some(4_000));
    fleet.write(2, "before");
    fleet.world.machine(2).stop();
    fleet.until("it is down", |fleet| fleet.member(0, 2).status == MemberStatus::Down);
    fleet.world.machine(2).resume();
    fleet.until_up(3);
    fleet.run(2, async |node| node.when_up().await).unwrap();
    assert_eq!((fleet.member(0, 2).id, fleet.member(0, 2).incarnation, fleet.has(2, "before")), (3, 2, true));
    assert_eq!(logs[2].take(), format!("{DOWNED}, reboot Down"));
}

#[test]
fn the_strategy_decides_about_services_and_raft_about_data() {
    let (mut fleet, logs) = Fleet::formed(3, |config| {
        quick(config);
        config.downing.strategy = DowningStrategy::KeepReferee { name: "n3@localhost".parse().unwrap() };
        config.membership.down_after_ms = Some(2_000);
    });
    fleet.world.partition(&[2]);
    fleet.pass(10_000);
    assert_eq!(hooks(&logs), [DOWNED, DOWNED, ""]);
    fleet.write(0, "the majority still writes");
}

#[test]
fn a_clean_stop_downs_nobody() {
    let (mut fleet, logs) = Fleet::formed(2, quick);
    fleet.run(0, async |node| node.shutdown().await);
    fleet.pass(6_000);
    assert_eq!((fleet.member(1, 0).status, logs[1].take()), (MemberStatus::Down, String::new()));
}

#[derive(Clone, Default)]
struct FirstComer(Arc<Mutex<Option<String>>>);

impl Lease for FirstComer {
    fn acquire<'a>(&'a self, _: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, bool> {
        Box::pin(async move { Ok(self.0.lock().unwrap().get_or_insert_with(|| holder.to_owned()) == holder) })
    }

    fn release<'a>(&'a self, _: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, ()> {
        self.0.lock().unwrap().take_if(|held| held == holder);
        Box::pin(async { Ok(()) })
    }
}

/// SB-5
#[test]
fn the_majority_gets_the_lease_first_and_the_minority_gets_it_if_the_majority_is_dead() {
    for (dead, expected) in [(1..1, [DOWNED, "", ""]), (1..3, ["", "", ""])] {
        let lease = FirstComer::default();
        let settings = |config: &mut NodeConfig| {
            config.membership.down_after_ms = Some(12_000);
            (config.downing.stable_after_ms, config.downing.strategy) =
                (1_500, DowningStrategy::LeaseMajority)
        };
        let (mut fleet, logs) = Fleet::formed_with(3, settings, |builder| builder.lease(lease.clone()));
        fleet.world.partition(&[0]);
        dead.for_each(|host| fleet.world.machine(host).kill());
        fleet.pass(9_000);
        assert_eq!(hooks(&logs), expected);
        assert!(lease.0.lock().unwrap().is_some());
        fleet.pass(12_000);
        assert_eq!(hooks(&logs), ["", "", ""], "the loser stays down");
        assert!(lease.0.lock().unwrap().is_some(), "the winner keeps the lease while a loser is away");
        if expected[0] == DOWNED {
            fleet.world.network.wires().heal();
            fleet.until("the lease is released", |_| lease.0.lock().unwrap().is_none());
        }
    }
}

/// Its first answer on each node is a panic, and its second one never comes.
struct Unreliable(AtomicU32);

impl Lease for Unreliable {
    fn acquire<'a>(&'a self, _: &'a LocalNode, _: &'a str) -> DiscoveryFuture<'a, bool> {
        match self.0.fetch_add(1, Ordering::Relaxed) {
            0 => panic!("on purpose"),
            1 => Box::pin(std::future::pending()),
            _ => Box::pin(async { Ok(true) }),
        }
    }

    fn release<'a>(&'a self, _: &'a LocalNode, _: &'a str) -> DiscoveryFuture<'a, ()> {
        panic!("on purpose")
    }
}

#[test]
fn a_majority_asks_again_for_a_lease_that_panics_or_is_silent_and_a_minority_does_not() {
    let settings = |config: &mut NodeConfig| {
        (config.downing.stable_after_ms, config.downing.strategy) = (1_000, DowningStrategy::LeaseMajority)
    };
    let (mut fleet, logs) =
        Fleet::formed_with(3, settings, |builder| builder.lease(Unreliable(AtomicU32::new(0))));
    fleet.world.allows_panics = true;
    fleet.world.partition(&[2]);
    fleet.pass(22_000);
    assert_eq!(hooks(&logs), ["", "", DOWNED]);
}

#[test]
fn a_netsplit_heals_although_another_member_stays_dead() {
    let (mut fleet, logs) = Fleet::formed(3, quick);
    fleet.world.machine(2).kill();
    fleet.world.partition(&[1]);
    fleet.pass(5_000);
    fleet.world.network.wires().heal();
    fleet.run(1, async |node| node.when_up().await).unwrap();
    fleet.write(1, "after");
    assert_eq!(logs[1].take(), format!("{DOWNED}, reboot Down"));
}

#[test]
fn a_hook_may_panic_or_wait_until_the_node_is_up() {
    let (node, log) = (Arc::new(OnceLock::<tabularaft::Node>::new()), HookLog::default());
    let (mut fleet, _) = Fleet::formed(2, quick);
    fleet.world.allows_panics = true;
    let hook = {
        let (node, log) = (Arc::clone(&node), log.clone());
        move |_| {
            let (node, log) = (node.get().cloned(), log.clone());
            async move {
                if let Some(node) = node {
                    log.push(node.when_up().await.is_ok());
                }
            }
            .boxed()
        }
    };
    let panics = |reason| {
        assert_ne!(reason, tabularaft::Reason::Down);
        async { Ok(()) }.boxed()
    };
    fleet.start_with(2, |builder| builder.prepare("panics", panics).rebooted("waits", hook));
    fleet.pass(2_000);
    node.get_or_init(|| fleet.node(2).clone());
    fleet.world.partition(&[2]);
    fleet.pass(5_000);
    fleet.world.network.wires().heal();
    fleet.pass(4_000);
    assert_eq!(log.take(), "true");
}

#[test]
fn a_node_that_stays_away_after_a_prepared_shutdown_downs_nobody() {
    let (mut fleet, logs) = Fleet::formed(3, |config| {
        quick(config);
        config.downing.strategy = DowningStrategy::DownAll;
    });
    fleet.run(0, async |node| node.prepare_shutdown().await).unwrap();
    (0..3).for_each(|host| fleet.world.machine(host).kill());
    (1..3).for_each(|host| fleet.start_with(host, |builder| logs[host].attach(builder)));
    fleet.pass(8_000);
    assert_eq!((hooks(&logs).concat(), fleet.member(1, 2).status), (String::new(), MemberStatus::Up));
}
