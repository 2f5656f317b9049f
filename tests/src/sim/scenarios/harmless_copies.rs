//! A copy leaves its target in service, can be cancelled, survives an outage, and reports what has happened.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::admin::protocol::Outcome;
use tabularaft::internal::simulation;
use tabularaft::internal::wire::{AdminReply, AdminRequest, CopyOrder};
use tabularaft::{CopyMode, Node};
use tokio::task::JoinHandle;

use super::dropped_calls::{in_time, node};
use super::long_copies::{SLOW, begin_slow_join, cluster, cluster_with_learner, counted, name, table};
use crate::sim::network::Host;
use crate::sim::world::World;

type Copying = JoinHandle<Result<serde_json::Value, String>>;

/// Orders a copy at machine 0.
fn begin_copy(world: &mut World, to: Host, from: Option<Host>, mode: CopyMode) -> Copying {
    let order = CopyOrder::Copy { table: table(), to: name(to), from: from.map(name), mode };
    world.machine(0).spawn(|node| make_copy(node, order)).unwrap()
}

async fn make_copy(node: Node, order: CopyOrder) -> Result<serde_json::Value, String> {
    let Ok(AdminReply::Started(operation)) = node.administer(&AdminRequest::MakeCopy(order)).await else {
        panic!("not started")
    };
    loop {
        tokio::time::sleep(Duration::from_millis(20)).await;
        let Ok(AdminReply::Progress(status)) = node.administer(&AdminRequest::Progress { operation }).await
        else {
            panic!("no progress")
        };
        match status.finished {
            Some(Ok(Outcome::CopyMade(json))) => return Ok(serde_json::from_str(&json).unwrap()),
            Some(other) => return Err(other.unwrap_err().message),
            None => {}
        }
    }
}

#[track_caller]
fn ended_within(world: &mut World, copying: Copying, ms: u64) -> Result<serde_json::Value, String> {
    assert!(world.wait(ms, |_| copying.is_finished()), "the command has not ended");
    copying.now_or_never().unwrap().unwrap()
}

/// The copy takes ten seconds.
fn begin_slow_copy(mode: CopyMode) -> (World, Copying) {
    let mut world = cluster_with_learner();
    world.network.wires().paces.set(0, 1, Some(SLOW));
    let copying = begin_copy(&mut world, 1, None, mode);
    (world, copying)
}

#[test]
fn a_learner_stays_ready_while_it_gets_a_table_and_wait_for_tables_waits() {
    let mut world = cluster_with_learner();
    let mut pace = SLOW;
    pace.bytes_per_ms *= 3;
    world.network.wires().paces.set(0, 1, Some(pace));
    let copying = begin_copy(&mut world, 1, None, CopyMode::DiscOnly);

    world.wait(500, |_| false);
    assert!(
        in_time(&mut world, 1, |node| async move { node.wait_for_tables(&[], Duration::ZERO).await })
            .is_err()
    );
    while !world.wait(100, |_| copying.is_finished()) {
        assert_eq!(world.machine(1).with_node(Node::is_ready), Some(true));
    }
    assert_eq!(ended_within(&mut world, copying, 1).unwrap()["source"], "n1@localhost");
}

#[test]
fn a_transfer_ends_when_its_copy_is_deleted_or_must_leave_the_memory() {
    for is_deleted in [true, false] {
        let (mut world, copying) = begin_slow_copy(CopyMode::Ram);
        world.wait(1_000, |_| false);

        if is_deleted {
            in_time(&mut world, 0, |node| async move { node.delete_copy(&table(), &name(1)).await }).unwrap();
        } else {
            drop(begin_copy(&mut world, 1, None, CopyMode::DiscOnly));
        }
        assert!(world.wait(2_000, |_| counted("copy cancelled") == 1));
        assert!(ended_within(&mut world, copying, 1_000).unwrap_err().contains("another command"));
    }
}

#[test]
fn a_copy_continues_where_it_was_after_an_outage() {
    let (mut world, copying) = begin_slow_copy(CopyMode::Disc);
    world.wait(8_000, |_| false);

    world.partition(&[1]);
    world.network.wires().break_between(0, 1);
    world.wait(9_000, |_| false);
    world.network.wires().heal();
    ended_within(&mut world, copying, 8_000).unwrap();
}

#[test]
fn a_join_continues_where_it_was_after_an_outage() {
    let (mut world, writer) = begin_slow_join();
    writer.stop(&mut world);
    world.wait(8_000, |_| false);

    world.partition(&[3]);
    (0..3).for_each(|voter| world.network.wires().break_between(voter, 3));
    world.wait(9_000, |_| false);
    world.network.wires().heal();
    assert!(world.wait(8_000, |world| node(world, 3).is_some()));
}

#[test]
fn the_result_names_the_real_source_and_a_holder_that_is_down() {
    let mut world = cluster(3);
    world.learners.insert(3);
    world.hold_only.insert(3, Default::default());
    world.start(3, Some(0));
    assert!(world.wait(20_000, |world| world.nodes().count() == 4));
    world.wait(3_000, |_| false);

    world.network.wires().paces.set(2, 3, Some(SLOW));
    let copying = begin_copy(&mut world, 3, Some(2), CopyMode::Ram);
    world.wait(1_000, |_| false);
    world.machine(2).kill();

    let result = ended_within(&mut world, copying, 10_000).unwrap();
    assert!(result["source"] == "n1@localhost" || result["source"] == "n2@localhost", "{result}");
    assert_eq!(result["not_compared"], serde_json::json!(["n3@localhost"]));
}

#[test]
fn a_holder_that_hangs_does_not_hold_the_command_up() {
    let mut world = cluster(3);
    world.machine(2).stop();

    let copying = begin_copy(&mut world, 1, None, CopyMode::Disc);
    let result = ended_within(&mut world, copying, 5_000).unwrap();
    assert_eq!(result["compared_with"], serde_json::json!(["n1@localhost"]));
    assert_eq!(result["source"], serde_json::Value::Null);
}

#[test]
fn only_records_that_come_into_memory_are_refused_for_the_memory_limit() {
    let mut world = cluster_with_learner();
    simulation::limit_memory(Some(3_000_000));

    for (to, mode) in [(1, CopyMode::Ram), (0, CopyMode::Disc)] {
        let copying = begin_copy(&mut world, to, None, mode);
        assert!(ended_within(&mut world, copying, 1_000).unwrap_err().contains("limit is 2.9 MiB"));
    }
    let on_all =
        in_time(&mut world, 0, |node| async move { node.set_copy_mode(&table(), CopyMode::Disc).await });
    assert!(on_all.unwrap_err().to_string().contains("limit is 2.9 MiB"));

    for (limit, mode) in [(3_000_000, CopyMode::DiscOnly), (4_100_000, CopyMode::Disc), (1, CopyMode::Ram)] {
        simulation::limit_memory(Some(limit));
        let copying = begin_copy(&mut world, 1, None, mode);
        ended_within(&mut world, copying, 10_000).unwrap();
    }
}

#[test]
fn a_holder_that_is_still_loading_does_not_fail_the_change_of_another_copy() {
    let (mut world, _loading) = begin_slow_copy(CopyMode::Ram);
    world.wait(500, |_| false);

    let changing = begin_copy(&mut world, 0, None, CopyMode::Disc);
    assert_eq!(
        ended_within(&mut world, changing, 5_000).unwrap()["not_compared"],
        serde_json::json!(["n2@localhost"])
    );
}
