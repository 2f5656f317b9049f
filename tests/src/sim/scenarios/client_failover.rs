//! A client leaves a node that hangs or falls behind, and its tasks do not hold each other up.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::internal::simulation::{self, NodeFault};
use tabularaft::remote::RemoteTable;
use tabularaft::{NodeConfig, WriteError};

use super::basics::form_with;
use super::dropped_calls::{in_time, node};
use super::settling::{OUTSIDE, new_client, with_machine_for_clients};
use crate::sim::pace::Pace;
use crate::sim::world::World;
use crate::tables::DiscWord;

/// Machine 0 leads, with the default settings.
fn formed() -> World {
    let mut world = with_machine_for_clients(form_with(0, 3, 4, NodeConfig::default()));
    in_time(&mut world, 0, |node| async move { node.create_table::<DiscWord>().await }).unwrap();
    world
}

/// The table of a new client.
fn words(world: &mut World) -> RemoteTable<DiscWord> {
    let client = new_client(world);
    in_time(world, OUTSIDE, |_| async move { client.table().await.unwrap() })
}

fn write(world: &mut World, key: &'static str, word: String) {
    in_time(
        world,
        0,
        move |node| async move { node.table().unwrap().insert(&DiscWord::new(key, word)).await },
    )
    .unwrap();
}

#[test]
fn a_write_at_a_leader_that_hangs_or_is_cut_off_ends_soon_after_the_election() {
    let faults: [fn(&mut World); 2] = [|world| world.machine(0).stop(), cut_leader_off];
    for fault in faults {
        let mut world = formed();
        let clients: Vec<_> = (0..6).map(|_| words(&mut world)).collect();
        fault(&mut world);

        let began_ms = world.now_ms();
        let writing = clients.into_iter().map(|words| async move {
            let first = words.insert(&DiscWord::new("k", 1)).await;
            assert!(matches!(first, Err(WriteError::Unknown { .. })), "{first:?}");
            words.insert(&DiscWord::new("k", 1)).await.unwrap();
        });
        let writing = futures::future::join_all(writing);
        in_time(&mut world, OUTSIDE, |_| writing);

        assert!(world.now_ms() - began_ms < 4_000, "{} ms", world.now_ms() - began_ms);
    }
}

fn cut_leader_off(world: &mut World) {
    for follower in 1..3 {
        world.network.wires().block(0, follower);
        world.network.wires().block(follower, 0);
    }
}

#[test]
fn reads_and_subscriptions_leave_a_follower_that_gets_only_heartbeats() {
    let mut world = formed();
    let clients: Vec<_> = (0..12).map(|_| words(&mut world)).collect();
    let watching = clients.iter().cloned().map(|words| async move {
        let (_, mut changes) = words.subscribe_key("primary").await.unwrap();
        changes.next().await.unwrap().is_some()
    });
    let watching = futures::future::join_all(watching);
    let watching = world.machine(OUTSIDE).spawn(|_| watching).unwrap();
    let readers: Vec<_> = (0..12).map(|_| words(&mut world)).collect();

    world.network.wires().drop_large_packets(0, 1);
    write(&mut world, "other", "x".repeat(4_000));
    write(&mut world, "primary", "db2".to_owned());
    assert!(!world.wait(1_000, |_| watching.is_finished()), "no client reads at that follower");

    assert!(world.wait(20_000, |_| watching.is_finished()), "a subscription has stayed silent");
    assert_eq!(watching.now_or_never().unwrap().unwrap(), [true; 12]);
    assert_eq!(node(&world, 1).unwrap().table::<DiscWord>().unwrap().get("primary").unwrap(), None);
    for words in readers {
        assert!(in_time(&mut world, OUTSIDE, |_| async move { words.contains("primary").await }).unwrap());
    }
}

#[test]
fn a_cluster_without_a_quorum_still_serves_reads_after_a_write_was_given_up() {
    let mut world = formed();
    write(&mut world, "k", "before".to_owned());
    let words = words(&mut world);
    for follower in 1..3 {
        world.machine(follower).kill();
    }

    let read = in_time(&mut world, OUTSIDE, |_| async move {
        assert!(matches!(words.insert(&DiscWord::new("k", "after")).await, Err(WriteError::Unknown { .. })));
        words.get("k").await
    });
    assert_eq!(read.unwrap(), Some(DiscWord::new("k", "before")));
}

#[test]
fn the_cancellations_of_other_tasks_do_not_refuse_a_large_write() {
    let mut world = formed();
    let words = words(&mut world);
    world.network.wires().paces.set(OUTSIDE, 0, Some(Pace { bytes_per_ms: 500, delay_ms: 20 }));

    let others = words.clone();
    world.machine(OUTSIDE).spawn(|_| async move {
        loop {
            let small = DiscWord::new("small", 1);
            drop(tokio::time::timeout(Duration::from_millis(10), others.insert(&small)).await);
            drop(others.insert(&small).await);
        }
    });

    // The link carries the record in 1.6 s.
    let began_ms = world.now_ms();
    in_time(&mut world, OUTSIDE, |_| async move {
        words.insert(&DiscWord::new("large", "x".repeat(800_000))).await
    })
    .unwrap();
    assert!(world.now_ms() - began_ms < 3_000, "{} ms", world.now_ms() - began_ms);
}

#[test]
fn settling_waits_as_long_as_a_slow_commit() {
    let mut world = formed();
    let words = words(&mut world);
    simulation::inject(NodeFault::Starved, node(&world, 0).unwrap().standing().unwrap().node);

    let linearizing = world.machine(OUTSIDE).spawn(|_| async move {
        drop(tokio::time::timeout(Duration::from_millis(50), words.insert(&DiscWord::new("k", 1))).await);
        words.linearize().await.unwrap();
        words.get("k").await
    });
    let linearizing = linearizing.unwrap();
    assert!(!world.wait(3_000, |_| linearizing.is_finished()));

    simulation::clear(NodeFault::Starved);
    assert!(world.wait(200, |_| linearizing.is_finished()));
    assert_eq!(linearizing.now_or_never().unwrap().unwrap(), Ok(Some(DiscWord::new("k", 1))));
}
