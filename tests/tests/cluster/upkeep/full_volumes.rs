//! Volumes that really fill up: reads continue, and what the errors advise works.

use std::path::Path;

use serde::{Deserialize, Serialize};
use tabularaft::{Node, NodeBuilder, NodeConfig, Record, Table};
use tabularaft_tests::{PATIENCE, eventually, retry, skipped_without};

use crate::small_disk::SmallDisk;

const NO_MOUNT: &str = "right to mount a file system (root has it)";

#[derive(Record, Serialize, Deserialize)]
#[record(table = "note", kind = "ordered-set", copy = "disc-only")]
struct Note {
    #[key]
    id: u64,
    text: String,
}

/// Four of them fill a page.
fn note(id: u64) -> Note {
    Note { id, text: "x".repeat(950) }
}

fn builder(name: &str, dir: &Path, voter: bool) -> NodeBuilder {
    let config =
        NodeConfig { checkpoint_bytes: 8 << 20, log_keep_bytes: 8 << 20, voter, ..NodeConfig::default() };
    Node::builder(name).config(config).data_dir(dir.join("data")).listen("127.0.0.1:0")
}

async fn start(dir: &Path) -> (Node, Table<Note>) {
    let node = builder("n1@localhost", dir, true).start().await.unwrap();
    node.create_table::<Note>().await.unwrap();
    let notes = node.table::<Note>().unwrap().with_timeout(PATIENCE);
    (node, notes)
}

async fn fill(notes: &Table<Note>) {
    let next = notes.last().unwrap().map_or(0, |last| last.id + 1);
    let refusal = notes.insert_many((next..).map(note)).await.unwrap_err();
    assert!(refusal.to_string().contains("store-admin node compact"), "{refusal}");
}

async fn until_it_takes_records(notes: &Table<Note>) {
    retry("a record is taken", PATIENCE, || async { notes.insert(&note(0)).await }).await;
}

fn assert_readable(notes: &Table<Note>) {
    let read = notes.iter().unwrap().try_fold(0, |count, note| note.map(|_| count + 1));
    assert_eq!(read.unwrap(), notes.count().unwrap());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn scattered_deletions_and_a_compaction_make_room_again_and_again() {
    let Some(disk) = SmallDisk::mount(120) else { return skipped_without(NO_MOUNT) };
    let (node, notes) = start(disk.path()).await;
    for every in [4, 3, 5] {
        let incarnation = node.incarnation();
        fill(&notes).await;
        notes.query().filter_fn(|note| note.id % every == 0).delete().await.unwrap();
        assert_eq!(node.incarnation(), incarnation, "the disk has not failed");
        let count = notes.count().unwrap();
        node.compact().await.unwrap();
        assert_eq!(notes.count().unwrap(), count);
        assert_readable(&notes);
        until_it_takes_records(&notes).await;
    }
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn deletions_under_a_held_view_are_refused_in_time_and_continue_after_a_compaction() {
    let Some(disk) = SmallDisk::mount(100) else { return skipped_without(NO_MOUNT) };
    let (node, notes) = start(disk.path()).await;
    fill(&notes).await;
    let _view = node.view().unwrap();
    let scattered = notes.query().filter_fn(|note| note.id % 3 == 0);
    let refusal = scattered.delete().await.unwrap_err();
    assert!(refusal.to_string().contains("too full for this change"), "{refusal}");
    assert_readable(&notes);
    node.compact().await.unwrap();
    scattered.delete().await.unwrap();
    node.compact().await.unwrap();
    until_it_takes_records(&notes).await;
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_follower_with_less_space_than_its_table_takes_scattered_overwrites_and_deletions() {
    let Some(disk) = SmallDisk::mount(90) else { return skipped_without(NO_MOUNT) };
    let large = tempfile::tempdir().unwrap();
    let (leader, notes) = start(large.path()).await;
    notes.insert_many((0..60_000).map(note)).await.unwrap();
    let joining = builder("n2@localhost", disk.path(), false).join(leader.listen_address().to_string());
    let follower = joining.start().await.unwrap();
    let incarnation = follower.incarnation();

    notes.insert_many((0..60_000).step_by(6).map(note)).await.unwrap();
    notes.query().filter_fn(|note| note.id % 4 == 0).delete().await.unwrap();
    let copy = follower.table::<Note>().unwrap();
    eventually("the follower has caught up", PATIENCE, || copy.count().is_ok_and(|count| count == 45_000))
        .await;
    assert_eq!(follower.incarnation(), incarnation, "the disk has not failed");
    follower.compact().await.unwrap();
    assert_readable(&copy);
    follower.shutdown().await;
    leader.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_node_whose_volume_was_filled_by_another_gets_out_with_its_ballast() {
    let Some(disk) = SmallDisk::mount(120) else { return skipped_without(NO_MOUNT) };
    let (node, notes) = start(disk.path()).await;
    notes.insert_many((0..50_000).map(note)).await.unwrap();
    // It leaves no free pages for the next checkpoint.
    node.compact().await.unwrap();
    let mut other = std::fs::File::create(disk.path().join("other")).unwrap();
    std::io::copy(&mut std::io::repeat(1), &mut other).unwrap_err();
    notes.insert_many((50_000..).map(note)).await.unwrap_err();
    assert_readable(&notes);

    retry("the table is cleared", PATIENCE, || notes.clear()).await;
    retry("the node is compacted", PATIENCE, || node.compact()).await;
    until_it_takes_records(&notes).await;
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn with_default_settings_a_small_volume_takes_a_copy_of_a_third_of_its_size() {
    let Some(disk) = SmallDisk::mount(64) else { return skipped_without(NO_MOUNT) };
    let large = tempfile::tempdir().unwrap();
    let (leader, notes) = start(large.path()).await;
    notes.insert_many((0..21_000).map(note)).await.unwrap();

    let learner = NodeConfig { voter: false, ..NodeConfig::default() };
    let joining = builder("n2@localhost", disk.path(), false).config(learner);
    let follower = joining.join(leader.listen_address().to_string()).start().await.unwrap();
    let incarnation = follower.incarnation();

    // More passes through the log than the volume holds.
    for _ in 0..20 {
        notes.insert_many((0..4_000).map(note)).await.unwrap();
    }
    notes.insert(&note(21_000)).await.unwrap();
    let copy = follower.table::<Note>().unwrap();
    eventually("the follower has caught up", PATIENCE, || copy.count().is_ok_and(|count| count == 21_001))
        .await;
    assert_eq!(follower.incarnation(), incarnation, "the disk has not failed");
    follower.shutdown().await;
    leader.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn with_default_settings_a_small_volume_refuses_records_late_but_before_it_is_full() {
    let Some(disk) = SmallDisk::mount(64) else { return skipped_without(NO_MOUNT) };
    let node =
        builder("n1@localhost", disk.path(), true).config(NodeConfig::default()).start().await.unwrap();
    node.create_table::<Note>().await.unwrap();
    let (notes, incarnation) = (node.table::<Note>().unwrap().with_timeout(PATIENCE), node.incarnation());

    fill(&notes).await;
    assert!(notes.count().unwrap() > 15_000, "{:?}", notes.count());
    notes.query().filter_fn(|note| note.id % 3 == 0).delete().await.unwrap();
    assert_eq!(node.incarnation(), incarnation, "the disk has not failed");
    node.shutdown().await;
}
