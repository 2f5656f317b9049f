//! A node's files stay in proportion to its records.

use tabularaft_tests::tables::{DiscOnlyWord, DiscWord, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, TestNode, eventually, retry};

use crate::upkeep::support::until_status;

const MIB: u64 = 1 << 20;

fn database_bytes(node: &TestNode) -> u64 {
    node.node_dir().dir().unwrap().join("tables.redb").metadata().unwrap().len()
}

fn log_bytes(node: &TestNode) -> u64 {
    let segments = std::fs::read_dir(node.node_dir().dir().unwrap().join("log")).unwrap();
    // A segment may be deleted meanwhile.
    segments.filter_map(|segment| segment.unwrap().metadata().ok()).map(|segment| segment.len()).sum()
}

/// Writes the same ten records of 100 kB each, `rounds` times.
async fn overwrite(node: &TestNode, rounds: usize) {
    let words = node.node().table::<DiscOnlyWord>().unwrap();
    for key in (0..10).cycle().take(10 * rounds) {
        words.insert(&DiscOnlyWord::new(key, "x".repeat(100_000))).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_of_a_restarted_leader_does_not_grow_with_overwrites() {
    let mut cluster =
        TestCluster::builder(1).config(|config| config.checkpoint_bytes = 200_000).start().await;
    cluster.create::<DiscOnlyWord>().await;
    overwrite(&cluster[0], 1).await;
    cluster.stop(0).await;
    cluster.restart(0).await;
    cluster.wait_ready().await;
    overwrite(&cluster[0], 80).await;
    assert!(database_bytes(&cluster[0]) < 40 * MIB, "{} bytes for 1 MB", database_bytes(&cluster[0]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_names_a_view_that_the_application_holds_for_long() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscOnlyWord>().await;
    let view = cluster[0].node().store_view().unwrap();
    overwrite(&cluster[0], 1).await;
    let at = view.applied_index().0;
    until_status(&cluster[0], "the view is named", |status| {
        status.nodes[0].oldest_view.as_ref().is_some_and(|held| held.log_index >= at && held.held_ms >= 5_000)
    })
    .await;
    drop(view);
    until_status(&cluster[0], "the view is released", |status| status.nodes[0].oldest_view.is_none()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn a_running_node_gives_space_back_on_request_and_keeps_all_records() {
    let cluster = TestCluster::builder(3).config(|config| config.checkpoint_bytes = 200_000).start().await;
    cluster.create::<DiscOnlyWord>().await;
    cluster.create::<RamWord>().await;
    cluster[0].node().table::<RamWord>().unwrap().insert(&RamWord::new("k", "v")).await.unwrap();
    overwrite(&cluster[0], 2).await;
    cluster.wait_equal_copies().await;
    let view = cluster[1].node().store_view();
    overwrite(&cluster[0], 15).await;
    cluster.wait_equal_copies().await;
    drop(view);
    let before = database_bytes(&cluster[1]);
    cluster[1].run(|node| async move { node.compact().await }).await.unwrap();
    assert!(database_bytes(&cluster[1]) < before / 2, "{} of {before} bytes", database_bytes(&cluster[1]));
    cluster.wait_ready().await;
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_follows_small_settings() {
    let small =
        |config: &mut tabularaft::NodeConfig| (config.checkpoint_bytes, config.log_keep_bytes) = (MIB, MIB);
    let cluster = TestCluster::builder(1).config(small).start().await;
    cluster.create::<DiscOnlyWord>().await;
    overwrite(&cluster[0], 20).await;
    eventually("the log is small", PATIENCE, || log_bytes(&cluster[0]) < 6 * MIB).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_short_of_space_writes_a_checkpoint_and_keeps_no_log() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscOnlyWord>().await;
    overwrite(&cluster[0], 40).await;
    assert!(log_bytes(&cluster[0]) > 36 * MIB);
    cluster[0].disk().report_free_bytes(50 * MIB);
    overwrite(&cluster[0], 1).await;
    eventually("the log is purged", PATIENCE, || log_bytes(&cluster[0]) < 20 * MIB).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nearly_full_volumes_take_deletions_and_no_records_until_a_majority_has_space() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscOnlyWord>().await;
    cluster.create::<RamWord>().await;
    let words = cluster[0].node().table::<DiscOnlyWord>().unwrap();
    let insert = async || words.insert(&DiscOnlyWord::new("k", "x")).await;
    insert().await.unwrap();
    (0..3).for_each(|at| cluster[at].disk().report_free_bytes(MIB));
    let refusal =
        retry("a write is refused", PATIENCE, || async { insert().await.err().ok_or("none".to_owned()) })
            .await;
    assert!(refusal.to_string().contains("only deletions are accepted"), "{refusal}");
    assert!(matches!(refusal, tabularaft::WriteError::Rejected(why) if why.is_disk_full()));
    assert_eq!(words.delete("k").await.unwrap(), 1);
    cluster[0].node().table::<RamWord>().unwrap().insert(&RamWord::new("k", "x")).await.unwrap();

    let followers = (0..3).map(|at| &cluster[at]).filter(|node| !node.node().is_leader());
    followers.for_each(|node| node.disk().report_free_bytes(1_000 * MIB));
    retry("a write is taken", PATIENCE, || async { insert().await.map_err(|why| why.to_string()) }).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_space_accepts_only_what_fits_on_a_majority() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscOnlyWord>().await;
    let leader = cluster.wait_leader().await;
    let words = cluster[leader].node().table::<DiscOnlyWord>().unwrap();
    words.insert_many((0..256).map(|key| DiscOnlyWord::new(format!("{key:0500}"), "x"))).await.unwrap();
    (0..3).filter(|at| *at != leader).for_each(|at| cluster[at].disk().report_free_bytes(MIB));
    let refusal = || async { words.insert(&DiscOnlyWord::new("k", "x")).await.err().ok_or("none") };
    retry("a write is refused", PATIENCE, refusal).await;

    let too_many = words.query().delete().await.unwrap_err();
    assert!(too_many.to_string().contains("fewer records at once"), "{too_many}");
    assert_eq!(words.query().limit(10).delete().await.unwrap(), 10);
    words.clear().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_continue_while_a_compaction_restarts_the_store() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    cluster.create::<RamWord>().await;
    let node = cluster[0].node();
    node.table().unwrap().insert(&DiscWord::new("k", "v")).await.unwrap();
    node.table().unwrap().insert(&RamWord::new("k", "v")).await.unwrap();
    cluster[0].disk().delay_syncs(std::time::Duration::from_millis(20));
    let mut has_read_without_store = false;
    while !has_read_without_store {
        let compacted = cluster[0].begin(|node| async move { node.compact().await });
        eventually("the compaction ends", PATIENCE, || {
            has_read_without_store |= node.store_view().is_none();
            assert!(node.table::<DiscWord>().unwrap().contains("k").unwrap());
            assert_eq!(node.table::<RamWord>().unwrap().iter().unwrap().count(), 1);
            compacted.is_finished()
        })
        .await;
        compacted.await.unwrap().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_answers_its_liveness_probe_however_long_its_compaction_takes() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let (node, disk) = (cluster[0].node(), cluster[0].disk());
    disk.delay_syncs(std::time::Duration::from_millis(20));

    let mut has_asked_without_store = false;
    while !has_asked_without_store {
        let compacted = cluster[0].begin(|node| async move { node.compact().await });
        eventually("the compaction ends", PATIENCE, || {
            // The compaction cannot end before the probe has its answer.
            let _held = disk.hold_syncs();
            has_asked_without_store |= node.store_view().is_none();

            let (node, (answer, answered)) = (node.clone(), std::sync::mpsc::sync_channel(1));
            std::thread::spawn(move || answer.send((node.health(), node.metrics())).is_ok());
            let (health, _) = answered.recv_timeout(PATIENCE).expect("the probe waits for the disk");
            assert!(health.is_live(), "{health:?}");

            compacted.is_finished()
        })
        .await;
        compacted.await.unwrap().unwrap();
    }
}
