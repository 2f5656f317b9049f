//! The advice on a table that waits overwrites no healthy table, and saves a node's memory before that node stops.

use std::path::Path;
use std::time::Duration;

use tabularaft::admin::AdvisedAction;
use tabularaft::admin::protocol::ReadMode;
use tabularaft::{BackupOptions, CopyMode, Node, Record};

use super::dropped_calls::{in_time, node};
use super::last_copies::{
    assert_warns, cluster, copy, details_of, fill_log, name, next_step, outline, outrun_holder, records,
    short_log, status, stop, table, write,
};
use crate::sim::network::Host;
use crate::sim::on_call::operator::restore_settings;
use crate::sim::world::World;
use crate::tables::{DiscWord, RamWord};

/// Holds the table in memory, and misses the change of the schema.
const LAGGING: Host = 3;
/// Holds an outdated copy of the table on disk.
const HOLDER: Host = 4;

/// `free_name` takes the table's name away, and a new table gets that name. [`LAGGING`] never learns of either step.
fn cluster_with_successor<F>(free_name: impl FnOnce(Node) -> F + Send + 'static) -> World
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut world = cluster(5, short_log());
    for host in 0..HOLDER {
        copy(&mut world, host, CopyMode::Ram);
    }
    for host in [LAGGING, HOLDER] {
        in_time(&mut world, 0, move |node| async move {
            node.copy_table(&RamWord::TABLE.parse().unwrap(), &name(host), CopyMode::Disc).await
        })
        .unwrap();
    }

    stop(&mut world, HOLDER);
    write(&mut world, 0, "missed");
    assert!(world.wait(5_000, |world| records(world, LAGGING) == Some(2)));
    stop(&mut world, LAGGING);

    in_time(&mut world, 0, free_name);
    in_time(&mut world, 0, |node| async move { node.create_table::<DiscWord>().await }).unwrap();
    write(&mut world, 0, "new");
    outrun_holder(&mut world);

    // The leader then lacks the other table, so it has no snapshot for the members that hold that table on disk.
    for host in 0..LAGGING {
        stop(&mut world, host);
    }
    for host in 0..=HOLDER {
        world.start(host, None);
    }
    assert!(!world.wait(10_000, |world| records(world, LAGGING).is_some()), "the member has caught up");
    assert_eq!(records(&world, 0), Some(1));

    world
}

fn cluster_with_replaced_table() -> World {
    cluster_with_successor(|node| async move { node.drop_table(&table()).await.map(drop).unwrap() })
}

/// Neither the status at any node nor a refusal at the lagging member advises a restore over the new table.
#[track_caller]
fn assert_successor_is_spared(world: &mut World) {
    let refusal = in_time(world, LAGGING, |node| async move {
        node.copy_table(&table(), &name(LAGGING), CopyMode::Disc).await
    });
    let refusal = refusal.unwrap_err().to_string();
    assert!(refusal.contains("table disc_word waits"), "{refusal}");
    assert!(!refusal.contains("backup") && !refusal.contains("restore"), "{refusal}");

    for host in 0..=HOLDER {
        let status = status(world, host);
        assert!(!status.warnings.iter().any(|text| text.contains("table disc_word waits")), "{status:#?}");
        let step = in_time(world, host, details_of).next_step;
        let restores =
            step.iter().flat_map(|step| &step.last_resort).filter(|action| action.code == "restore");
        assert!(restores.flat_map(|action| action.tables.values()).all(|live| *live != table()), "{step:#?}");
    }
}

#[test]
fn no_node_advises_a_restore_over_the_successor_of_a_dropped_table() {
    let mut world = cluster_with_replaced_table();

    assert_successor_is_spared(&mut world);
    let command = while_clients_stop(&next_step(&mut world, 0))[0].command.join(" ");
    assert!(command.ends_with("--table ram_word --replace"), "{command}");
}

#[test]
fn no_node_advises_a_restore_over_the_successor_of_a_renamed_table() {
    let mut world = cluster_with_successor(|node| async move {
        node.rename_table(&table(), &"former".parse().unwrap()).await.map(drop).unwrap();
    });

    assert_successor_is_spared(&mut world);
    let command = while_clients_stop(&next_step(&mut world, 0))[0].command.join(" ");
    assert!(
        command.contains("--table disc_word") && command.ends_with("--into disc_word=former --replace"),
        "{command}"
    );
}

#[test]
fn without_a_leader_the_status_advises_a_replacement_only_after_a_recovery() {
    let mut world = cluster_with_replaced_table();

    for host in 0..LAGGING {
        world.machine(host).kill();
    }
    world.wait(5_000, |_| false);

    let step = next_step(&mut world, LAGGING);
    assert_eq!(step.code, "no-quorum");
    assert_eq!(outline(&step.actions), ["start n1", "start n2", "start n3"]);

    let last_resort = outline(while_clients_stop(&step));
    assert_eq!(
        last_resort[..6],
        ["back-up n4", "stop n4", "stop n5", "recover n5", "start n5", "restore n4"]
    );
}

#[test]
fn the_last_resort_of_voters_that_answer_but_elect_nobody_saves_the_ram_table() {
    let mut world = cluster(4, short_log());
    fill_log(&mut world, 0, 1);
    world.wait(2_000, |_| false);

    // Only the learner reaches all members.
    for (from, to) in [(0, 1), (1, 0), (0, 2), (2, 0), (1, 2), (2, 1)] {
        world.network.wires().block(from, to);
    }
    world.wait(30_000, |_| false);
    assert_warns(&mut world, "no quorum");

    let step = in_time(&mut world, 3, details_of).next_step.unwrap();
    assert!(step.members.is_empty(), "{step:#?}");
    let ram_table = RamWord::TABLE.parse::<tabularaft::TableName>().unwrap();
    assert!(step.tables_at_risk.contains(&ram_table), "{step:#?}");

    let first = |code: &str, needs_table: bool| {
        let is_meant =
            |it: &AdvisedAction| it.code == code && (!needs_table || it.tables.contains_key(&ram_table));
        step.last_resort.iter().position(is_meant).unwrap_or_else(|| panic!("no {code}: {step:#?}"))
    };
    assert!(
        first("back-up", true) < first("stop", false) && first("recover", false) < first("restore", true)
    );
}

/// Of two voters and a learner, only the first voter answers. That voter has restarted, so it lacks the ram table.
fn voter_restarted_without_quorum() -> World {
    let mut world = cluster(3, short_log());
    in_time(&mut world, 0, |node| async move { node.demote(&name(1)).await }).unwrap();
    outrun_holder(&mut world);
    for host in [1, 2] {
        world.machine(host).stop();
    }
    world.wait(5_000, |_| false);
    assert_eq!(
        outline(&next_step(&mut world, 0).actions),
        ["back-up n1", "start n2", "start n3", "restore-if-empty n1"]
    );

    world.machine(0).kill();
    world.start(0, None);
    world.wait(5_000, |_| false);
    world
}

#[test]
fn a_voter_that_lacks_a_table_advises_a_backup_before_the_restart_of_a_silent_member() {
    let mut world = voter_restarted_without_quorum();

    let step = next_step(&mut world, 0);
    assert_eq!(
        outline(&step.actions),
        ["back-up-if-running n2", "back-up-if-running n3", "start n2", "start n3"]
    );
    assert_eq!(step.tables_at_risk, [RamWord::TABLE.parse::<tabularaft::TableName>().unwrap()]);
}

#[test]
fn a_backup_that_is_refused_for_a_waiting_table_says_how_to_save_the_other_tables() {
    let mut world = voter_restarted_without_quorum();

    let [of_all, of_named] = [vec![], vec![table()]].map(|tables| {
        let options = BackupOptions { tables, read: ReadMode::Local };
        in_time(&mut world, 0, |node| async move { node.backup_to(Vec::new(), &options).await })
    });

    let refusal = of_all.unwrap_err().to_string();
    assert!(refusal.contains("ram_word") && refusal.contains("`--table`"), "{refusal}");
    assert_eq!(of_named.unwrap().1.records, 1);
}

#[test]
fn the_advice_names_a_silent_member_that_has_the_newest_records_in_memory() {
    let mut world = cluster(5, short_log());
    for host in 0..HOLDER {
        copy(&mut world, host, CopyMode::Ram);
    }
    stop(&mut world, HOLDER);
    write(&mut world, 0, "missed");
    outrun_holder(&mut world);

    world.machine(LAGGING).stop();
    for host in 0..LAGGING {
        stop(&mut world, host);
    }
    for host in 0..LAGGING {
        world.start(host, None);
    }

    assert!(!world.wait(10_000, |world| records(world, 0).is_some()), "the table has not waited");
    assert_warns(&mut world, "waits for its copy on the disk of n5@localhost");
    assert_eq!(outline(&next_step(&mut world, 0).actions), ["back-up-if-running n4", "start n5"]);

    world.start(HOLDER, None);
    assert!(!world.wait(10_000, |world| records(world, 0).is_some()), "the outdated copy was loaded");
    assert_warns(&mut world, "waits for n5@localhost, whose copy");
    let step = next_step(&mut world, 0);
    assert_eq!(outline(&step.actions), ["back-up-if-running n4", "back-up n5"]);
    assert!(while_clients_stop(&step)[0].text.contains("higher log index"), "{step:#?}");
}

#[test]
fn a_drain_suggests_only_a_demotion_that_the_leader_accepts() {
    for lacks_table in [false, true] {
        let mut world = cluster(4, short_log());
        if lacks_table {
            in_time(&mut world, 0, |node| async move { node.delete_copy(&table(), &name(3)).await }).unwrap();
        }
        for host in [1, 2] {
            in_time(&mut world, 0, move |node| async move { node.demote(&name(host)).await }).unwrap();
        }

        let drained =
            in_time(&mut world, 0, |node| async move { node.await_safe_to_stop(Duration::ZERO).await });
        let refusal = drained.unwrap_err().to_string();
        let demoted = in_time(&mut world, 0, |node| async move { node.demote(&name(0)).await });
        assert_eq!([refusal.contains("cluster demote"), demoted.is_ok()], [!lacks_table; 2], "{refusal}");
    }
}

/// The third voter misses writes to both tables, and alone keeps running. Only that voter has a table on disk.
fn cluster_whose_holder_has_a_ram_table(returns_late: bool) -> World {
    let mut world = cluster(3, short_log());
    fill_log(&mut world, 0, 1);
    for host in [0, 1] {
        copy(&mut world, host, CopyMode::Ram);
    }
    assert!(world.wait(5_000, |world| ram_records(world, 2) == Some(1)));

    world.machine(2).stop();
    // The socket of a paused process would still take the next entries.
    world.network.wires().break_between(0, 2);
    write(&mut world, 0, "missed");
    fill_log(&mut world, 0, 20);
    world.wait(5_000, |_| false);

    for host in [0, 1] {
        world.machine(host).kill();
    }
    for host in [0, 1] {
        world.start(host, None);
    }
    if returns_late {
        assert!(world.wait(60_000, |world| ram_records(world, 0) == Some(0)), "the ram table still waits");
    }
    world.machine(2).resume();
    assert!(!world.wait(10_000, |world| records(world, 0).is_some()), "the outdated copy was loaded");
    world
}

fn ram_records(world: &World, host: Host) -> Option<u64> {
    node(world, host)?.table::<RamWord>().ok()?.count().ok()
}

/// The actions of the last resort between the stop of the clients, which comes first, and their start.
pub(super) fn while_clients_stop(step: &tabularaft::admin::NextStep) -> &[AdvisedAction] {
    assert_eq!(step.last_resort[0].code, "stop-clients");
    &step.last_resort[1..step.last_resort.iter().position(|action| action.code == "start-clients").unwrap()]
}

pub(super) fn back_up(world: &mut World, host: Host, file: &Path, action: &AdvisedAction) {
    let file = file.to_owned();
    let options = BackupOptions { tables: action.tables.keys().cloned().collect(), read: ReadMode::Local };
    in_time(world, host, |node| async move { node.backup(file, &options).await }).unwrap();
}

pub(super) fn restore(world: &mut World, file: &Path, action: &AdvisedAction) {
    let file = file.to_owned();
    let settings = restore_settings(action);
    in_time(world, 0, |node| async move { node.restore_with(file, &settings).await }).unwrap();
}

#[test]
fn the_first_advised_backup_has_the_ram_tables_that_the_first_restore_empties() {
    for returns_late in [false, true] {
        assert_advice_rescues_ram_table(cluster_whose_holder_has_a_ram_table(returns_late));
    }
}

fn assert_advice_rescues_ram_table(mut world: World) {
    let step = next_step(&mut world, 0);
    assert_eq!(outline(&step.actions), ["back-up n3"]);

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup");
    back_up(&mut world, 2, &file, &step.actions[0]);

    for action in while_clients_stop(&step) {
        restore(&mut world, &file, action);
        assert!(
            world.wait(30_000, |world| (0..3).all(|host| ram_records(world, host) == ram_records(world, 0)))
        );
    }
    assert!(world.wait(5_000, |world| (0..3).all(|host| ram_records(world, host) == Some(1))));
}
