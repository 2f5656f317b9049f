//! Drain, the phases of a shutdown, and the stop of a whole cluster.

use std::time::Duration;

use tabularaft::ShutdownPhase::{Close, FinishWork, Flush, HandOver, Leave};
use tabularaft::membership::{MemberEventKind, RemovalReason};
use tabularaft::{MemberStatus, ShutdownHook};

use super::harness::Fleet;
use super::script::HookLog;
use crate::sim::network::Host;
use crate::tables::RamWord;

fn safe_to_stop(fleet: &mut Fleet, host: Host) -> Result<(), String> {
    fleet.run(host, async |node| {
        node.await_safe_to_stop(Duration::from_secs(1)).await.map_err(|error| error.to_string())
    })
}

/// AT-4, EK-11
#[test]
fn hooks_run_once_in_the_order_of_their_phases_and_dependencies_and_a_late_one_blocks_nothing() {
    let log = HookLog::default();
    let hook = |name: &'static str, phase, takes_ms| {
        let log = log.clone();
        ShutdownHook::new(name, phase, move |_| {
            let log = log.clone();
            async move {
                tokio::time::sleep(Duration::from_millis(takes_ms)).await;
                log.push(name);
                Ok(())
            }
        })
    };
    let hooks = [
        hook("close", Close, 0),
        hook("flush", Flush, 5),
        hook("leave", Leave, 9),
        hook("second", HandOver, 0).after("first"),
        hook("first", HandOver, 50),
        hook("beside", HandOver, 10),
        hook("late", FinishWork, 200).timeout(Duration::from_millis(100)),
    ];
    let (mut fleet, _) = Fleet::formed_with(
        1,
        |_| {},
        |builder| hooks.iter().cloned().fold(builder, |builder, hook| builder.shutdown_hook(hook)),
    );
    let failed = fleet.run(0, async |node| node.drain().await).unwrap();
    assert_eq!((failed.len(), failed[0].why.as_str()), (1, "it did not end within 100 ms"));
    assert_eq!(log.take(), "beside, first, second");
    (0..2).for_each(|_| fleet.run(0, async |node| node.shutdown().await));
    assert_eq!(log.take(), "leave, flush, close");
}

#[test]
fn a_drained_node_hands_over_and_two_drained_nodes_do_not_count_on_each_other() {
    let (mut fleet, logs) = Fleet::formed(3, |_| {});
    fleet.run(0, async |node| node.drain().await).unwrap();
    assert!(fleet.world.leader().is_some_and(|leader| leader != 0));
    assert_eq!(fleet.node(0).membership().unwrap().available(None).count(), 2);
    safe_to_stop(&mut fleet, 0).unwrap();
    fleet.run(1, async |node| node.drain().await).unwrap();
    assert!(safe_to_stop(&mut fleet, 1).unwrap_err().ends_with("n1@localhost drains"));
    safe_to_stop(&mut fleet, 0).expect("the earlier drain goes first");
    fleet.run(0, async |node| node.undrain().await).unwrap();
    assert_eq!(logs[0].take(), "stop Drain, prepare Drain, reboot Drain");
    safe_to_stop(&mut fleet, 1).unwrap();
    fleet.world.machine(1).kill();
    assert!(safe_to_stop(&mut fleet, 0).unwrap_err().ends_with("n2@localhost does not answer"));
    fleet.start(1);
    fleet.until_up(3);
    safe_to_stop(&mut fleet, 0).unwrap();
}

#[test]
fn a_node_leaves_at_its_shutdown_if_so_set() {
    let (mut fleet, _) = Fleet::formed(3, |config| config.membership.leave_on_shutdown = true);
    fleet.run(0, async |node| node.shutdown().await);
    fleet.write(1, "after");
    assert_eq!(fleet.events(0).pop().unwrap().kind, MemberEventKind::Removed(RemovalReason::Left));
}

#[test]
fn the_wait_for_a_safe_stop_ends_in_small_clusters_and_for_the_last_node_of_a_shutdown() {
    let pre_stop = |fleet: &mut Fleet, host| {
        fleet.run(host, async |node| node.drain().await).unwrap();
        safe_to_stop(fleet, host)
    };
    pre_stop(&mut Fleet::formed(1, |_| {}).0, 0).unwrap();
    pre_stop(&mut Fleet::formed_with(2, |_| {}, |builder| builder.without_disk()).0, 1).unwrap();
    assert!(pre_stop(&mut Fleet::formed(2, |_| {}).0, 1).unwrap_err().contains("cluster demote"));
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    fleet.run(0, async |node| node.prepare_shutdown().await).unwrap();
    for host in 0..3 {
        pre_stop(&mut fleet, host).unwrap();
        fleet.run(host, async |node| node.shutdown().await);
    }
}

/// AK-14
#[test]
fn after_prepare_shutdown_any_majority_serves_at_once_although_all_lost_power() {
    for (order, is_prepared) in [([0, 1, 2], true), ([2, 1, 0], true), ([2, 0, 1], true), ([0, 1, 2], false)]
    {
        let (mut fleet, _) = Fleet::formed(3, |config| config.ram_grace_ms = 600_000);
        fleet.run(1, async |node| node.create_table::<RamWord>().await).unwrap();
        if is_prepared {
            fleet.run(1, async |node| node.prepare_shutdown().await).unwrap();
            assert_eq!(fleet.member(1, 2).status, MemberStatus::ReadyForShutdown);
            fleet.start(3);
            fleet.until_waiting(3, "prepared for a shutdown");
            fleet.world.machine(3).kill();
        }
        fleet.write(0, "before");
        fleet
            .run(1, async |node| node.table::<RamWord>().unwrap().insert(&RamWord::new("k", "v")).await)
            .unwrap();
        let last = fleet.node(1).applied().0;
        let acknowledged = fleet.node(1).log_entries(last..last + 1);
        fleet.world.expect_blackout();
        (0..3).for_each(|host| fleet.world.machine(host).lose_power());
        order[..2].iter().for_each(|host| fleet.start(*host));
        let ready = fleet.run(order[1], async |node| node.wait_for_tables(&[], Duration::from_secs(8)).await);
        assert_eq!(ready.is_ok(), is_prepared, "{ready:?}");
        if is_prepared {
            assert_eq!(fleet.node(order[1]).log_entries(last..last + 1), acknowledged);
            fleet.start(order[2]);
            fleet.until_up(3);
            assert!(
                (0..3).all(|host| fleet.member(0, host).id == host as u64 + 1 && fleet.has(host, "before"))
            );
        }
    }
}

#[test]
fn a_leader_stops_without_delay_and_writes_at_once_when_it_is_back_at_any_address() {
    for moves in [false, true] {
        let (mut fleet, _) = Fleet::formed(3, |_| {});
        let began_ms = fleet.world.now_ms();
        fleet.run(0, async |node| node.shutdown().await);
        fleet.write(1, "meanwhile");
        assert!(fleet.world.now_ms() < began_ms + 500);
        if moves {
            fleet.move_away(0);
        }
        fleet.world.machine(0).kill();
        fleet.pass(6_000);
        fleet.start(0);
        let began_ms = fleet.world.now_ms();
        fleet.write(0, "after");
        assert!(fleet.world.now_ms() < began_ms + 500, "the leader has waited for its back-off");
    }
}

#[test]
fn a_drain_without_a_quorum_runs_its_hooks_and_is_reported_later() {
    let (mut fleet, logs) = Fleet::formed(3, |_| {});
    fleet.world.partition(&[2]);
    let drain = fleet.world.machine(2).spawn(async |node| node.drain().await).unwrap();
    fleet.pass(1_500);
    assert_eq!(logs[2].take(), "stop Drain, prepare Drain");
    assert!(fleet.run(2, |_| drain).unwrap().is_err());
    fleet.world.network.wires().heal();
    fleet.until("the members know", |fleet| fleet.member(0, 2).draining);
}

#[test]
fn a_call_that_is_dropped_after_any_poll_leaves_a_node_that_serves() {
    for call in ["form", "drain", "address", "transfer", "prepare"] {
        for polls in 1.. {
            let (mut fleet, _) = Fleet::formed(if call == "form" { 1 } else { 2 }, |_| {});
            let host = if call == "form" {
                fleet.world.partition(&[1]);
                fleet.start(1);
                1
            } else {
                0
            };
            let called = move |node: tabularaft::Node| async move {
                match call {
                    "form" => node.form_cluster().await,
                    "drain" => node.drain().await.map(drop),
                    "address" => node.set_address("127.0.0.1:07100").await,
                    "transfer" => node.transfer_leader(None).await,
                    _ => node.prepare_shutdown().await,
                }
            };
            let ended = fleet.run(host, |node| crate::sim::polled::polled(called(node), polls));
            fleet.world.network.wires().heal();
            fleet.pass(1_000);
            fleet.run(host, async |node| node.wait_for_tables(&[], Duration::from_secs(20)).await).unwrap();
            fleet.run(host, async |node| node.create_table::<RamWord>().await).unwrap();
            if let Some(outcome) = ended {
                outcome.unwrap();
                break;
            }
        }
    }
}

#[test]
fn prepare_shutdown_is_refused_for_a_silent_member_or_a_vote_that_would_not_return() {
    let (mut fleet, _) = Fleet::formed(2, |_| {});
    fleet.start_with(2, |builder| builder.without_disk());
    fleet.until("it votes", |fleet| fleet.node(0).voters().len() == 3);
    for expected in ["n3@localhost has no disk", "n3@localhost does not answer"] {
        let why = fleet.run(0, async |node| node.prepare_shutdown().await).unwrap_err().to_string();
        assert!(why.contains(expected) && fleet.member(0, 0).status == MemberStatus::Up, "{why}");
        fleet.world.machine(2).kill();
    }
}

#[test]
fn a_diskless_cluster_keeps_its_data_when_a_prepared_shutdown_is_called_off() {
    let (mut fleet, _) = Fleet::formed_with(3, |_| {}, |builder| builder.without_disk());
    fleet.write(0, "before");
    fleet.run(0, async |node| node.prepare_shutdown().await).unwrap();
    for host in [2, 1, 0] {
        fleet.run(host, async |node| node.shutdown().await);
        fleet.world.machine(host).kill();
        fleet.start_with(host, |builder| builder.without_disk());
        fleet.run(host, async |node| node.when_up().await).unwrap();
    }
    fleet.until_up(3);
    assert!(fleet.has(0, "before"));
}

/// SG-5
#[test]
fn singletons_go_to_the_first_upgraded_node_and_spread_again_only_after_the_last() {
    let (mut fleet, _) = Fleet::formed(3, |config| config.app_version = Some("1.9".to_owned()));
    let compete = async |node: tabularaft::Node| {
        for name in ["a", "b", "c", "d", "e", "f", "g", "h"] {
            node.singleton(name, async |_| Ok(())).unwrap().keep();
        }
    };
    let holders = |fleet: &mut Fleet| {
        fleet.pass(1_000);
        fleet.node(0).locks().unwrap().iter().map(|lock| lock.holder.name().to_owned()).collect::<String>()
    };
    (0..3).for_each(|host| fleet.run(host, compete));
    let spread = holders(&mut fleet);
    assert!(spread.contains("n1") && spread.contains("n2"), "{spread}");
    fleet.config.app_version = Some("1.10".to_owned());
    for (host, expected) in [(2, "n3".repeat(8)), (1, "n3".repeat(8)), (0, spread)] {
        fleet.run(host, async |node| node.shutdown().await);
        fleet.world.machine(host).kill();
        fleet.start(host);
        fleet.run(host, compete);
        assert_eq!(holders(&mut fleet), expected);
    }
}
