//! A new table is known to the other nodes when `create_table` returns.

use futures::FutureExt as _;
use tabularaft::Node;

use super::basics::form_with_learner;
use crate::sim::pace::Pace;
use crate::sim::world::World;
use crate::tables::RamWord;

const LEARNER: usize = 3;

/// Creates the table at the leader. Returns whether the learner could open the table at that moment.
fn create_and_open_at_learner(world: &mut World) -> bool {
    let learner = world.machines()[LEARNER].node().unwrap().clone();
    let created = world.machine(0).spawn(|node: Node| async move {
        node.create_table::<RamWord>().await.unwrap();
        learner.table::<RamWord>().is_ok()
    });
    let created = created.unwrap();

    assert!(world.wait(5_000, |_| created.is_finished()));
    created.now_or_never().unwrap().unwrap()
}

#[test]
fn a_distant_member_can_open_a_table_once_it_is_created() {
    let mut world = form_with_learner(1, LEARNER);
    world.network.wires().paces.set(0, LEARNER, Some(Pace { bytes_per_ms: 100_000, delay_ms: 100 }));

    assert!(create_and_open_at_learner(&mut world));
}

#[test]
fn a_silent_member_does_not_keep_a_table_from_being_created() {
    let mut world = form_with_learner(1, LEARNER);
    world.network.wires().block(0, LEARNER);

    assert!(!create_and_open_at_learner(&mut world));
}
