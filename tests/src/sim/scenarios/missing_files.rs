//! A data directory that lacks a file is refused, and one that a crash has left unfinished is not.

use std::path::Path;

use tabularaft::{LocalData, Node};

use super::basics::{fast, form_of};
use super::dropped_calls::{in_time, node};
use super::last_copies::{cluster, status, write};
use crate::sim::data_dirs::LOSABLE;
use crate::sim::network::Host;
use crate::sim::world::World;

/// The machine that loses a file, joins or leaves.
const OTHER: Host = 1;
/// No change of the members syncs more often.
const SYNCS_MAX: u64 = 200;

/// Starts the machine's process, and returns why it does not start.
fn refusal(world: &mut World) -> Option<String> {
    world.start(OTHER, None);
    assert!(world.wait(20_000, |world| !world.machines()[OTHER].is_starting()), "the start has no end");
    world.machines()[OTHER].start_error().map(str::to_owned)
}

#[test]
fn a_member_that_lacks_a_file_refuses_each_start_until_the_file_is_back() {
    let mut world = form_of(1, 3, 3);
    for lost in LOSABLE {
        world.machine(OTHER).kill();
        let complete = world.machine(OTHER).disk.copy();
        lost.remove_from(&world.machine(OTHER).disk);
        for _ in 0..2 {
            let why = refusal(&mut world).unwrap_or_else(|| panic!("it starts without {lost:?}"));
            assert!(why.contains("is missing") && why.contains("recover --from-cluster"), "{lost:?}: {why}");
            world.machine(OTHER).kill();
        }
        world.machine(OTHER).disk.put_back(&complete);
        assert_eq!(refusal(&mut world), None, "{lost:?}");
    }
}

#[test]
fn a_running_node_that_cannot_open_its_data_again_names_the_remedy_everywhere() {
    let mut world = cluster(3, fast());
    LOSABLE[0].remove_from(&world.machine(OTHER).disk);
    world.machine(OTHER).disk.fail_next_sync(true);
    write(&mut world, 0, "second");
    let health = |world: &World| world.machines()[OTHER].with_node(Node::health).unwrap();
    assert!(world.wait(20_000, |world| !health(world).is_live()));

    let liveness = health(&world).checks.into_iter().find(|check| check.name == "process").unwrap().problem;
    let own_status = in_time(&mut world, OTHER, |node| async move { node.status().await }).unwrap_err();
    // The peers dial the node again.
    world.wait(2_000, |_| false);
    let peers_note = status(&mut world, 0).nodes[OTHER].note.clone();
    for said in [liveness.unwrap(), own_status.to_string(), peers_note.unwrap()] {
        assert!(said.contains("is missing") && said.contains("recover --from-cluster"), "{said}");
    }
}

/// Two clusters of one node each.
fn apart(seed: u64) -> World {
    let mut world = form_of(seed, 1, 2);
    assert_eq!(refusal(&mut world), None);
    world
}

#[test]
fn an_interrupted_join_is_not_undone_with_retired_data_that_lacks_a_file() {
    for lost in ["retired-1", "retired-1/log", "retired-1/tables.redb", "retired-1/identity"] {
        let mut world = apart(1);
        let peer = world.machines()[0].address.to_string();
        drop(
            world.machine(OTHER).spawn(|node| async move { node.join_with(&peer, LocalData::Discard).await }),
        );
        let has_new_files = |world: &World| {
            let disk = &world.machines()[OTHER].disk;
            disk.has(Path::new("/data/retired-1/tables.redb")) && disk.has(Path::new("/data/tables.redb"))
        };
        assert!(world.wait(10_000, has_new_files));
        world.machine(OTHER).kill();

        world.machine(OTHER).disk.lose(&Path::new("/data").join(lost));
        let why = refusal(&mut world).unwrap_or_else(|| panic!("it starts without {lost}"));
        assert!(why.contains(lost) && why.contains("is missing"), "{why}");
    }
}

/// Cuts the power at each sync of a change of the members, until the change ends before. The next start must work.
fn lose_power_at_each_sync(formed: fn(u64) -> World, change: fn(&mut World) -> Box<dyn Fn() -> bool>) {
    for syncs in 0..SYNCS_MAX {
        let mut world = formed(syncs);
        world.machine(OTHER).disk.lose_power_after(syncs);
        let has_ended = change(&mut world);
        assert!(world.wait(30_000, |_| has_ended()), "{syncs} syncs");
        if node(&world, OTHER).is_some() {
            return assert!(syncs > 10, "hardly anything is synced");
        }
        world.machine(OTHER).power_up();
        assert_eq!(refusal(&mut world), None, "no power after {syncs} syncs");
    }
    panic!("the change does not end within {SYNCS_MAX} syncs");
}

#[test]
fn a_join_whose_machine_loses_power_at_any_sync_leaves_a_directory_that_opens() {
    lose_power_at_each_sync(apart, |world| {
        let peer = world.machines()[0].address.to_string();
        let joining =
            world.machine(OTHER).spawn(|node| async move { node.join(&peer).await.map(drop) }).unwrap();
        Box::new(move || joining.is_finished())
    });
}

#[test]
fn a_leave_whose_machine_loses_power_at_any_sync_leaves_a_directory_that_opens() {
    lose_power_at_each_sync(
        |seed| form_of(seed, 2, 2),
        |world| {
            let leaving = world.machine(OTHER).spawn(|node| async move { node.leave().await }).unwrap();
            Box::new(move || leaving.is_finished())
        },
    );
}

#[test]
fn a_file_that_is_deleted_under_a_running_node_is_not_created_anew_by_a_compaction() {
    let mut world = apart(1);
    world.machine(OTHER).disk.lose(Path::new("/data/log"));
    let why = in_time(&mut world, OTHER, |node| async move { node.compact().await.unwrap_err().to_string() });
    assert!(why.contains("/data/log is missing"), "{why}");
}
