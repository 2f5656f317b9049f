//! Tables whose content is private to each node: what happens to it when the node changes its cluster, or rejoins it.

use serde::{Deserialize, Serialize};
use tabularaft::{LocalData, Node, Record};

use super::basics::form_of;
use super::dropped_calls::{in_time, node};
use crate::sim::network::Host;
use crate::sim::world::World;

/// The machine whose private records are checked.
const OTHER: Host = 3;

/// The first table of the cluster that this node founds, with id 1.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "local_a", kind = "set", copy = "disc", local_content)]
struct LocalA {
    #[key]
    key: String,
}

/// The first table of the cluster that it joins, with id 1.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "local_b", kind = "set", copy = "disc", local_content)]
struct LocalB {
    #[key]
    key: String,
}

/// Three nodes with one private table, and a node alone with another one.
fn formed(seed: u64) -> World {
    let mut world = form_of(seed, 3, 4);
    create::<LocalB>(&mut world, 0);
    world.start(OTHER, None);
    assert!(world.wait(10_000, |world| node(world, OTHER).is_some()));
    create::<LocalA>(&mut world, OTHER);
    put(&mut world, LocalA { key: "of a".to_owned() });
    world
}

fn create<R: Record>(world: &mut World, host: Host) {
    in_time(
        world,
        host,
        |node| async move { node.create_table::<R>().await.map_err(|error| error.to_string()) },
    )
    .unwrap();
}

fn put<R: Record>(world: &mut World, record: R) {
    let put = in_time(world, OTHER, |node| async move {
        let table = node.table::<R>().map_err(|error| error.to_string())?;
        table.insert(&record).await.map(drop).map_err(|error| error.to_string())
    });
    put.unwrap();
}

/// How many records the node has in its own table; `None`: it does not know the table.
fn count<R: Record>(world: &World) -> Option<u64> {
    node(world, OTHER)?.table::<R>().ok()?.count().ok()
}

fn join(world: &mut World) -> bool {
    let peer = world.machines()[0].address.to_string();
    in_time(world, OTHER, |node| async move { node.join_with(&peer, LocalData::Discard).await.is_ok() })
}

#[test]
fn private_records_of_one_cluster_are_not_seen_in_the_next_whatever_the_ids_of_the_tables_are() {
    let mut world = formed(1);
    assert!(join(&mut world));
    assert_eq!((count::<LocalB>(&world), count::<LocalA>(&world)), (Some(0), None), "joined");
    put(&mut world, LocalB { key: "of b".to_owned() });
    in_time(&mut world, OTHER, |node| async move { node.leave().await }).unwrap();
    create::<LocalA>(&mut world, OTHER);
    assert_eq!(
        (count::<LocalA>(&world), count::<LocalB>(&world)),
        (Some(0), None),
        "left, and founded its own"
    );
    assert!(join(&mut world));
    assert_eq!(count::<LocalB>(&world), Some(0), "it had left");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn private_records_are_back_when_a_join_is_undone() {
    let mut undone = 0;
    for after in 0..40 {
        let mut world = formed(after);
        world.machine(OTHER).disk.fail_in_data_dir(after, 2);
        let joined = join(&mut world);
        assert!(world.wait(20_000, |world| node(world, OTHER).and_then(Node::incarnation).is_some()));
        let expected = if joined { (None, Some(0)) } else { (Some(1), None) };
        assert_eq!(
            (count::<LocalA>(&world), count::<LocalB>(&world)),
            expected,
            "failures after {after} steps"
        );
        undone += u64::from(!joined);
        if joined && after > 20 {
            break;
        }
    }
    assert!(undone > 5, "only {undone} joins were undone");
    for killed_after_ms in (5..200).step_by(15) {
        let mut world = formed(killed_after_ms);
        let peer = world.machines()[0].address.to_string();
        let joining = world.machine(OTHER).spawn(|node| async move {
            drop(node.join_with(&peer, LocalData::Discard).await);
        });
        world.wait(killed_after_ms, |_| false);
        drop(joining);
        world.machine(OTHER).kill();
        world.start(OTHER, None);
        assert!(world.wait(20_000, |world| node(world, OTHER).is_some()));
        let knows = |world: &World| count::<LocalA>(world).is_some() || count::<LocalB>(world).is_some();
        assert!(world.wait(20_000, knows), "killed after {killed_after_ms} ms");
        let found = (count::<LocalA>(&world), count::<LocalB>(&world));
        assert!(
            [(Some(1), None), (None, Some(0))].contains(&found),
            "killed after {killed_after_ms} ms: {found:?}"
        );
    }
}

#[test]
fn private_records_survive_a_loss_of_power_though_the_node_rejoins_under_another_id() {
    let mut world = formed(2);
    assert!(join(&mut world));
    put(&mut world, LocalB { key: "kept".to_owned() });
    let id = |world: &World| node(world, OTHER).and_then(Node::standing).map(|standing| standing.node);
    let before = id(&world);
    world.machine(OTHER).lose_power();
    world.machine(OTHER).power_up();
    world.start(OTHER, Some(0));
    let is_back = |world: &World| id(world) > before && count::<LocalB>(world).is_some();
    assert!(world.wait(30_000, is_back), "{:?}", world.machines()[OTHER].start_error());
    assert_eq!(count::<LocalB>(&world), Some(1));
}

#[test]
fn a_compaction_keeps_local_records_in_ram_and_their_versions() {
    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "local_ram", copy = "ram", local_content)]
    struct LocalRam {
        #[key]
        key: u64,
    }

    in_time(&mut formed(1), OTHER, |node| async move {
        node.create_table::<LocalRam>().await.unwrap();
        let table = node.table::<LocalRam>().unwrap();
        let before = table.insert(&LocalRam { key: 1 }).await.unwrap();
        node.compact().await.unwrap();
        assert!(table.contains(1).unwrap());
        assert!(table.insert(&LocalRam { key: 1 }).await.unwrap() > before);
    });
}
