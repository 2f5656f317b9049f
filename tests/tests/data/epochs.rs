//! Each history of a cluster gets versions and positions of its own: after a founding, a recovery and a restore.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use tabularaft::backup::{BackupOptions, RestoreOptions};
use tabularaft::recover::Survivor;
use tabularaft::{ChangeKind, LocalData, Node, Record, SubscribeError};
use tabularaft_tests::network::reserved_port::ReservedPort;
use tabularaft_tests::tables::{DiscWord, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "local_mark", local_content)]
struct LocalMark {
    #[key]
    id: u64,
}

/// Writes one word several times, and returns its versions.
async fn write(node: &Node, times: usize) -> BTreeSet<u64> {
    let words = node.table::<DiscWord>().unwrap();
    let mut versions = BTreeSet::new();
    for _ in 0..times {
        versions.insert(words.insert(&DiscWord::new("k", "w")).await.unwrap());
    }
    versions
}

/// Recovers the cluster from a stopped node, and starts that node.
async fn recover(cluster: &mut TestCluster, at: usize) {
    let survivor = Survivor::open(cluster[at].node_dir().dir().unwrap()).unwrap();
    let plan = survivor.plan(std::slice::from_ref(cluster[at].name())).unwrap();
    let expected = survivor.consequences().unwrap();
    survivor.recover(&plan).unwrap();

    cluster.restart(at).await;
    cluster.wait_ready().await;
    assert_eq!(cluster[at].node().epoch().unwrap(), expected.epoch);
}

fn copy_folder(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    fs::set_permissions(to, from.metadata().unwrap().permissions()).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let source = entry.unwrap().path();
        let target = to.join(source.file_name().unwrap());
        if source.is_dir() {
            copy_folder(&source, &target);
        } else {
            fs::copy(&source, &target).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_versions_of_a_new_cluster_begin_at_the_time_of_its_founding() {
    let before_us = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() * 1_000_000;
    let cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    cluster.create::<LocalMark>().await;

    let node = cluster[0].node();
    assert_eq!(node.epoch().unwrap(), 0);
    assert!(write(node, 1).await.first().unwrap() > &before_us);
    assert!(node.table::<LocalMark>().unwrap().insert(&LocalMark { id: 1 }).await.unwrap() > before_us);
    assert!(node.lock("l").acquire(PATIENCE).await.unwrap().token().number() > before_us);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_survivor_repeats_no_version_and_accepts_no_position_of_the_first() {
    let mut cluster = TestCluster::start(3).await;
    eventually("all three vote", PATIENCE, || cluster.handles().iter().all(|node| node.voters().len() == 3))
        .await;
    cluster.create::<DiscWord>().await;
    cluster.wait_equal_copies().await;
    cluster.partition(&[&[0], &[1], &[2]]);
    for at in 0..3 {
        cluster.kill(at).await;
    }

    recover(&mut cluster, 1).await;
    let of_first = write(cluster[1].node(), 20).await;
    let position = cluster[1].node().table::<DiscWord>().unwrap().subscribe().unwrap().1.position();
    cluster.kill(1).await;

    recover(&mut cluster, 2).await;
    let of_second = write(cluster[2].node(), 60).await;
    assert!(of_first.is_disjoint(&of_second), "{of_first:?} and {of_second:?}");
    let changes = cluster[2].node().table::<DiscWord>().unwrap().subscribe().unwrap().1;
    assert_eq!(changes.after(position).await.unwrap_err(), SubscribeError::OtherCluster(position));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_voter_whose_volume_was_rolled_back_is_recovered_above_the_discarded_writes() {
    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let volume = cluster[0].node_dir().dir().unwrap().to_owned();
    let snapshots = tempfile::tempdir().unwrap();
    let snapshot = snapshots.path().join("monday");
    cluster.stop(0).await;
    copy_folder(&volume, &snapshot);

    cluster.restart(0).await;
    cluster.wait_ready().await;
    let discarded = write(cluster[0].node(), 5).await;
    let position = cluster[0].node().table::<DiscWord>().unwrap().subscribe().unwrap().1.position();
    cluster.stop(0).await;
    fs::remove_dir_all(&volume).unwrap();
    copy_folder(&snapshot, &volume);

    recover(&mut cluster, 0).await;
    assert!(write(cluster[0].node(), 8).await.first() > discarded.last());
    let changes = cluster[0].node().table::<DiscWord>().unwrap().subscribe().unwrap().1;
    assert!(changes.position() > position);
    assert_eq!(changes.after(position).await.unwrap_err(), SubscribeError::BeforeRecovery(position));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_follows_a_rising_epoch_and_members_that_join_or_restart_have_that_epoch() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("other.backup");
    let other = TestCluster::start(1).await;
    other.create::<RamWord>().await;
    other[0].node().backup(&file, &BackupOptions::default()).await.unwrap();

    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let node = cluster[0].node().clone();
    let (_, mut words) = node.table::<DiscWord>().unwrap().subscribe().unwrap();
    let (_, mut everything) = node.subscribe().unwrap();
    write(&node, 1).await;
    node.restore(&file, &RestoreOptions::default()).await.unwrap();
    let version = write(&node, 1).await.pop_first().unwrap();

    // Each change has the epoch of its own entry, although both are read after the rise.
    for epoch in [0, 1] {
        words.try_next().unwrap().expect("no write is hidden");
        assert_eq!(words.position().recoveries(), epoch);
    }
    while let Some(change) = everything.try_next().unwrap() {
        assert_ne!(change.kind, ChangeKind::Founded);
    }

    drop((node, words, everything));
    cluster.stop(0).await;
    cluster.restart(0).await;
    cluster.wait_ready().await;
    let joiner = cluster.add("joiner@localhost");
    cluster.start_joining(joiner, 0).await.unwrap();
    cluster.wait_ready().await;
    assert!(cluster.handles().iter().all(|node| node.epoch().unwrap() == 1));
    assert!(write(cluster[joiner].node(), 1).await.first().unwrap() > &version);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_that_is_still_told_to_join_its_lost_peer_starts_and_keeps_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let builder = |name: &str| {
        Node::builder(format!("{name}@localhost")).data_dir(dir.path().join(name)).listen("127.0.0.1:0")
    };
    // The port stays reserved, so no other test's node answers there.
    let port = ReservedPort::take().unwrap();
    let address = port.address().to_string();
    let lost = builder("n1").listen(address.clone()).start().await.unwrap();
    let node = builder("n2").join(address.clone()).start().await.unwrap();
    node.create_table::<DiscWord>().await.unwrap();
    write(&node, 1).await;
    let name = node.name().clone();
    node.shutdown().await;
    lost.shutdown().await;

    let survivor = Survivor::open(&dir.path().join("n2")).unwrap();
    let plan = survivor.plan(&[name]).unwrap();
    survivor.recover(&plan).unwrap();

    // First nobody answers at the peer's address, and then an empty replacement does.
    for is_replaced in [false, true] {
        let mut replacement = None;
        if is_replaced {
            replacement = Some(builder("n3").listen(address.clone()).start().await.unwrap());
        }

        let as_before = builder("n2").join(address.clone()).on_local_data(LocalData::Discard);
        let node = as_before.start().await.unwrap();
        assert_eq!(node.table::<DiscWord>().unwrap().count(), Ok(1));

        node.shutdown().await;
        if let Some(replacement) = replacement {
            replacement.shutdown().await;
        }
    }
}
