//! The status says yes only while it is so.

use std::time::Duration;

use tabularaft::NodeConfig;
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually, retry};

use crate::upkeep::support::until_status;

async fn restart_with_voters_max(cluster: &mut TestCluster, at: usize, voters_max: u32) {
    let config = NodeConfig { voters_max, ..cluster.config().clone() };
    cluster.stop(at).await;
    cluster.start_with(at, |builder| builder.config(config)).await.unwrap();
    cluster.wait_ready().await;
}

async fn make_leader(cluster: &TestCluster, at: usize) {
    let node = cluster[at].node();
    retry("the leadership moves", PATIENCE, || node.transfer_leader(Some(node.name()))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_setting_is_reported_and_takes_votes_only_once_all_members_have_it() {
    let mut cluster = TestCluster::start(3).await;
    eventually("three nodes vote", PATIENCE, || cluster[0].node().voters().len() == 3).await;
    restart_with_voters_max(&mut cluster, 2, 1).await;
    make_leader(&cluster, 2).await;
    until_status(&cluster[0], "it warns", |status| {
        status.warnings.concat().contains("voters_max is 5 on n1@localhost and 1 on n3@localhost")
    })
    .await;

    // The leader refuses the joiner, the others accept it. The join makes the leader decide about the voters.
    let joiner = cluster.add("n4@localhost");
    cluster.start_joining(joiner, 2).await.unwrap();
    assert_eq!(cluster[2].node().voters().len(), 3);

    for at in [0, 1, joiner] {
        restart_with_voters_max(&mut cluster, at, 1).await;
    }
    eventually("one node votes", PATIENCE, || cluster[0].node().voters().len() == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_whose_disk_hangs_does_not_count_and_does_not_lead() {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    until_status(&cluster[2], "one may fail", |status| status.may_fail == Some(1)).await;
    make_leader(&cluster, 0).await;
    let held = cluster[0].disk().hold_syncs();
    cluster[2].node().table::<DiscWord>().unwrap().insert(&DiscWord::new("k", "v")).await.unwrap();
    cluster[2].node().await_safe_to_stop(Duration::from_millis(100)).await.unwrap_err();
    until_status(&cluster[2], "the hang is seen", |status| {
        let is_named = status.nodes[0].note.as_ref().is_some_and(|note| note.contains("fsync"));
        is_named
            && status.may_fail == Some(0)
            && status.leader.as_ref().is_some_and(|name| name != cluster[0].name())
    })
    .await;
    drop(held);
    cluster[2].node().await_safe_to_stop(PATIENCE).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_returns_is_ready_only_with_the_newest_records_and_one_that_has_left_says_so() {
    let small =
        |config: &mut NodeConfig| (config.checkpoint_bytes, config.log_keep_bytes) = (100_000, 100_000);
    let mut cluster = TestCluster::builder(3).config(small).start().await;
    cluster.create::<DiscWord>().await;
    eventually("three nodes vote", PATIENCE, || cluster[0].node().voters().len() == 3).await;
    cluster.stop(2).await;
    let words = cluster[0].node().table::<DiscWord>().unwrap();
    for key in 0..200 {
        words.insert(&DiscWord::new(key, "x".repeat(100_000))).await.unwrap();
    }
    cluster.restart(2).await;
    cluster[2].node().wait_for_tables(&[], PATIENCE).await.unwrap();
    assert_eq!(cluster[2].node().table::<DiscWord>().unwrap().count().unwrap(), 200);

    cluster[2].run(|node| async move { node.leave().await }).await.unwrap();
    until_status(&cluster[2], "it warns", |status| status.warnings.concat().contains("has left")).await;
}
