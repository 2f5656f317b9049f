//! What rules a move out, and the ways out of a full source and of a lost target.

use std::time::Duration;

use tabularaft::schema::{IndexDef, TableOption};
use tabularaft::{CopyMode, WriteError};
use tabularaft_shards::Shards;
use tabularaft_shards::{ReconcileOptions, RefillOptions, ShardsBackup};
use tabularaft_tests::{PATIENCE, TestCluster, retry};

use super::moving::{TwoShards, diskless, part, part_name};
use crate::records::support::record;
use crate::remote::errors::says;

const MIB: u64 = 1 << 20;

record!(Note(table = "note", kind = "ordered-set", copy = "disc") { #[key] id: u64, rank: u8, text: String });

async fn add_notes(two: &TwoShards, count: u64, bytes: usize) {
    two.shards.create_table::<Note>(&["id"]).await.unwrap();
    let notes = two.shards.table::<Note>().await.unwrap();
    notes.bulk_insert((0..count).map(|id| Note { id, rank: 0, text: "x".repeat(bytes) })).await.unwrap();
}

/// Shards of one node with a disk each.
async fn on_disks() -> (TwoShards, [TestCluster; 2]) {
    let clusters = [TestCluster::start(1).await, TestCluster::start(1).await];
    let two = TwoShards::of(clusters[0][0].node().clone(), clusters[1][0].node().clone()).await;
    (two, clusters)
}

#[tokio::test]
async fn each_difference_of_a_definition_is_reported_and_stops_a_move_until_the_empty_part_is_dropped() {
    record!(Wider(table = "note", kind = "ordered-set", copy = "disc", version = 2) { #[key] id: u64, rank: u16, text: String });
    let two = TwoShards::start().await;
    add_notes(&two, 20, 1).await;
    let name = part_name::<Note>();

    for topic in ["copy modes", "options", "indexes", "fields"] {
        match topic {
            "copy modes" => two.b.set_copy_mode(&name, CopyMode::Ram).await.unwrap(),
            "options" => drop(two.b.set_table_option(&name, TableOption::RecordsMax(Some(9))).await.unwrap()),
            "indexes" => two.b.add_index(&name, IndexDef::on_field("rank")).await.unwrap(),
            _ => two.b.client().create_table_named::<Wider>(&name).await.unwrap(),
        }
        let expected = format!("table note has different {topic} in the shards a and b");
        let faults = two.shards.verify().await.unwrap();
        assert!(faults.iter().any(|fault| fault.contains(&expected)), "{faults:?}");
        says(two.ask_for_all_slots("b").await, &expected);

        two.b.drop_table(&name).await.unwrap();
        two.b.client().create_table_named::<Note>(&name).await.unwrap();
    }

    // The mover does not rely on the plan's check.
    two.ask_for_all_slots("b").await.unwrap();
    two.b.set_copy_mode(&name, CopyMode::Ram).await.unwrap();
    says(two.shards.interfere().await, "copy is disc in a and ram in b");

    two.b.drop_table(&name).await.unwrap();
    two.finish_moves().await;
    assert_eq!(part::<Note>(&two.b).count(), Ok(20));
}

#[tokio::test]
async fn a_new_part_stores_its_indexes_as_its_source_does_and_a_difference_stops_a_move() {
    let two = TwoShards::start().await;
    add_notes(&two, 20, 1).await;
    let name = part_name::<Note>();
    two.a.set_table_option(&name, TableOption::StoredIndexes(true)).await.unwrap();
    says(two.ask_for_all_slots("b").await, "option stored_indexes is true in a and false in b");

    two.b.drop_table(&name).await.unwrap();
    two.ask_for_all_slots("b").await.unwrap();
    two.finish_moves().await;
    assert_eq!(two.shards.verify().await.unwrap(), [""; 0]);
    assert_eq!(part::<Note>(&two.b).count(), Ok(20));
}

#[tokio::test]
async fn no_slot_leaves_a_table_that_the_home_does_not_know_or_goes_to_a_holder_that_has_lost_its_part() {
    let two = TwoShards::start().await;
    add_notes(&two, 20, 1).await;
    let forgotten = "forgotten.part".parse().unwrap();
    two.a.client().create_table_named::<Note>(&forgotten).await.unwrap();
    let note = Note { id: 1, rank: 0, text: String::new() };
    two.a.table_named::<Note>(&forgotten).unwrap().insert(&note).await.unwrap();
    says(two.shards.rebalance().await, "knows no sharded table forgotten");

    two.a.drop_table(&forgotten).await.unwrap();
    two.shards.rebalance().await.unwrap();
    two.finish_moves().await;
    two.b.drop_table(&part_name::<Note>()).await.unwrap();
    says(two.ask_for_all_slots("b").await, "shard b lacks table note");
}

#[tokio::test]
async fn a_target_that_holds_one_of_the_slots_keeps_its_records() {
    let two = TwoShards::start().await;
    add_notes(&two, 1, 1).await;
    let own = Note { id: 0, rank: 9, text: String::new() };
    part::<Note>(&two.b).insert(&own).await.unwrap();
    two.ask_for_all_slots("b").await.unwrap();

    two.let_b_claim(7).await;
    says(two.shards.interfere().await, "both hold slot 7");
    assert_eq!(part::<Note>(&two.b).get(0), Ok(Some(own)));
}

#[tokio::test]
async fn a_disc_table_does_not_move_to_a_shard_without_disks() {
    let source = TestCluster::start(1).await;
    let two = TwoShards::of(source[0].node().clone(), diskless().await).await;
    add_notes(&two, 1, 1).await;
    let expected = "on disk in shard a, but not in shard b";
    assert!(two.shards.verify().await.unwrap().iter().any(|fault| fault.contains(expected)));
    says(two.shards.rebalance().await, expected);

    two.b.drop_table(&part_name::<Note>()).await.unwrap();
    says(two.shards.rebalance().await, expected);
}

#[tokio::test]
async fn the_plan_and_the_mover_measure_the_slots_against_the_free_space_of_the_target() {
    let (two, clusters) = on_disks().await;
    add_notes(&two, 1, 900_000).await;
    let large = two.shards.table::<Note>().await.unwrap().partition_of(0).slot();
    clusters[1][0].disk().report_free_bytes(33 * MIB);

    says(two.shards.plan(Some("a")).await, "shard b has no room");
    says(two.shards.move_slots(&[large], "b").await, "shard b has no room");
    let others: Vec<_> = (0..1_024).filter(|slot| *slot != large).collect();
    two.shards.move_slots(&others, "b").await.unwrap();
    two.shards.cancel().await.unwrap();

    clusters[1][0].disk().report_free_bytes(1_000 * MIB);
    two.shards.move_slots(&[large], "b").await.unwrap();
    clusters[1][0].disk().report_free_bytes(33 * MIB);
    says(two.shards.interfere().await, "shard b has no room");
}

#[tokio::test]
async fn a_refill_and_an_assignment_need_room_as_a_move_does() {
    let (two, mut clusters) = on_disks().await;
    add_notes(&two, 1, 900_000).await;
    let folder = tempfile::tempdir().unwrap();
    two.shards.backup(&folder.path().join("all"), |_, _| ()).await.unwrap();
    let backup = ShardsBackup::in_folder(&folder.path().join("all")).await.unwrap();
    clusters[0].stop(0).await;
    let mut options = ReconcileOptions::default();
    options.give_up.insert("a".to_owned());
    two.shards.reconcile(&options).await.unwrap();

    clusters[1][0].disk().report_free_bytes(33 * MIB);
    says(two.shards.refill(&backup, &RefillOptions::new("b"), |_| ()).await, "shard b has no room");
    clusters[1][0].disk().report_free_bytes(30 * MIB);
    says(two.shards.assign(&[0], "b").await, "shard b has no room");

    clusters[1][0].disk().report_free_bytes(1_000 * MIB);
    assert_eq!(two.shards.refill(&backup, &RefillOptions::new("b"), |_| ()).await.unwrap().records, 1);
}

#[tokio::test]
async fn a_full_shard_undoes_a_move_and_gives_its_slots_away() {
    let (two, clusters) = on_disks().await;
    add_notes(&two, 500, 1_000).await;
    let notes = part::<Note>(&two.a);
    // Too little for a batch of 500 deletions.
    clusters[0][0].disk().report_free_bytes(MIB);
    retry("the source is full", PATIENCE, || async {
        match notes.insert(&Note { id: 0, rank: 1, text: String::new() }).await {
            Err(WriteError::Rejected(why)) if why.is_disk_full() => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;

    let copy = part::<Note>(&two.b);
    two.ask_for_all_slots("b").await.unwrap();
    drop(two.attempt_until(|| copy.count().unwrap() > 0).await);
    two.shards.cancel().await.unwrap();
    two.finish_moves().await;
    assert_eq!((notes.count(), copy.count()), (Ok(500), Ok(0)));

    two.ask_for_all_slots("b").await.unwrap();
    two.finish_moves().await;
    assert_eq!((notes.count(), copy.count()), (Ok(0), Ok(500)));
}

/// One attempt that gives up soon on the lost shard.
async fn attempt_impatiently(two: &TwoShards) -> Result<(), String> {
    let home = two.home.client().with_timeout(Duration::from_millis(700));
    let attempt = async { Shards::open(&home).await?.interfere().await };
    attempt.await.map_err(|error| error.to_string())
}

#[tokio::test]
async fn a_cancelled_move_whose_target_is_lost_before_the_seal_is_undone_at_the_source() {
    let two = TwoShards::start().await;
    add_notes(&two, 20, 1).await;
    let copy = part::<Note>(&two.b);
    two.ask_for_all_slots("b").await.unwrap();
    drop(two.attempt_until(|| copy.count().unwrap() > 0).await);
    two.b.shutdown().await;

    two.shards.cancel().await.unwrap();
    retry("the move is undone", PATIENCE, || attempt_impatiently(&two)).await;
    two.shards.moved().await.unwrap();
    let notes = two.shards.table::<Note>().await.unwrap();
    notes.insert(&Note { id: 20, rank: 0, text: String::new() }).await.unwrap();
    assert_eq!(part::<Note>(&two.a).count(), Ok(21));
}

#[tokio::test]
async fn sealed_slots_stay_sealed_while_their_target_is_silent() {
    let two = TwoShards::start().await;
    add_notes(&two, 20, 1).await;
    two.ask_for_all_slots("b").await.unwrap();
    drop(two.attempt_until(|| two.has_a_sealed()).await);
    two.b.shutdown().await;

    two.shards.cancel().await.unwrap();
    retry("the way out is named", PATIENCE, || async {
        let said = attempt_impatiently(&two).await.unwrap_err();
        if said.contains("shards remove b --force") { Ok(()) } else { Err(said) }
    })
    .await;
    assert!(two.has_a_sealed());
}
