//! A node's caller gives a write up, and the node's proposer has to send that write again.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{Node, Table, WriteError};

use super::basics::form_of;
use super::dropped_calls::in_time;
use crate::sim::world::World;
use crate::tables::DiscWord;

fn words(node: &Node) -> Table<DiscWord> {
    node.table().unwrap()
}

/// Machine 0 leads, and the word is 0.
fn formed(bug: Option<Mutation>) -> World {
    let mut world = form_of(0, 3, 3);
    in_time(&mut world, 1, |node| async move {
        node.create_table::<DiscWord>().await.unwrap();
        words(&node).insert(&DiscWord::new("k", 0)).await.unwrap();
    });
    assert_eq!(world.leader(), Some(0));
    simulation::mutate(bug);
    world
}

fn word_after_healing(world: &mut World) -> Option<DiscWord> {
    world.network.wires().heal();
    world.wait(3_000, |_| false);
    in_time(world, 1, |node| async move {
        words(&node).linearize().await.unwrap();
        words(&node).get("k").unwrap()
    })
}

/// The leader rejects the insertion, and its answer is lost. A retry would find the key free.
fn drop_an_insertion_and_delete(bug: Option<Mutation>) -> Option<DiscWord> {
    let mut world = formed(bug);
    world.network.wires().block(0, 1);
    let deleted = world.machine(1).spawn(|node| async move {
        let words = words(&node);
        tokio::time::timeout(Duration::from_millis(50), words.insert_new(&DiscWord::new("k", 1)))
            .await
            .unwrap_err();
        words.delete("k").await
    });
    world.wait(200, |_| false);
    world.network.wires().break_between(0, 1);

    let word = word_after_healing(&mut world);
    assert_eq!(deleted.unwrap().now_or_never().unwrap().unwrap().unwrap(), 1);
    word
}

#[test]
fn a_dropped_write_does_not_follow_the_next_write_of_its_node() {
    assert_eq!(drop_an_insertion_and_delete(None), None);
    assert!(drop_an_insertion_and_delete(Some(Mutation::AbandonedWritesRepeated)).is_some());
}

/// As a caller of the HTTP API does.
fn go_on_at_another_node(bug: Option<Mutation>) -> Option<DiscWord> {
    let mut world = formed(bug);
    world.partition(&[0]);
    let first =
        in_time(&mut world, 0, |node| async move { words(&node).insert(&DiscWord::new("k", 1)).await });
    assert!(matches!(first, Err(WriteError::Unknown { .. })), "{first:?}");

    in_time(&mut world, 1, |node| async move { words(&node).insert(&DiscWord::new("k", 2)).await }).unwrap();
    word_after_healing(&mut world)
}

#[test]
fn a_former_leader_does_not_repeat_a_write_after_its_deadline() {
    assert_eq!(go_on_at_another_node(None), Some(DiscWord::new("k", 2)));
    assert_eq!(go_on_at_another_node(Some(Mutation::AbandonedWritesRepeated)), Some(DiscWord::new("k", 1)));
}
