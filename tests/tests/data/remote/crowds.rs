//! Many clients and idle subscribers beside members, operators and writers.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use futures::{FutureExt as _, Stream as _};
use tabularaft::admin::AdminClient;
use tabularaft::remote::Client;
use tabularaft::{BackupOptions, Node, NodeBuilder, NodeConfig, RestoreOptions, SubscribeError};
use tabularaft_tests::tables::{RamCount, RamWord};
use tabularaft_tests::{PATIENCE, eventually};

fn builder(name: &str) -> NodeBuilder {
    Node::builder(format!("{name}@localhost")).diskless().listen("127.0.0.1:0")
}

async fn connect(node: &Node) -> Client {
    Client::connect([node.listen_address()], None).await.unwrap().with_timeout(PATIENCE)
}

/// A node whose history holds fewer changes than [`overflow_history`] makes.
async fn with_short_history() -> Node {
    let config = NodeConfig { history_bytes: 20_000, ..NodeConfig::default() };
    let node = builder("n1").config(config).start().await.unwrap();
    node.create_table::<RamCount>().await.unwrap();
    node.create_table::<RamWord>().await.unwrap();
    node
}

async fn overflow_history(node: &Node) {
    let words = node.table::<RamWord>().unwrap();
    for number in 0..100 {
        words.insert(&RamWord::new(number, "x".repeat(1_000))).await.unwrap();
    }
}

#[derive(Default)]
struct WakeCount(AtomicUsize);

impl Wake for WakeCount {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_node_tells_further_clients_why_and_still_serves_members_and_operators() {
    let node = builder("n1").clients_max(1).start().await.unwrap();
    node.create_table::<RamWord>().await.unwrap();
    let address = node.listen_address().to_string();
    let seated = connect(&node).await;
    // This client dials at its first request, so its own timeout holds.
    let further = seated.beside(std::slice::from_ref(&address), None).unwrap();

    let impatient = further.with_timeout(Duration::from_millis(500));
    let refused = async {
        // On a loaded machine the timeout may come before the node's answer.
        while !impatient.table::<RamWord>().await.unwrap_err().to_string().contains("limit of 1 clients") {}
    };
    tokio::time::timeout(PATIENCE, refused).await.expect("the refusal names the limit");

    AdminClient::connect(&address, None, PATIENCE).await.unwrap().status().await.unwrap();
    let member = builder("n2").join(&address).hold_only([]).start().await.unwrap();
    assert_eq!(member.remote_table::<RamWord>().await.unwrap().count().await, Ok(0));
    let metrics = node.metrics();
    assert_eq!((metrics.clients, metrics.clients_limit), (1, 1));
    assert!(metrics.clients_refused > 0);

    drop(seated);
    further.table::<RamWord>().await.unwrap().insert(&RamWord::new("a", "b")).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_to_another_table_neither_wake_a_subscriber_nor_leave_it_behind() {
    let node = with_short_history().await;
    let counts = node.table::<RamCount>().unwrap();
    // The creation of a table wakes all subscribers. That is over when a later write is acknowledged.
    overflow_history(&node).await;
    let (_, mut changes) = counts.subscribe().unwrap();
    let began = changes.position();
    let wakes = Arc::new(WakeCount::default());
    let waker = Waker::from(Arc::clone(&wakes));
    assert!(Pin::new(&mut changes).poll_next(&mut Context::from_waker(&waker)).is_pending());

    overflow_history(&node).await;
    assert_eq!(wakes.0.load(Ordering::SeqCst), 0);
    assert!(changes.position().index().0 >= began.index().0 + 100, "the position follows the cluster");

    let count = RamCount { writer: "a".to_owned(), value: 1 };
    counts.insert(&count).await.unwrap();
    eventually("the subscriber is woken", PATIENCE, || wakes.0.load(Ordering::SeqCst) == 1).await;
    assert_eq!(changes.next().await.unwrap().unwrap().new.as_ref(), Some(&count));
    let mut resumed = counts.subscribe().unwrap().1.after(began).await.unwrap();
    assert_eq!(resumed.next().await.unwrap().unwrap().new, Some(count));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_remote_subscriber_outlasts_the_history_but_is_told_of_a_change_that_it_has_lost() {
    let node = with_short_history().await;
    let counts = connect(&node).await.table::<RamCount>().await.unwrap();
    let mut polling = counts.changes().await.unwrap();
    let mut unread = counts.changes().await.unwrap();
    let began = unread.position();
    assert!(polling.next().now_or_never().is_none());

    overflow_history(&node).await;
    let count = RamCount { writer: "a".to_owned(), value: 1 };
    counts.insert(&count).await.unwrap();
    for changes in [&mut polling, &mut unread] {
        assert_eq!(changes.next().await.unwrap().unwrap().new.as_ref(), Some(&count));
    }

    overflow_history(&node).await;
    let resumed = counts.changes().await.unwrap().after(began).await;
    assert!(matches!(resumed, Err(SubscribeError::Compacted { .. })), "{resumed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_position_of_the_cluster_whose_backup_was_restored_is_of_another_cluster() {
    let former = with_short_history().await;
    let position = former.table::<RamCount>().unwrap().subscribe().unwrap().1.position();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    former.backup(&file, &BackupOptions::default()).await.unwrap();
    let node = builder("n2").start().await.unwrap();
    node.restore(&file, &RestoreOptions::default()).await.unwrap();

    let local = node.table::<RamCount>().unwrap().subscribe().unwrap().1;
    assert!(local.position().recoveries() > position.recoveries(), "the epochs are as after a recovery");
    assert_eq!(local.after(position).await.unwrap_err(), SubscribeError::OtherCluster(position));
    for client in [connect(&node).await, node.client()] {
        let remote = client.table::<RamCount>().await.unwrap().changes().await.unwrap();
        assert_eq!(remote.after(position).await.unwrap_err(), SubscribeError::OtherCluster(position));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_only_reads_takes_one_seat_so_each_voter_adds_room() {
    let mut nodes = vec![builder("n1").clients_max(1).start().await.unwrap()];
    for name in ["n2", "n3"] {
        let joining = builder(name).clients_max(1).join(nodes[0].listen_address().to_string());
        nodes.push(joining.start().await.unwrap());
    }
    nodes[0].create_table::<RamWord>().await.unwrap();
    let seeds: Vec<_> = nodes.iter().map(Node::listen_address).collect();

    let mut readers = Vec::new();
    for count in 1..=3 {
        let client = Client::connect(&seeds, None).await.unwrap().with_timeout(PATIENCE);
        let words = client.table::<RamWord>().await.unwrap();
        assert_eq!(words.count().await, Ok(0));
        readers.push(words);
        eventually("each client has one seat", PATIENCE, || {
            nodes.iter().filter(|node| node.metrics().clients == 1).count() == count
        })
        .await;
    }

    // The leader is full for two of them.
    for (number, words) in readers.iter().enumerate() {
        words.insert(&RamWord::new(number, "w")).await.unwrap();
    }
}
