//! Data directories that were restored from a copy, or copied for a second node.

use std::time::Duration;

use tabularaft::Node;
use tabularaft::internal::simulation::{self, Mutation};

use super::basics::form_of;
use super::dropped_calls::{in_time, node};
use crate::sim::data_dirs::{REFUSED, counted};
use crate::sim::network::Host;
use crate::sim::world::World;
use crate::tables::{DiscWord, RamWord};

const FOUND_PUT_BACK: &str = "data directory that was found to be put back";
/// The node whose data is copied.
const COPIED: Host = 2;
/// A machine that is no member.
const OTHER: Host = 3;

/// Three nodes with two tables, and a machine without a node.
fn formed(seed: u64) -> World {
    let mut world = form_of(seed, 3, 4);
    in_time(&mut world, 0, |node| async move {
        node.create_table::<DiscWord>().await.map_err(|error| error.to_string())?;
        node.create_table::<RamWord>().await.map_err(|error| error.to_string())
    })
    .unwrap();
    write(&mut world, COPIED, "before", 20);
    world
}

/// Writes words one after the other. Returns the keys of those that were acknowledged.
fn write(world: &mut World, host: Host, what: &'static str, count: u64) -> Vec<String> {
    in_time(world, host, move |node| async move {
        let mut acknowledged = Vec::new();
        if node.wait_for_tables(&["disc_word"], Duration::from_secs(5)).await.is_err() {
            return acknowledged;
        }
        for number in 0..count {
            let words = node.table::<DiscWord>().unwrap();
            let key = format!("{what} {number}");
            let words = words.with_timeout(Duration::from_millis(2_000));
            if words.insert(&DiscWord::new(&key, number)).await.is_ok() {
                acknowledged.push(key);
            }
        }
        acknowledged
    })
}

/// Which of these words the cluster does not have.
fn missing(world: &mut World, keys: Vec<String>) -> Vec<String> {
    in_time(world, 0, move |node| async move {
        let words = node.table::<DiscWord>().unwrap();
        words.linearize().await.unwrap();
        keys.into_iter().filter(|key| !words.contains(key).unwrap()).collect()
    })
}

fn restart(world: &mut World, host: Host) {
    world.start(host, None);
    assert!(
        world.wait(20_000, |world| node(world, host).is_some()),
        "{:?}",
        world.machines()[host].start_error()
    );
}

fn serves(world: &World, host: Host) -> bool {
    let standing = node(world, host).and_then(Node::standing);
    standing.is_some_and(|standing| standing.failure.is_none())
        && node(world, host).is_some_and(|node| node.leader_id().is_some())
}

/// Restores a backup of a running node after it has written more, with or without a restart in between. Returns
/// which of the writes that it then acknowledged are missing.
fn put_back(seed: u64, restarts: bool, bug: Option<Mutation>) -> Vec<String> {
    let mut world = formed(seed);
    if let Some(bug) = bug {
        simulation::mutate(bug);
    }
    let copy = world.machine(COPIED).disk.copy();
    if restarts {
        world.machine(COPIED).kill();
        restart(&mut world, COPIED);
    }
    write(&mut world, COPIED, "forgotten", 50);
    world.machine(COPIED).kill();
    world.machine(COPIED).disk.put_back(&copy);
    restart(&mut world, COPIED);
    let acknowledged = write(&mut world, COPIED, "after", 50);
    if bug.is_none() {
        let is_back = |world: &World| {
            let id = node(world, COPIED).and_then(Node::standing).map(|standing| standing.node);
            id.is_some_and(|id| id > 3) && serves(world, COPIED)
        };
        assert!(
            world.wait(20_000, is_back),
            "seed {seed}, restarts: {restarts}: {:?} does not come back as a new member",
            node(&world, COPIED).map(|node| (node.standing(), node.leader_id(), node.incarnation()))
        );
        assert!(counted(FOUND_PUT_BACK) > 0);
        let later = write(&mut world, COPIED, "later", 20);
        assert_eq!(later.len(), 20);
        assert!(missing(&mut world, later).is_empty());
    }
    missing(&mut world, acknowledged)
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_node_whose_data_was_put_back_comes_back_as_a_new_member_and_acknowledges_nothing_that_is_not_in_the_log()
{
    for seed in 0..4 {
        for restarts in [true, false] {
            assert!(put_back(seed, restarts, None).is_empty(), "seed {seed}, restarts: {restarts}");
        }
    }
}

/// Only the leader knows what the node has acknowledged since the backup of its last start.
#[test]
fn a_restored_directory_is_detected_although_the_leader_does_not_answer_at_the_start() {
    for seed in 0..3 {
        let mut world = formed(seed);
        let copy = world.machine(COPIED).disk.copy();
        let written = write(&mut world, COPIED, "after the backup", 20);
        world.machine(COPIED).kill();
        world.machine(COPIED).disk.put_back(&copy);
        assert_eq!(world.leader(), Some(0));
        world.network.wires().block(0, COPIED);
        restart(&mut world, COPIED);
        world.wait(1_000, |_| false);
        assert_eq!(counted(FOUND_PUT_BACK), 0, "seed {seed}: no other member knows");

        world.network.wires().heal();
        let id = |world: &World| node(world, COPIED).and_then(Node::standing).map(|standing| standing.node);
        let has_rejoined = world.wait(20_000, |world| id(world) > Some(3) && serves(world, COPIED));
        assert!(has_rejoined, "seed {seed}: it continues as {:?}", id(&world));
        assert_eq!((written.len(), missing(&mut world, written).len()), (20, 0), "seed {seed}");
    }
}

#[test]
fn without_a_nonce_a_node_whose_data_was_put_back_acknowledges_what_was_never_written() {
    assert!(!put_back(0, true, Some(Mutation::CopiesTrusted)).is_empty());
}

#[test]
fn the_second_node_on_copied_data_is_refused_by_name_and_the_first_one_continues() {
    for (seed, both_start_at_once) in [(0, false), (1, false), (2, true), (3, true)] {
        let mut world = formed(seed);
        if both_start_at_once {
            world.machine(COPIED).kill();
        }
        let (copy, name) = (world.machine(COPIED).disk.copy(), world.machine(COPIED).name.clone());
        world.machine(OTHER).disk.put_back(&copy);
        world.machine(OTHER).name = name;
        if both_start_at_once {
            restart(&mut world, COPIED);
        }
        restart(&mut world, OTHER);
        assert!(world.wait(10_000, |_| counted(REFUSED) == 1), "seed {seed}");
        let why = in_time(&mut world, OTHER, |node| async move {
            node.wait_for_tables(&[], Duration::from_millis(100)).await.unwrap_err().to_string()
        });
        assert!(why.contains("n3@localhost already runs at 127.0.0.3:7100"), "seed {seed}: {why}");
        assert!(write(&mut world, OTHER, "by the copy", 3).is_empty(), "seed {seed}");
        assert!(node(&world, OTHER).and_then(Node::standing).is_none(), "seed {seed}: it votes");
        assert!(world.wait(10_000, |world| serves(world, COPIED)));
        let written = write(&mut world, COPIED, "by the first", 20);
        assert_eq!((written.len(), missing(&mut world, written).len()), (20, 0), "seed {seed}");
        let id = node(&world, COPIED).and_then(Node::standing).map(|standing| standing.node);
        assert_eq!(id, Some(3), "seed {seed}: the first one was disturbed");
    }
}

#[test]
fn when_the_data_of_all_nodes_is_put_back_they_start_with_what_they_had_then() {
    for seed in 0..3 {
        let mut world = formed(seed);
        assert!(world.wait(5_000, |world| (0..3).all(|host| serves(world, host))));
        let copies: Vec<_> = (0..3).map(|host| world.machine(host).disk.copy()).collect();
        for host in 0..3 {
            world.machine(host).kill();
            restart(&mut world, host);
        }
        write(&mut world, COPIED, "forgotten", 20);
        for (host, copy) in copies.iter().enumerate() {
            world.machine(host).kill();
            world.machine(host).disk.put_back(copy);
        }
        for host in 0..3 {
            restart(&mut world, host);
        }
        let all_serve = |world: &World| (0..3).all(|host| serves(world, host));
        assert!(
            world.wait(20_000, all_serve),
            "seed {seed}: {:?}",
            world
                .nodes()
                .map(|(_, node)| (node.standing(), node.leader_id(), node.incarnation()))
                .collect::<Vec<_>>()
        );
        let written = write(&mut world, COPIED, "after", 20);
        assert_eq!((written.len(), missing(&mut world, written).len()), (20, 0), "seed {seed}");
        let before = (0..20).map(|number| format!("before {number}")).collect();
        assert!(missing(&mut world, before).is_empty(), "seed {seed}");
        assert_eq!(missing(&mut world, vec!["forgotten 0".to_owned()]).len(), 1, "seed {seed}");
    }
}

#[test]
fn a_node_without_its_identity_file_does_not_start_and_keeps_its_data() {
    let mut world = formed(0);
    let identity = std::path::Path::new("/data/identity");
    world.machine(COPIED).kill();
    world.machine(COPIED).disk.lose(identity);
    for join in [None, Some(0)] {
        world.start(COPIED, join);
        assert!(world.wait(5_000, |world| world.machines()[COPIED].start_error().is_some()));
        let why = world.machines()[COPIED].start_error().unwrap().to_owned();
        assert!(why.contains("`identity` is missing") && why.contains("recover --data-dir"), "{why}");
        world.machine(COPIED).kill();
    }
}
