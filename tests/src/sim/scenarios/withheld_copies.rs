//! The last copy of a table is current, but its holder cannot know that, and gives the copy to nobody.

use super::dropped_calls::{in_time, node};
use super::last_copies::{
    HOLDER, assert_warns, name, next_step, outline, outrun_holder, records, restore_holders_copy,
    waiting_cluster,
};
use super::rescue_advice::while_clients_stop;
use crate::sim::world::World;

#[test]
fn the_status_names_a_learner_that_cannot_give_its_copy() {
    let mut world = waiting_cluster(|world| {
        // Otherwise the log would give the records back.
        outrun_holder(world);
        world.wait(2_000, |_| false);
        in_time(world, 0, |node| async move { node.demote(&name(HOLDER)).await }).unwrap();
        // Killed nodes write no checkpoint, so the learner's copy is newer than what they start with.
        for host in 0..3 {
            world.machine(host).kill();
        }
    });
    outrun_holder(&mut world);
    world.start(HOLDER, None);
    assert!(!world.wait(5_000, |world| records(world, 0).is_some()));
    assert_warns(&mut world, "waits for n3@localhost, whose copy");
}

/// The leader counts the holder as a voter, but the holder withholds its copy as a learner does.
#[test]
fn the_status_names_a_holder_that_has_missed_its_promotion() {
    let voters_at = |world: &World, host| node(world, host).map(|node| node.voters().len());
    let mut world = waiting_cluster(|world| {
        outrun_holder(world);
        in_time(world, 0, |node| async move { node.demote(&name(HOLDER)).await }).unwrap();
        world.wait(2_000, |_| false);

        let _unfinished = world.machine(0).spawn(|node| async move { node.promote(&name(HOLDER)).await });
        assert!(world.wait(5_000, |world| [0, 1].into_iter().any(|host| voters_at(world, host) == Some(3))));
        world.machine(HOLDER).kill();

        // As above, the holder's copy is newer than what the killed nodes start with.
        world.wait(1_000, |_| false);
        for host in [0, 1] {
            world.machine(host).kill();
        }
    });
    outrun_holder(&mut world);
    world.start(HOLDER, None);
    assert!(!world.wait(5_000, |world| records(world, 0).is_some()));
    assert_eq!([voters_at(&world, 0), voters_at(&world, HOLDER)], [Some(3), Some(2)]);

    assert_warns(&mut world, "waits for n3@localhost, whose copy");
    let step = next_step(&mut world, 0);
    assert_eq!(
        [outline(&step.actions), outline(while_clients_stop(&step))],
        [["back-up n3"], ["restore n3"]]
    );
    restore_holders_copy(&mut world);
}
