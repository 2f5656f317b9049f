//! Positions and versions identify their cluster's history: those that were lost with a majority are never
//! assigned again.

use tabularaft::recover::Survivor;
use tabularaft::{ClusterPosition, Record, SubscribeError, Table};
use tabularaft_tests::tables::{DiscWord, RamWord};
use tabularaft_tests::{NodeDir, PATIENCE, TestCluster, eventually};

/// Three nodes that all vote, so that any one of them may fail.
async fn three_voters() -> TestCluster {
    let cluster = TestCluster::start(3).await;
    let all_vote = || cluster.handles().iter().all(|node| node.voters().len() == 3);
    eventually("all three vote", PATIENCE, all_vote).await;
    cluster
}

/// Writes a word `times` times, and returns its last version.
async fn write<R: Record>(words: &Table<R>, word: &R, times: usize) -> u64 {
    let mut version = 0;
    for _ in 0..times {
        version = words.insert(word).await.unwrap();
    }
    version
}

async fn why_refused<R: Record>(words: &Table<R>, position: ClusterPosition) -> SubscribeError {
    let refused = words.subscribe().unwrap().1.after(position).await.unwrap_err();
    assert!(refused.to_string().contains("resync"), "it says the way out: {refused}");
    refused
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_recovery_no_lost_version_matches_and_no_lost_position_is_gone_on_from() {
    let mut cluster = three_voters().await;
    cluster.create::<DiscWord>().await;
    let word = DiscWord::new("k", "w");
    write(&cluster[0].node().table().unwrap(), &word, 1).await;
    cluster.wait_equal_copies().await;
    cluster.stop(2).await;
    cluster.wait_leader().await;
    let words = cluster[0].node().table::<DiscWord>().unwrap();
    let lost_version = write(&words, &word, 20).await;
    let lost_token = cluster[0].node().lock("l").acquire(PATIENCE).await.unwrap().token().clone();
    let lost = words.subscribe().unwrap().1.position();
    let known = cluster.add("other@localhost");
    cluster.start_alone(known).await.unwrap();
    cluster[known].node().create_table::<DiscWord>().await.unwrap();
    let elsewhere = cluster[known].node().table::<DiscWord>().unwrap();
    assert_eq!(why_refused(&elsewhere, lost).await, SubscribeError::OtherCluster(lost));
    for at in [0, 1, known] {
        cluster.kill(at).await;
    }

    let NodeDir::Disk(dir) = cluster[2].node_dir() else { panic!("it has a disk") };
    let survivor = Survivor::open(dir.path()).unwrap();
    let plan = survivor.plan(std::slice::from_ref(cluster[2].name())).unwrap();
    survivor.recover(&plan).unwrap();
    cluster.restart(2).await;
    cluster.wait_ready().await;
    let words = cluster[2].node().table::<DiscWord>().unwrap();
    let begun = words.subscribe().unwrap().1.position();
    assert!(begun > lost, "{begun} comes after {lost}, although its log index may not");
    assert_eq!(why_refused(&words, lost).await, SubscribeError::BeforeRecovery(lost));
    for _ in 0..30 {
        let version = write(&words, &word, 1).await;
        assert!(version > lost_version, "{version} comes after {lost_version}");
        words.compare_and_swap(lost_version, &word).await.unwrap_err();
    }
    let mut changes = words.subscribe().unwrap().1.after(begun).await.unwrap();
    for _ in 0..30 {
        changes.next().await.unwrap().unwrap();
    }
    assert!(changes.try_next().unwrap().is_none());
    let guard = cluster[2].node().lock("l").acquire(PATIENCE).await.unwrap();
    assert!(guard.token().number() > lost_token.number(), "fencing tokens rise across a recovery too");
    words.with_token(&lost_token).insert(&word).await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_all_voters_forgot_when_they_lost_power_lends_its_versions_and_positions_to_nothing_else() {
    let mut cluster = three_voters().await;
    cluster.create::<RamWord>().await;
    let word = RamWord::new("k", "w");
    let words = cluster[0].node().table::<RamWord>().unwrap();
    // More entries than a start of all nodes writes by itself.
    let lost_version = write(&words, &word, 100).await;
    let lost = words.subscribe().unwrap().1.position();
    cluster.crash_all_machines().await;
    for at in 0..3 {
        cluster.restart(at).await;
    }
    cluster.wait_ready().await;
    let words = cluster[0].node().table::<RamWord>().unwrap();
    let newest = cluster[0].node().applied();
    assert!(newest < lost.index(), "{newest}: the test needs entries that were lost");
    assert!(matches!(why_refused(&words, lost).await, SubscribeError::Ahead { .. }));
    assert!(write(&words, &word, 1).await > lost_version);
    while cluster[0].node().applied() < lost.index() {
        words.insert(&word).await.unwrap();
    }
    assert_eq!(why_refused(&words, lost).await, SubscribeError::Lost(lost));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_behind_continues_from_a_position_once_it_is_there_and_refuses_one_of_the_future() {
    let cluster = three_voters().await;
    cluster.create::<DiscWord>().await;
    let leader = cluster.wait_leader().await;
    let (behind, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let word = DiscWord::new("k", "w");
    let (ahead, late) = (
        cluster[other].node().table::<DiscWord>().unwrap(),
        cluster[behind].node().table::<DiscWord>().unwrap(),
    );
    cluster.isolate(behind);
    write(&ahead, &word, 10).await;
    let position = ahead.subscribe().unwrap().1.position();
    assert!(cluster[behind].node().applied() < position.index());
    let resumed = late.subscribe().unwrap().1.after(position);
    let (resumed, ()) = tokio::join!(resumed, async { cluster.rejoin(behind) });
    let mut resumed = resumed.unwrap();
    write(&ahead, &DiscWord::new("next", "w"), 1).await;
    let change = tokio::time::timeout(PATIENCE, resumed.next()).await.unwrap().unwrap().unwrap();
    assert_eq!(change.new.unwrap().key, "next");

    eventually("the node hears its leader", PATIENCE, || cluster[behind].node().leader_id().is_some()).await;
    let text = position.to_string();
    let index = format!("{:016x}", position.index().0);
    let future: ClusterPosition = text.replacen(&index, &format!("{:016x}", 1_u64 << 40), 1).parse().unwrap();
    assert!(matches!(why_refused(&late, future).await, SubscribeError::Ahead { .. }));
}
