//! What becomes of a learner's files and ram tables when its voter loses entries that the learner has applied.

use std::path::Path;

use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{CopyMode, Durability, Node, NodeConfig, OnExisting, Record, RestoreOptions};

use super::basics::{fast, form_with};
use super::dropped_calls::{in_time, node};
use super::last_copies::{copy, details_of, fill_log, is_ready, name, records, short_log, table, write};
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::sim::world::World;
use crate::tables::{DiscOnlyWord, DiscWord, RamWord};

const VOTER: Host = 0;
const LEARNER: Host = 1;

type Writes = fn(&mut World);

/// How many folders `old-files-TIME` and `discarded-TIME` the learner has.
#[derive(Debug, PartialEq, Eq)]
struct Folders {
    kept: usize,
    discarded: usize,
}

const KEPT: Folders = Folders { kept: 1, discarded: 0 };
const DISCARDED: Folders = Folders { kept: 0, discarded: 1 };

fn folders(world: &mut World) -> Folders {
    let paths = world.machine(LEARNER).disk.paths_in(Path::new("/data"));
    let count = |prefix| paths.iter().filter(|path| path.to_string_lossy().contains(prefix)).count();
    Folders { kept: count("old-files-"), discarded: count("discarded-") }
}

fn voter_and_learner(seed: u64, config: NodeConfig) -> World {
    let mut world = form_with(seed, 1, 2, config);
    world.machine(LEARNER).disk.make_sparse();
    world.learners.insert(LEARNER);
    world.start(LEARNER, Some(VOTER));
    assert!(world.wait(20_000, |world| is_ready(world, LEARNER)));

    in_time(&mut world, VOTER, |node| async move {
        node.create_table::<DiscWord>().await.unwrap();
        node.create_table::<RamWord>().await.unwrap();
    });
    write(&mut world, VOTER, "first");
    world
}

fn write_ram(world: &mut World) {
    in_time(world, VOTER, |node| async move {
        node.table::<RamWord>().unwrap().insert(&RamWord::new("ram", 1)).await
    })
    .unwrap();
}

fn write_unsynced(world: &mut World, key: String) {
    in_time(world, VOTER, |node| async move {
        let words = node.table::<DiscWord>().unwrap().with_durability(Durability::Written);
        words.insert(&DiscWord::new(key, 1)).await
    })
    .unwrap();
}

fn await_learner(world: &mut World) {
    let applied = |world: &World, host| node(world, host).map(Node::applied);
    assert!(world.wait(5_000, |world| applied(world, LEARNER) == applied(world, VOTER)));
}

/// The voter stops, and its disk lacks these writes, which the learner has applied.
fn lose(world: &mut World, writes: impl FnOnce(&mut World)) {
    world.wait(2_000, |_| false);
    let before = world.machine(VOTER).disk.copy();
    writes(world);
    await_learner(world);

    world.machine(VOTER).lose_power();
    world.machine(VOTER).disk.put_back(&before);
    world.machine(VOTER).power_up();
}

fn learners_id(world: &World) -> Option<u64> {
    Some(node(world, LEARNER)?.incarnation()?.node)
}

#[track_caller]
fn await_rejoin(world: &mut World, former_id: Option<u64>) {
    let has_rejoined = world.wait(90_000, |world| learners_id(world) > former_id && is_ready(world, LEARNER));
    assert!(has_rejoined, "{:#?}", in_time(world, VOTER, details_of));
    world.wait(500, |_| false);
}

fn lose_and_rejoin(world: &mut World, writes: impl FnOnce(&mut World)) -> Folders {
    let former_id = learners_id(world);
    lose(world, writes);
    world.start(VOTER, None);
    await_rejoin(world, former_id);
    folders(world)
}

/// As [`lose_and_rejoin`], for synced writes. A sole voter would stop for its old files, so this voter stands in for several
/// voters that were restored together, which compare no history with a learner.
fn lose_synced_and_rejoin(world: &mut World, writes: impl FnOnce(&mut World)) -> Folders {
    simulation::mutate(Mutation::HistoriesUncompared);
    lose_and_rejoin(world, writes)
}

#[test]
fn files_that_differ_only_in_ram_writes_are_discarded_and_the_status_names_the_ram_table() {
    let mut world = voter_and_learner(1, fast());
    assert_eq!(lose_and_rejoin(&mut world, write_ram), DISCARDED);

    let details = in_time(&mut world, VOTER, details_of);
    let learner = details.node(&name(LEARNER)).unwrap();
    assert_eq!(learner.emptied_by_rejoin, [RamWord::TABLE.parse::<tabularaft::TableName>().unwrap()]);
    assert_eq!(records(&world, LEARNER), Some(1));
}

#[test]
fn files_with_a_lost_write_to_a_disk_or_to_the_schema_are_kept() {
    let cases: [(&str, Writes); 3] = [
        ("written", |world| write_unsynced(world, "lost".to_owned())),
        ("synced, on a voter that was rolled back", |world| write(world, VOTER, "lost")),
        ("schema", |world| {
            in_time(world, VOTER, |node| async move { node.create_table::<DiscOnlyWord>().await }).unwrap();
        }),
    ];
    for (case, lost) in cases {
        let mut world = voter_and_learner(1, fast());
        let folders = lose_synced_and_rejoin(&mut world, |world| {
            lost(world);
            write_ram(world);
        });
        assert_eq!(folders, KEPT, "{case}");
    }
}

#[test]
fn files_are_kept_if_the_lost_entries_are_purged() {
    let mut world = voter_and_learner(1, short_log());
    let folders = lose_synced_and_rejoin(&mut world, |world| {
        write_unsynced(world, "lost".to_owned());
        let index = node(world, VOTER).unwrap().applied();
        fill_log(world, VOTER, 20);
        assert!(world.wait(5_000, |world| node(world, LEARNER).unwrap().purged() > Some(index.0)));
    });
    assert_eq!(folders, KEPT);
}

/// The learner then rejoins for its crash, and no leader contradicts its entries.
#[test]
fn a_crash_of_the_learner_does_not_hide_what_its_files_hold() {
    for has_disk_write in [true, false] {
        let mut world = voter_and_learner(1, fast());
        let former_id = learners_id(&world);
        lose(&mut world, |world| {
            if has_disk_write {
                write_unsynced(world, "lost".to_owned());
            }
            (0..3).for_each(|_| write_ram(world));
        });

        let files = world.machine(LEARNER).disk.copy();
        world.machine(LEARNER).lose_power();
        world.machine(LEARNER).disk.put_back(&files);
        world.machine(LEARNER).power_up();
        [VOTER, LEARNER].into_iter().for_each(|host| world.start(host, None));

        await_rejoin(&mut world, former_id);
        assert_eq!(folders(&mut world), if has_disk_write { KEPT } else { DISCARDED });
    }
}

#[test]
fn an_ordinary_crash_of_the_learner_leaves_no_folder() {
    let mut world = voter_and_learner(1, fast());
    let former_id = learners_id(&world);
    world.machine(LEARNER).lose_power();
    world.machine(LEARNER).power_up();
    world.start(LEARNER, None);

    await_rejoin(&mut world, former_id);
    assert_eq!(folders(&mut world), Folders { kept: 0, discarded: 0 });
}

#[test]
fn outdated_files_of_a_learner_that_only_lag_are_discarded() {
    let mut world = voter_and_learner(1, fast());
    await_learner(&mut world);
    let (former_id, snapshot) = (learners_id(&world), world.machine(LEARNER).disk.copy());
    write(&mut world, VOTER, "second");
    await_learner(&mut world);
    world.wait(500, |_| false);

    world.machine(LEARNER).kill();
    world.machine(LEARNER).disk.put_back(&snapshot);
    world.start(LEARNER, None);

    await_rejoin(&mut world, former_id);
    assert_eq!(folders(&mut world), DISCARDED);
}

#[test]
fn files_with_the_only_disk_copy_of_a_table_are_kept() {
    let mut world = voter_and_learner(1, fast());
    copy(&mut world, VOTER, CopyMode::Ram);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup");
    let (saved, options) =
        (file.clone(), tabularaft::BackupOptions { tables: vec![table()], ..Default::default() });
    in_time(&mut world, VOTER, |node| async move { node.backup(saved, &options).await }).unwrap();
    write(&mut world, VOTER, "after the backup");

    let former_id = learners_id(&world);
    lose(&mut world, write_ram);
    world.start(VOTER, None);
    world.wait(10_000, |_| false);
    let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    in_time(&mut world, VOTER, |node| async move { node.restore(file, &options).await }).unwrap();

    await_rejoin(&mut world, former_id);
    assert_eq!(folders(&mut world), KEPT);
}

/// The oracle knows only which writes were acknowledged, and what the voter has afterwards.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn files_are_kept_exactly_if_the_cluster_has_lost_an_acknowledged_disk_write() {
    let mut outcomes = std::collections::BTreeSet::new();
    for seed in 0..12 {
        let (mut world, mut random) = (voter_and_learner(seed, fast()), Random::new(seed, "writes"));
        let mut acknowledged = 1;
        for key in 0..random.between(1, 12) {
            if random.once_in(5) {
                write_unsynced(&mut world, key.to_string());
                acknowledged += 1;
            }
            write_ram(&mut world);
            world.wait(random.below(80), |_| false);
        }
        await_learner(&mut world);

        let former_id = learners_id(&world);
        world.machine(VOTER).lose_power();
        world.machine(VOTER).power_up();
        world.start(VOTER, None);
        assert!(world.wait(30_000, |world| is_ready(world, VOTER)));
        write(&mut world, VOTER, "later");
        assert!(world.wait(30_000, |world| {
            is_ready(world, LEARNER)
                && node(world, LEARNER).map(Node::applied) == node(world, VOTER).map(Node::applied)
        }));

        let has_lost = records(&world, VOTER) < Some(acknowledged + 1);
        assert_eq!(folders(&mut world).kept, usize::from(has_lost), "seed {seed}");
        outcomes.insert((learners_id(&world) > former_id, has_lost));
    }
    assert!(outcomes.contains(&(true, true)) && outcomes.contains(&(true, false)), "{outcomes:?}");
}

/// The learner has one folder of former files. Then it has to copy a table of 40 MiB, for which its volume has no room.
fn cramped_learner(first_loss: Writes, free_bytes: u64) -> World {
    let mut world =
        voter_and_learner(1, NodeConfig { log_keep_bytes: 1 << 20, checkpoint_bytes: 1 << 20, ..fast() });
    for key in 0..80 {
        let word = DiscWord::new(key, "x".repeat(1 << 19));
        in_time(
            &mut world,
            VOTER,
            |node| async move { node.table::<DiscWord>().unwrap().insert(&word).await },
        )
        .unwrap();
    }
    lose_and_rejoin(&mut world, first_loss);

    world.machine(LEARNER).disk.leave_free(Some(free_bytes));
    lose(&mut world, write_ram);
    world
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn discarded_files_give_way_to_the_copy_of_a_rejoin() {
    let mut world = cramped_learner(write_ram, 50 << 20);
    assert_eq!(folders(&mut world), DISCARDED, "the volume is short of room only for the copy");

    let former_id = learners_id(&world);
    world.start(VOTER, None);
    assert!(world.wait(60_000, |world| {
        learners_id(world) > former_id && is_ready(world, LEARNER) && records(world, LEARNER) == Some(81)
    }));
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_status_names_the_old_files_that_stand_in_the_way_of_a_copy() {
    let mut world = cramped_learner(|world| write_unsynced(world, "lost".to_owned()), 30 << 20);
    world.start(VOTER, None);
    world.wait(10_000, |_| false);

    let warnings = in_time(&mut world, VOTER, details_of).coded_warnings;
    assert!(warnings.iter().any(|warning| warning.text.contains("/data/old-files-")), "{warnings:#?}");
    assert_eq!(folders(&mut world), KEPT);
}
