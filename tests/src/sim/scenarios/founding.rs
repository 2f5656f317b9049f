//! Foundings of a cluster that are interrupted at each of their steps.

use super::basics::fast;
use super::dropped_calls::{in_time, node};
use crate::sim::world::World;
use crate::tables::DiscWord;

/// No founding takes longer, or syncs more often.
const STEPS_MAX: u64 = 400;

/// A machine that has never run.
fn new_machine(seed: u64) -> World {
    crate::sim::marks::counting_world(seed, 1, fast())
}

/// Checks that the next start completes the founding: the node accepts writes.
fn is_founded_by_the_next_start(world: &mut World, context: &str) {
    world.start(0, None);
    let is_up = world.wait(10_000, |world| node(world, 0).is_some());
    assert!(is_up, "{context}: {:?}", world.machines()[0].start_error());
    let written = in_time(world, 0, |node| async move {
        node.create_table::<DiscWord>().await.map_err(|error| error.to_string())?;
        let words = node.table::<DiscWord>().map_err(|error| error.to_string())?;
        words.insert(&DiscWord::new("after", "it")).await.map_err(|error| error.to_string())
    });
    assert!(written.is_ok(), "{context}: {written:?}");
    assert_eq!(node(world, 0).map(|node| node.members().len()), Some(1), "{context}");
}

#[test]
fn a_founding_whose_process_is_killed_is_completed_by_the_next_start() {
    for killed_after_ms in 0..STEPS_MAX {
        let mut world = new_machine(killed_after_ms);
        world.start(0, None);
        let is_over = world.wait(killed_after_ms, |world| node(world, 0).is_some());
        world.machine(0).kill();
        is_founded_by_the_next_start(&mut world, &format!("killed after {killed_after_ms} ms"));
        if is_over {
            assert!(killed_after_ms > 2, "there is no time to kill it in");
            return;
        }
    }
    panic!("a founding does not end within {STEPS_MAX} ms");
}

#[test]
fn a_founding_whose_machine_loses_power_at_any_sync_is_completed_by_the_next_start() {
    for syncs in 0..STEPS_MAX {
        let mut world = new_machine(syncs);
        world.machine(0).disk.lose_power_after(syncs);
        world.start(0, None);
        let is_over =
            world.wait(10_000, |world| node(world, 0).is_some() || !world.machines()[0].has_process());
        assert!(is_over, "{syncs} syncs: {:?}", world.machines()[0].start_error());
        if node(&world, 0).is_some() {
            assert!(syncs > 5, "hardly anything is synced");
            return;
        }
        world.machine(0).power_up();
        is_founded_by_the_next_start(&mut world, &format!("no power after {syncs} syncs"));
    }
    panic!("a founding does not end within {STEPS_MAX} syncs");
}
