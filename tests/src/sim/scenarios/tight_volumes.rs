//! A change of the copy mode beside a volume without room, or a disk that hangs.

use futures::FutureExt as _;
use tabularaft::internal::wire::{AdminReply, AdminRequest, CopyOrder};
use tabularaft::{CopyMode, Record, TableName};

use super::dropped_calls::{in_time, node};
use super::last_copies::{cluster, name, short_log, status};
use crate::sim::world::World;
use crate::tables::RamWord;

const ROOMY_BYTES: u64 = 1 << 30;

fn table() -> TableName {
    RamWord::TABLE.parse().unwrap()
}

/// The ram table has about 4 MB, in records of these sizes.
fn filled(machines: usize, sizes: &'static [usize]) -> World {
    let mut world = cluster(machines, short_log());
    world.machines().iter().for_each(|machine| machine.disk.make_sparse());
    in_time(&mut world, 0, move |node| async move {
        let count = 4_000_000 * sizes.len() / sizes.iter().sum::<usize>();
        let words = (0..count)
            .zip(sizes.iter().cycle())
            .map(|(key, size)| RamWord::new(format!("{key:05}"), "x".repeat(*size)));
        let table = node.table::<RamWord>().unwrap();
        for batch in Vec::from_iter(words).chunks(100) {
            futures::future::try_join_all(batch.iter().map(|word| table.insert(word))).await.unwrap();
        }
    });
    world.wait(2_000, |_| false);
    world
}

fn set_disc(world: &mut World, meanwhile: impl FnOnce(&mut World)) -> Result<(), String> {
    let command = world
        .machine(0)
        .spawn(|node| async move { node.set_copy_mode(&table(), CopyMode::Disc).await })
        .unwrap();
    let is_set = |world: &World| {
        node(world, 0).unwrap().store_view().unwrap().schema().mode_on(&table(), &name(0))
            == Some(CopyMode::Disc)
    };
    assert!(world.wait(5_000, is_set));

    meanwhile(world);
    assert!(world.wait(25_000, |_| command.is_finished()), "the command has not ended");
    command.now_or_never().unwrap().unwrap().map_err(|error| error.to_string())
}

/// What the plan of a disc copy says about the need and the free space.
fn disk_plan(world: &mut World) -> [u64; 2] {
    let request = AdminRequest::PlanCopy(CopyOrder::Copy {
        table: table(),
        to: name(0),
        from: None,
        mode: CopyMode::Disc,
    });
    let Ok(AdminReply::Json(json)) = in_time(world, 0, |node| async move { node.administer(&request).await })
    else {
        panic!("no plan")
    };
    let plan: serde_json::Value = serde_json::from_str(&json).unwrap();
    ["disk_needed_bytes", "disk_free_bytes"].map(|field| plan[field].as_u64().unwrap())
}

#[test]
fn the_plan_is_close_to_the_real_need_for_records_of_any_size() {
    for sizes in [&[400][..], &[1_400], &[2_100], &[4_000], &[4_200], &[70_000], &[1_000, 9_000, 3_000, 100]]
    {
        let mut world = filled(1, sizes);
        world.machine(0).disk.leave_free(Some(ROOMY_BYTES));
        let [needed_bytes, _] = disk_plan(&mut world);

        set_disc(&mut world, |_| {}).unwrap();
        let taken_bytes = ROOMY_BYTES - disk_plan(&mut world)[1];
        assert!(
            needed_bytes.abs_diff(taken_bytes) < taken_bytes / 10,
            "{sizes:?}: {needed_bytes} for {taken_bytes}"
        );
    }
}

#[test]
fn a_table_whose_first_save_is_given_up_counts_as_on_no_disk_until_there_is_room() {
    let mut world = filled(3, &[2_100]);
    let failure = set_disc(&mut world, |world| {
        world.machines().iter().for_each(|it| it.disk.leave_free(Some(30 << 20)))
    })
    .unwrap_err();
    assert!(failure.contains("ram_word was changed, but a copy does not fit on n1@localhost"), "{failure}");

    // A compaction opens the store again, which must not forget that the table is unsaved.
    in_time(&mut world, 2, |node| async move { node.compact().await }).unwrap();
    world.wait(5_000, |_| false);
    let seen = status(&mut world, 0);
    assert!(
        seen.ready
            && seen.warnings.iter().any(|text| text.contains("ram_word is on the disks of 0 of 3 voters")),
        "{seen:#?}"
    );
    let copies = seen.nodes.iter().flat_map(|node| &node.tables).filter(|copy| copy.table == table());
    assert_eq!(
        Vec::from_iter(copies.map(|copy| (copy.mode, copy.records))),
        [(CopyMode::Ram, Some(1_904)); 3]
    );

    let refusal = in_time(&mut world, 0, |node| async move { node.prepare_shutdown().await }).unwrap_err();
    assert!(refusal.to_string().contains("ram_word is on no disk"), "{refusal}");

    world.machines().iter().for_each(|machine| machine.disk.leave_free(None));
    world.wait(3_000, |_| false);
    assert_eq!(status(&mut world, 0).warnings, [""; 0]);

    (0..3).for_each(|host| world.machine(host).kill());
    world.start(0, None);
    assert!(
        world.wait(5_000, |world| node(world, 0).and_then(|node| node.table::<RamWord>().ok()?.count().ok())
            == Some(1_904))
    );
}

#[test]
fn local_content_that_does_not_fit_outlasts_a_restart_of_the_store() {
    #[derive(Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "local_page", copy = "ram", local_content)]
    struct LocalPage {
        #[key]
        id: u64,
        text: String,
    }
    const PAGES: u64 = 2_000;

    fn held(world: &World) -> Option<(u64, CopyMode)> {
        let view = node(world, 2)?.store_view()?;
        view.table_named(&LocalPage::TABLE.parse().ok()?).map(|copy| (copy.len(), copy.mode()))
    }

    let mut world = cluster(3, short_log());
    world.machine(2).disk.make_sparse();
    in_time(&mut world, 2, |node| async move {
        node.create_table::<LocalPage>().await.unwrap();
        let table = node.table::<LocalPage>().unwrap();
        for id in 0..PAGES {
            table.insert(&LocalPage { id, text: "x".repeat(2_100) }).await.unwrap();
        }
    });

    // The command cannot check the volume of a paused node.
    world.machine(2).stop();
    world.machine(2).disk.leave_free(Some(30 << 20));
    let table: TableName = LocalPage::TABLE.parse().unwrap();
    in_time(&mut world, 0, |node| async move { node.set_copy_mode(&table, CopyMode::Disc).await }).unwrap();
    world.machine(2).resume();
    world.wait(5_000, |_| false);
    assert_eq!(held(&world), Some((PAGES, CopyMode::Ram)));

    in_time(&mut world, 2, |node| async move { node.compact().await }).unwrap();
    world.wait(5_000, |_| false);
    assert_eq!(held(&world), Some((PAGES, CopyMode::Ram)));

    world.machine(2).disk.leave_free(None);
    assert!(world.wait(5_000, |world| held(world) == Some((PAGES, CopyMode::Disc))), "{:?}", held(&world));
}

#[test]
fn a_holder_whose_disk_fails_counts_as_down_unless_a_majority_needs_it() {
    let mut world = filled(3, &[70_000]);
    set_disc(&mut world, |world| world.machine(2).disk.set_full(true)).unwrap();

    // The leader confirms a change of the schema in a round after the apply. Without a majority for that round, the outcome is unknown.
    let with_kill_after = |ms| {
        set_disc(&mut filled(3, &[70_000]), |world| {
            world.machine(1).disk.set_full(true);
            world.wait(ms, |_| false);
            world.machine(2).kill();
        })
    };
    let is_known =
        |outcome: &Result<(), String>| !outcome.as_ref().is_err_and(|why| why.contains("is unknown"));
    let failure = (0..10).map(with_kill_after).find(is_known).unwrap();
    assert!(failure.as_ref().unwrap_err().contains("was changed, but no majority"), "{failure:?}");
}
