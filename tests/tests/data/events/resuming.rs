//! A subscriber that resumes from a stored position gets the changes of its own table, or is told to resync.

use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::{TableRef, WatchCursor, WatchRecords, WatchRequest, WatchScope};
use tabularaft::remote::Client;
use tabularaft::{
    BackupOptions, ChangeKind, ClusterPosition, Node, OnExisting, Record, RestoreOptions, SubscribeError,
    Subscription, TableName,
};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

#[derive(Debug, Clone, Copy)]
enum Replacement {
    DropAndCreate,
    DropAndRename,
    TwoRenames,
    Restore,
}

impl Replacement {
    async fn carry_out(self, node: &Node) {
        let name = DiscWord::table_def().name;
        match self {
            Self::DropAndCreate => {
                node.drop_table(&name).await.unwrap();
                node.create_table::<DiscWord>().await.unwrap();
            }
            Self::DropAndRename => {
                node.drop_table(&name).await.unwrap();
                node.rename_table(&named("next"), &name).await.unwrap();
            }
            Self::TwoRenames => {
                node.rename_table(&name, &named("former")).await.unwrap();
                node.rename_table(&named("next"), &name).await.unwrap();
            }
            Self::Restore => {
                let dir = tempfile::tempdir().unwrap();
                let file = dir.path().join("backup");
                let options =
                    RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
                node.backup(&file, &BackupOptions::default()).await.unwrap();
                node.restore(&file, &options).await.unwrap();
            }
        }
    }
}

fn named(name: &str) -> TableName {
    name.parse().unwrap()
}

fn present_position(node: &Node) -> ClusterPosition {
    node.subscribe().unwrap().1.position()
}

async fn resume(node: &Node, position: ClusterPosition) -> Result<Subscription<DiscWord>, SubscribeError> {
    node.table::<DiscWord>()?.subscribe()?.1.after(position).await
}

async fn resume_remotely(node: &Node, position: ClusterPosition) -> Result<(), SubscribeError> {
    let client = Client::connect([node.listen_address()], None).await.unwrap();
    let words = client.table::<DiscWord>().await.unwrap();
    words.changes().await?.after(position).await.map(drop)
}

async fn resume_watch(node: &Node, position: ClusterPosition) -> Result<(), String> {
    watch(node, present_table(node), position).await
}

fn present_table(node: &Node) -> TableRef {
    TableRef { id: node.view().unwrap().table::<DiscWord>().unwrap().id(), name: DiscWord::table_def().name }
}

async fn watch(node: &Node, table: TableRef, position: ClusterPosition) -> Result<(), String> {
    let admin = AdminClient::connect(&node.listen_address().to_string(), None, PATIENCE).await.unwrap();
    let request = WatchRequest {
        scope: WatchScope::Table { table, records: WatchRecords::All },
        after: Some(WatchCursor { position, given: 0 }),
        wait_ms: 0,
    };
    admin.watch(&request).await.map(drop).map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_subscriber_resumes_on_a_table_that_has_taken_over_the_name() {
    use Replacement::{DropAndCreate, DropAndRename, Restore, TwoRenames};
    for replacement in [DropAndCreate, DropAndRename, TwoRenames, Restore] {
        let cluster = TestCluster::start(1).await;
        let node = cluster[0].node();
        node.create_table::<DiscWord>().await.unwrap();
        node.create_table_named::<DiscWord>(&named("next")).await.unwrap();
        let before = present_position(node);
        let (_, outdated) = node.table::<DiscWord>().unwrap().subscribe().unwrap();
        replacement.carry_out(node).await;

        let refusal = SubscribeError::OtherTable { table: DiscWord::table_def().name, position: before };
        assert_eq!(resume(node, before).await.unwrap_err(), refusal, "{replacement:?}");
        assert_eq!(resume_remotely(node, before).await.unwrap_err(), refusal, "{replacement:?}");
        let refused = resume_watch(node, before).await.unwrap_err();
        assert!(refused.contains(&refusal.to_string()), "{replacement:?}: {refused}");

        let after = present_position(node);
        let refused = outdated.after(after).await.unwrap_err();
        assert!(matches!(refused, SubscribeError::OtherTable { .. }), "{replacement:?}: {refused}");
        resume(node, after).await.unwrap();
        resume_remotely(node, after).await.unwrap();
        resume_watch(node, after).await.unwrap();
    }
}

/// A node that lags opens the table that had the name before the swap, as these subscribers have done.
#[tokio::test(flavor = "multi_thread")]
async fn no_subscriber_resumes_on_a_table_that_had_lost_the_name_at_the_position() {
    let cluster = TestCluster::start(1).await;
    let node = cluster[0].node();
    let name = DiscWord::table_def().name;
    node.create_table::<DiscWord>().await.unwrap();
    node.create_table_named::<DiscWord>(&named("next")).await.unwrap();

    let client = Client::connect([node.listen_address()], None).await.unwrap();
    let remote = client.table::<DiscWord>().await.unwrap();
    let lagging = remote.changes().await.unwrap();
    let local = node.table::<DiscWord>().unwrap();
    let watched = present_table(node);
    let before = present_position(node);

    Replacement::TwoRenames.carry_out(node).await;
    let position = present_position(node);
    let refusal = SubscribeError::OtherTable { table: name.clone(), position };
    assert_eq!(lagging.after(position).await.unwrap_err(), refusal);
    let refused = watch(node, watched.clone(), before).await.unwrap_err();
    assert!(refused.contains("was replaced or renamed"), "a watch has passed the swap: {refused}");

    // The position stays that of the other table when the name is free again.
    node.drop_table(&name).await.unwrap();
    assert_eq!(remote.changes().await.unwrap().after(position).await.unwrap_err(), refusal);
    assert_eq!(local.subscribe().unwrap().1.after(position).await.unwrap_err(), refusal);
    let refused = watch(node, watched, position).await.unwrap_err();
    assert!(refused.contains(&refusal.to_string()), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_remote_subscription_follows_its_table_through_a_rename() {
    let cluster = TestCluster::start(1).await;
    let node = cluster[0].node();
    node.create_table::<DiscWord>().await.unwrap();
    let client = Client::connect([node.listen_address()], None).await.unwrap();
    let mut changes = client.table::<DiscWord>().await.unwrap().changes().await.unwrap();

    node.rename_table(&DiscWord::table_def().name, &named("renamed")).await.unwrap();
    let change = changes.next().await.unwrap().unwrap();
    assert_eq!((change.kind, change.table), (ChangeKind::Altered, Some(named("renamed"))));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_resumes_after_clean_restarts_of_its_own_node() {
    let mut cluster = TestCluster::start(3).await;
    let all_vote = || cluster.handles().iter().all(|node| node.voters().len() == 3);
    eventually("all three vote", PATIENCE, all_vote).await;
    cluster.create::<DiscWord>().await;
    let position = present_position(cluster[2].node());
    let unread = DiscWord::new("k", "not read before the stop");
    cluster[2].node().table().unwrap().insert(&unread).await.unwrap();

    cluster.stop(2).await;
    cluster.wait_leader().await;
    cluster[0].node().table::<DiscWord>().unwrap().delete("k").await.unwrap();
    cluster.restart(2).await;
    cluster.stop(2).await;
    cluster.restart(2).await;
    cluster.wait_ready().await;

    let mut changes = resume(cluster[2].node(), position).await.unwrap();
    for expected in [(None, Some(unread.clone())), (Some(unread), None)] {
        let change = tokio::time::timeout(PATIENCE, changes.next()).await.unwrap().unwrap().unwrap();
        assert_eq!((change.old, change.new), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_does_not_hide_that_a_table_was_replaced() {
    let mut cluster = TestCluster::start(1).await;
    cluster.create::<DiscWord>().await;
    let position = present_position(cluster[0].node());
    Replacement::DropAndCreate.carry_out(cluster[0].node()).await;

    cluster.stop(0).await;
    cluster.restart(0).await;
    cluster.wait_ready().await;
    let refused = resume(cluster[0].node(), position).await.unwrap_err();
    assert!(matches!(refused, SubscribeError::OtherTable { .. }), "{refused}");
}
