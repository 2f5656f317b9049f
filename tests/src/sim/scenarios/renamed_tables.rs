//! A command of several steps changes only the table that had the name when the command began.

use futures::FutureExt as _;
use tabularaft::schema::{IndexDef, IndexOn};
use tabularaft::{CopyMode, Node, Record, TableName};

use super::dropped_calls::{in_time, node};
use super::last_copies::{cluster, name, short_log, table};
use crate::sim::world::World;
use crate::tables::DiscWord;

fn former() -> TableName {
    "former".parse().unwrap()
}

/// Runs the command at a distant node, while a new table takes the name after `delay_ms`. Returns whether the command has succeeded.
fn race<F>(world: &mut World, delay_ms: u64, command: impl FnOnce(Node) -> F) -> bool
where
    F: Future<Output = bool> + Send + 'static,
{
    world.wait(500, |_| false);
    world.lag(1, 40);
    let command = world.machine(1).spawn(command).unwrap();
    world.wait(delay_ms, |_| false);
    in_time(world, 0, |node| async move {
        node.rename_table(&table(), &former()).await.unwrap();
        node.create(DiscWord::table_def()).await.unwrap();
    });

    assert!(world.wait(30_000, |_| command.is_finished()));
    command.now_or_never().unwrap().unwrap()
}

#[test]
fn a_move_deletes_only_the_copy_that_it_has_replaced() {
    let outcomes = [0, 300, 700, 1_000].map(|delay_ms| {
        let mut world = cluster(4, short_log());
        let is_moved = race(&mut world, delay_ms, |node| async move {
            node.move_copy(&table(), &name(3), &name(2)).await.is_ok()
        });

        let view = node(&world, 0).unwrap().store_view().unwrap();
        assert_eq!(view.schema().mode_on(&table(), &name(3)), Some(CopyMode::Disc), "{delay_ms}");
        assert_eq!(view.schema().mode_on(&former(), &name(3)).is_none(), is_moved, "{delay_ms}");
        is_moved
    });
    assert!(outcomes.contains(&true) && outcomes.contains(&false), "{outcomes:?}");
}

#[test]
fn an_index_is_added_and_activated_at_one_table() {
    let outcomes = [0, 60, 120].map(|delay_ms| {
        let mut world = cluster(3, short_log());
        let index = IndexDef::new("late", IndexOn::Field("word".into()));
        let is_added =
            race(&mut world, delay_ms, |node| async move { node.add_index(&table(), index).await.is_ok() });

        let view = node(&world, 0).unwrap().store_view().unwrap();
        assert!(view.schema().table(&table()).unwrap().def.index("late").is_none(), "{delay_ms}");
        assert!(view.schema().table(&former()).unwrap().building.is_empty(), "{delay_ms}");
        is_added
    });
    assert_eq!(outcomes, [false, true, true]);
}
