//! A remote subscription across a recovery.

use tabularaft::SubscribeError;
use tabularaft::recover::Survivor;
use tabularaft::remote::Client;
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{NodeDir, PATIENCE, TestCluster};

#[tokio::test(flavor = "multi_thread")]
async fn after_a_recovery_a_remote_subscription_fails_with_before_recovery_until_it_resyncs() {
    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let client = Client::connect([cluster[0].address()], None).await.unwrap();
    let words = client.with_timeout(PATIENCE).table::<DiscWord>().await.unwrap();
    words.insert(&DiscWord::new("k", "w")).await.unwrap();
    let (_, mut changes) = words.subscribe().await.unwrap();
    let position = changes.position();

    cluster.stop(0).await;
    let NodeDir::Disk(dir) = cluster[0].node_dir() else { panic!("it has a disk") };
    let survivor = Survivor::open(dir.path()).unwrap();
    let plan = survivor.plan(std::slice::from_ref(cluster[0].name())).unwrap();
    survivor.recover(&plan).unwrap();
    cluster.restart(0).await;
    cluster.wait_ready().await;

    // The client first finds that its own position is lost, and then the node refuses that of the subscription.
    for _ in 0..2 {
        assert_eq!(changes.next().await.unwrap_err(), SubscribeError::BeforeRecovery(position));
    }
    let resumed = words.changes().await.unwrap().after(position).await;
    assert_eq!(resumed.unwrap_err(), SubscribeError::BeforeRecovery(position));
    assert_eq!(changes.resync().await.unwrap().len(), 1);
}
