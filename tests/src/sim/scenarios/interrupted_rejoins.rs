//! The rejoin of the only member that has a table on disk breaks off. The cluster then knows the member's new id, while the
//! member returns to the former id and the former data.

use tabularaft::{CopyMode, TableError};

use super::dropped_calls::{in_time, node};
use super::last_copies::{
    assert_warns, cluster, copy, details_of, is_ready, name, next_step, outline, outrun_holder, records,
    short_log, stop, table, write,
};
use super::rescue_advice::{back_up, restore, while_clients_stop};
use crate::sim::network::Host;
use crate::sim::world::World;

const HOLDER: Host = 2;

fn id_of_holder(world: &World) -> Option<u64> {
    let members = node(world, 0)?.membership().ok()?.members;
    members.iter().find(|member| member.name == name(HOLDER)).map(|member| member.id)
}

fn cluster_with_admitted_holder() -> World {
    let mut world = cluster(3, short_log());
    for host in 0..HOLDER {
        copy(&mut world, host, CopyMode::Ram);
    }
    let former_id = id_of_holder(&world);

    world.machine(HOLDER).lose_power();
    write(&mut world, 0, "missed");
    outrun_holder(&mut world);

    // The rejoin then takes long enough to be interrupted.
    world.lag(HOLDER, 30);
    world.machine(HOLDER).power_up();
    world.start(HOLDER, None);
    assert!(world.wait(30_000, |world| id_of_holder(world) > former_id), "the holder was not admitted");

    world
}

fn cluster_with_half_joined_holder() -> World {
    let mut world = cluster_with_admitted_holder();
    world.machine(HOLDER).kill();
    world.lag(HOLDER, 0);

    world
}

/// Empties the memory of the other members, and starts this many machines.
fn restart(world: &mut World, machines: usize) {
    for host in 0..HOLDER {
        stop(world, host);
    }
    for host in 0..machines {
        world.start(host, None);
    }
    assert!(!world.wait(10_000, |world| records(world, 0).is_some()), "the table has not waited");
}

fn delete_copy_of_holder(world: &mut World) -> Result<(), TableError> {
    in_time(world, 0, |node| async move { node.delete_copy(&table(), &name(HOLDER)).await })
}

#[test]
fn the_last_copy_of_a_waiting_table_is_not_deleted() {
    let mut world = cluster_with_half_joined_holder();
    restart(&mut world, HOLDER);

    let refusal = delete_copy_of_holder(&mut world).unwrap_err().to_string();

    assert!(refusal.contains("disc_word") && refusal.contains("load"), "{refusal}");
    assert_warns(&mut world, "waits for n3@localhost, whose join was interrupted");
}

#[test]
fn the_advice_rescues_a_copy_whose_deletion_the_holder_has_missed() {
    let mut world = cluster_with_half_joined_holder();
    delete_copy_of_holder(&mut world).unwrap();
    restart(&mut world, 3);

    let step = next_step(&mut world, 0);
    assert_eq!(outline(while_clients_stop(&step)), ["restore n3"]);
    let backup = step.actions.iter().find(|action| action.code == "back-up").unwrap();
    assert!(backup.tables.contains_key(&table()), "{step:#?}");

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup");
    back_up(&mut world, HOLDER, &file, backup);
    restore(&mut world, &file, &while_clients_stop(&step)[0]);

    assert!(world.wait(60_000, |world| records(world, 0) == Some(1) && is_ready(world, HOLDER)));
}

#[test]
fn the_error_of_an_earlier_attempt_does_not_hide_the_advice_on_a_waiting_table() {
    let mut world = cluster_with_admitted_holder();
    for host in 0..HOLDER {
        world.machine(host).kill();
    }
    restart(&mut world, HOLDER);
    world.wait(60_000, |_| false);

    for host in [0, HOLDER] {
        let step = in_time(&mut world, host, details_of).next_step;
        assert!(step.as_ref().is_none_or(|step| step.code != "member-error"), "{step:#?}");
    }
    assert_eq!(outline(while_clients_stop(&next_step(&mut world, 0))), ["restore n3"]);
}
