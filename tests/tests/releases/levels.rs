//! The feature level of a cluster, with the level that exists only for tests as that of a later release.

use std::fs;
use std::time::Duration;

use tabularaft::error::{MembershipError, StartError};
use tabularaft::{JoinError, NodeBuilder};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{NodeDir, PATIENCE, TestCluster, eventually, retry};

const TRIAL: u32 = tabularaft::internal::store::feature_level::TRIAL as u32;
const NEWEST: u32 = tabularaft::internal::store::feature_level::NEWEST as u32;

async fn restart_upgraded(cluster: &mut TestCluster, at: usize) {
    cluster.stop(at).await;
    cluster.start_with(at, NodeBuilder::understands_trial_level).await.unwrap();
    cluster.wait_ready().await;
}

async fn upgrade(cluster: &TestCluster, at: usize) -> Result<u32, MembershipError> {
    cluster[at].run(|node| async move { node.upgrade_cluster().await }).await
}

/// Waits until the node is at this level, and its data directory has it as its format.
async fn await_level(cluster: &TestCluster, at: usize, level: u32) {
    let NodeDir::Disk(dir) = cluster[at].node_dir() else { unreachable!() };
    let identity = || fs::read_to_string(dir.path().join("identity")).unwrap();
    let has_level = || {
        cluster[at].node().feature_level().ok() == Some(level)
            && identity().contains(&format!(", format {level},"))
    };
    eventually("the node has the level", PATIENCE, has_level).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_level_rises_only_on_request_and_only_when_every_member_understands_it() {
    let mut cluster = TestCluster::start(3).await;
    restart_upgraded(&mut cluster, 0).await;
    cluster.stop(2).await;
    let refused = upgrade(&cluster, 0).await.unwrap_err().to_string();
    assert!(
        refused.contains("n2@localhost runs version") && refused.contains("n3@localhost does not answer"),
        "{refused}"
    );
    assert!(!refused.contains("n1@localhost"), "{refused}");

    cluster.start_with(2, NodeBuilder::understands_trial_level).await.unwrap();
    restart_upgraded(&mut cluster, 1).await;
    cluster.create::<DiscWord>().await;
    let refused = cluster[1].node().use_trial_feature().await.unwrap_err().to_string();
    assert!(refused.contains("`store-admin cluster upgrade`"), "{refused}");
    for at in 0..3 {
        await_level(&cluster, at, NEWEST).await;
    }

    assert_eq!(
        retry("all members have announced themselves", PATIENCE, || upgrade(&cluster, 1)).await,
        TRIAL
    );
    for at in 0..3 {
        await_level(&cluster, at, TRIAL).await;
        cluster[at].node().use_trial_feature().await.unwrap();
    }
    assert_eq!(upgrade(&cluster, 2).await.unwrap(), TRIAL, "asking again changes nothing");
    restart_upgraded(&mut cluster, 0).await;
    await_level(&cluster, 0, TRIAL).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_has_the_newest_level_and_refuses_nodes_that_do_not_understand_it() {
    let mut cluster = TestCluster::builder(0).idle();
    let [first, second, old] =
        ["n1@localhost", "n2@localhost", "old@localhost"].map(|name| cluster.add(name));
    cluster.start_with(first, NodeBuilder::understands_trial_level).await.unwrap();
    let peer = cluster[first].address();
    cluster.start_with(second, |builder| builder.understands_trial_level().join(peer)).await.unwrap();
    await_level(&cluster, first, TRIAL).await;
    await_level(&cluster, second, TRIAL).await;

    let Err(StartError::Join { source, .. }) = cluster.start_joining(old, first).await else {
        panic!("it has joined")
    };
    assert!(
        matches!(*source, JoinError::Incompatible { .. }) && source.to_string().contains("upgrade"),
        "{source}"
    );

    // A member that goes back to the older release is refused, whichever side dials.
    cluster.stop(second).await;
    cluster.restart(second).await;
    let elections = Duration::from_millis(3 * cluster.config().election_ms);
    assert!(cluster[second].node().wait_for_tables(&[], elections).await.is_err(), "it has reached a leader");
    restart_upgraded(&mut cluster, second).await;
    cluster[second].node().use_trial_feature().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_takes_the_level_of_the_cluster_that_it_joins_and_keeps_it_when_it_leaves() {
    let mut cluster = TestCluster::start(2).await;
    let new = cluster.add("new@localhost");
    cluster.start_with(new, NodeBuilder::understands_trial_level).await.unwrap();
    await_level(&cluster, new, TRIAL).await;
    cluster.join(new, 0).await.unwrap();
    await_level(&cluster, new, NEWEST).await;
    cluster[new].run(|node| async move { node.leave().await }).await.unwrap();
    await_level(&cluster, new, NEWEST).await;
}
