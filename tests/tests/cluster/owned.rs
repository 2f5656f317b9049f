//! Records that belong to the node that wrote them: they are deleted with it, on all copies.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tabularaft::{ChangeKind, Lifecycle, Node, Record, RemoveOptions, Table};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

/// Where a client is connected.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "connection", kind = "set", copy = "ram", owned)]
struct Connection {
    #[key]
    client: String,
}

/// The client that serves a topic.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "served", kind = "bag", copy = "disc", owned)]
struct Served {
    #[key]
    topic: String,
    client: String,
}

const CLIENTS: usize = 1_200;

fn connections(node: &Node) -> Table<Connection> {
    node.table::<Connection>().unwrap()
}

/// Each node writes records of its own; node 2 many.
async fn cluster_with_owned_records(grace_ms: u64) -> TestCluster {
    let cluster = TestCluster::builder(3).config(|config| config.owner_grace_ms = grace_ms).start().await;
    cluster.create::<Connection>().await;
    cluster.create::<Served>().await;
    for (at, node) in cluster.handles().iter().enumerate() {
        connect(node, at, if at == 2 { CLIENTS } else { 2 }).await;
    }
    cluster.wait_equal_copies().await;
    cluster
}

async fn connect(node: &Node, at: usize, clients: usize) {
    let (connections, served) = (connections(node), node.table::<Served>().unwrap());
    let writes = (0..clients).map(|client| {
        let (connections, client) = (connections.clone(), format!("{at} {client}"));
        async move { connections.insert(&Connection { client }).await.unwrap() }
    });
    futures::future::join_all(writes).await;
    served.insert(&Served { topic: "t".to_owned(), client: at.to_string() }).await.unwrap();
}

/// Waits until the nodes hold the records of these owners alone.
async fn only_those_of(cluster: &TestCluster, owners: &[usize], nodes: &[usize]) {
    let owners: BTreeSet<String> = owners.iter().map(ToString::to_string).collect();
    for node in nodes {
        let node = cluster[*node].node();
        let held = || {
            let clients = connections(node).iter().unwrap().map(|found| found.unwrap().client);
            let of =
                clients.map(|client| client.split(' ').next().unwrap().to_owned()).collect::<BTreeSet<_>>();
            let served = node.table::<Served>().unwrap().get_all("t").unwrap();
            of == owners && served.into_iter().map(|served| served.client).collect::<BTreeSet<_>>() == owners
        };
        eventually("the records of those who are gone are deleted, and no others", PATIENCE, held).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_stays_down_past_the_grace_period_loses_its_records_on_all_copies_in_few_entries() {
    let mut cluster = cluster_with_owned_records(1_500).await;
    let (_, mut changes) = connections(cluster[0].node()).subscribe().unwrap();
    cluster.kill(2).await;
    only_those_of(&cluster, &[0, 1], &[0, 1]).await;
    cluster.wait_equal_copies().await;
    let (mut deleted, mut entries) = (0, BTreeSet::new());
    while let Some(change) = changes.try_next().unwrap() {
        assert_eq!(change.kind, ChangeKind::Delete);
        deleted += 1;
        entries.insert(change.index);
    }
    assert_eq!(deleted, CLIENTS);
    assert!(entries.len() <= 6, "{} entries for {CLIENTS} records", entries.len());
    cluster.restart(2).await;
    cluster.wait_ready().await;
    connect(cluster[2].node(), 2, 1).await;
    only_those_of(&cluster, &[0, 1, 2], &[0, 1, 2]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_comes_back_in_a_new_life_loses_the_records_of_the_one_before() {
    let mut cluster = cluster_with_owned_records(600_000).await;
    cluster.kill(2).await;
    for node in [0, 1] {
        assert_eq!(
            connections(cluster[node].node()).count().unwrap(),
            CLIENTS as u64 + 4,
            "within the grace period"
        );
    }
    cluster.restart(2).await;
    cluster.wait_ready().await;
    only_those_of(&cluster, &[0, 1], &[0, 1, 2]).await;
    connect(cluster[2].node(), 2, 1).await;
    only_those_of(&cluster, &[0, 1, 2], &[0, 1, 2]).await;
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_removed_loses_its_records_at_once() {
    let mut cluster = cluster_with_owned_records(600_000).await;
    cluster.kill(2).await;
    let removed = cluster[2].name().clone();
    cluster[0]
        .run(|node| async move { node.remove(&removed, RemoveOptions::default()).await })
        .await
        .unwrap();
    only_those_of(&cluster, &[0, 1], &[0, 1]).await;
    cluster.wait_equal_copies().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_cut_off_past_the_grace_period_is_given_what_it_lost_and_can_write_it_again() {
    let cluster = cluster_with_owned_records(1_500).await;
    // With two voters, nothing could be deleted without the node that is cut off.
    let all_vote = || cluster.handles().iter().all(|node| node.voters().len() == 3);
    eventually("all three vote", PATIENCE, all_vote).await;
    let leader = cluster.wait_leader().await;
    let cut_off = (leader + 1) % 3;
    let others: Vec<usize> = (0..3).filter(|at| *at != cut_off).collect();
    let node = cluster[cut_off].node();
    let mut events = node.lifecycle();
    cluster.isolate(cut_off);
    only_those_of(&cluster, &others, &others).await;
    cluster.rejoin(cut_off);
    let owned = if cut_off == 2 { CLIENTS } else { 2 };
    let (mut lost_clients, mut lost_served) = (Vec::new(), Vec::new());
    while lost_clients.len() + lost_served.len() < owned + 1 {
        let event = tokio::time::timeout(PATIENCE, events.recv()).await.unwrap().unwrap();
        let Lifecycle::OwnedRecordsDeleted { records, all_named } = event else { continue };
        assert!(all_named && !records.is_empty());
        for record in records {
            match record.def().name.as_str() {
                "connection" => lost_clients.push(record.decode::<Connection>().unwrap()),
                _ => lost_served.push(record.decode::<Served>().unwrap()),
            }
        }
    }
    assert_eq!((lost_clients.len(), lost_served.len()), (owned, 1));
    for client in &lost_clients {
        connections(node).insert(client).await.unwrap();
    }
    node.table::<Served>().unwrap().insert(&lost_served[0]).await.unwrap();
    only_those_of(&cluster, &[0, 1, 2], &[0, 1, 2]).await;

    // A record that the application deletes itself is not lost: the next event only reports the next real loss.
    connections(node).delete(lost_clients[0].client.as_str()).await.unwrap();
    cluster.isolate(cut_off);
    only_those_of(&cluster, &others, &others).await;
    cluster.rejoin(cut_off);
    let event = tokio::time::timeout(PATIENCE, events.recv()).await.unwrap().unwrap();
    let Lifecycle::OwnedRecordsDeleted { records, .. } = event else { panic!("{event:?}") };
    assert!(records.iter().all(|record| record.decode::<Connection>().ok().as_ref() != lost_clients.first()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_history_that_is_too_short_reports_a_loss_only_if_there_was_one() {
    let cluster = TestCluster::builder(3)
        .config(|config| (config.owner_grace_ms, config.history_bytes) = (1_500, 1))
        .start()
        .await;
    let all_vote = || cluster.handles().iter().all(|node| node.voters().len() == 3);
    eventually("all three vote", PATIENCE, all_vote).await;
    let cut_off = (cluster.wait_leader().await + 1) % 3;
    let others: Vec<usize> = (0..3).filter(|at| *at != cut_off).collect();
    let mut events: Vec<_> = cluster.handles().iter().map(Node::lifecycle).collect();
    cluster.create::<Connection>().await;
    cluster.create::<Served>().await;
    for (at, node) in cluster.handles().iter().enumerate() {
        connect(node, at, 2).await;
    }
    cluster.wait_equal_copies().await;
    cluster.isolate(cut_off);
    only_those_of(&cluster, &others, &others).await;
    cluster.rejoin(cut_off);

    let is_loss =
        |event: &Lifecycle| matches!(event, Lifecycle::OwnedRecordsDeleted { all_named: false, .. });
    while !is_loss(&tokio::time::timeout(PATIENCE, events[cut_off].recv()).await.unwrap().unwrap()) {}
    for other in others {
        let received: Vec<_> = std::iter::from_fn(|| events[other].try_recv().ok()).collect();
        assert!(!received.iter().any(is_loss), "{received:?}");
    }
}
