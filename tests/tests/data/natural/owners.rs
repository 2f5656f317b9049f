//! A running process loses no owned record unnoticed.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::error::SubscribeError;
use tabularaft::{Function, Lifecycle, Node, Record, Update, register_function};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};
use tokio::sync::{broadcast, mpsc};

use crate::records::support::{Admin, node, says};

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "visitor", copy = "ram", owned)]
struct Visitor {
    #[key]
    id: u64,
    unread: u64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "seat", kind = "bag", copy = "ram", owned)]
struct Seat {
    #[key]
    room: u64,
    number: u64,
}

fn greet(visitor: Option<Visitor>, (): ()) -> Result<Update<Visitor, ()>, String> {
    Ok(Update::put(Visitor { unread: 1, ..visitor.ok_or("gone")? }, ()))
}

static GREET: Function<Visitor, (), ()> = Function::new("natural_greet", greet);
register_function!(GREET);

async fn edit_and_take_over(node: &Node) {
    node.linearize().await.unwrap();
    let visitors = node.table::<Visitor>().unwrap();
    let remote = node.client().table::<Visitor>().await.unwrap();
    let one_more = || Visitor::fields().unread.plus(1);

    visitors.update(0, one_more(), None).await.unwrap();
    visitors.modify(1, |visitor| visitor.unread += 1).await.unwrap();
    visitors.call(&GREET, 2, &()).await.unwrap();
    visitors.query().range(3..4).update(|visitor| visitor.unread += 1).await.unwrap();
    node.transaction(|tx| tx.open(&visitors)?.update(4, one_more(), None)).await.unwrap();
    remote.modify(5, |visitor| visitor.unread += 1).await.unwrap();
    node.table::<Seat>().unwrap().query().update(|seat| seat.number += 1).await.unwrap();

    visitors.insert(&Visitor { id: 6, unread: 1 }).await.unwrap();
    let version = visitors.get_versioned(7).unwrap().unwrap().version;
    visitors.compare_and_swap(version, &Visitor { id: 7, unread: 1 }).await.unwrap();
    visitors.update(8, one_more(), Some(&Visitor { id: 8, unread: 0 })).await.unwrap();
    node.table::<Seat>().unwrap().insert(&Seat { room: 2, number: 0 }).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_keeps_the_owner_and_an_insert_takes_the_record_over() {
    let mut cluster = TestCluster::start(3).await;
    cluster.create::<Visitor>().await;
    cluster.create::<Seat>().await;
    let nodes = cluster.handles();
    let (visitors, seats) = (nodes[0].table::<Visitor>().unwrap(), nodes[0].table::<Seat>().unwrap());
    visitors.insert_many((0..8).map(|id| Visitor { id, unread: 0 })).await.unwrap();
    seats.insert_many((0..3).map(|number| Seat { room: 1, number })).await.unwrap();

    edit_and_take_over(&nodes[2]).await;
    cluster.stop(2).await;
    eventually("the records of the stopped node go", PATIENCE, || {
        (6..9).all(|id| !visitors.contains(id).unwrap())
            && !seats.contains(2).unwrap()
            && seats.get_all(1).unwrap().iter().all(|seat| seat.number > 0)
    })
    .await;
    assert_eq!(visitors.query().filter(Visitor::fields().unread.eq(1)).count().unwrap(), 6);
    assert_eq!(seats.count().unwrap(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_outside_the_cluster_stores_no_owned_record_and_may_delete_one() {
    let node = node().await;
    node.create_table::<Visitor>().await.unwrap();
    node.table::<Visitor>().unwrap().insert(&Visitor { id: 1, unread: 0 }).await.unwrap();

    let shell = Admin::of(&node);
    says(
        shell.refused(&["put", "visitor", r#"{"id":2,"unread":0}"#]),
        &["owned by nodes", "program of a member"],
    );
    shell.done(&["delete", "visitor", "1"]);
    assert_eq!(node.table::<Visitor>().unwrap().count().unwrap(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_incarnation_is_told_of_its_loss_and_its_subscriptions_go_on() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<Visitor>().await;
    let node = cluster.handles().remove(0);
    let visitors = node.table::<Visitor>().unwrap();
    let (_, mut changes) = visitors.subscribe().unwrap();
    let (_, mut members) = node.subscribe_members().unwrap();
    let mut events = node.lifecycle();

    let noticed = async {
        let (compacted, of_table) = tokio::join!(node.compact(), changes.next());
        compacted.unwrap();
        assert!(matches!(of_table, Err(SubscribeError::Compacted { .. })), "{of_table:?}");
        while !matches!(events.recv().await.unwrap(), Lifecycle::OwnedRecordsDeleted { all_named: false, .. })
        {
        }

        assert_eq!(changes.resync().unwrap().count(), 0);
        visitors.insert(&Visitor { id: 1, unread: 0 }).await.unwrap();
        assert!(changes.next().await.unwrap().is_some());
        let end = loop {
            if let Err(error) = members.next().await {
                break error;
            }
        };
        assert!(matches!(end, SubscribeError::Compacted { .. }), "{end}");

        node.shutdown().await;
        while let Ok(Some(_)) = changes.next().await {}
        says(changes.next().await.unwrap_err(), &["not running"]);
    };
    tokio::time::timeout(PATIENCE + Duration::from_secs(10), noticed).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_incarnation_is_told_of_its_loss_before_its_reboot_hooks_run() {
    let dir = tempfile::tempdir().unwrap();
    let on_disk = |name| Node::builder(name).data_dir(dir.path().join(name)).listen("127.0.0.1:0");
    let first = on_disk("n1@localhost").start().await.unwrap();
    first.create_table::<Visitor>().await.unwrap();
    let events = Arc::new(Mutex::new(None::<broadcast::Receiver<Lifecycle>>));
    let (count, mut counts) = mpsc::channel(1);
    let seen_by_hook = Arc::clone(&events);
    let builder = on_disk("n2@localhost").rebooted("count", move |_| {
        if let Some(events) = seen_by_hook.lock().unwrap().as_mut() {
            let sent = std::iter::from_fn(|| events.try_recv().ok());
            let losses = sent.filter(|event| matches!(event, Lifecycle::OwnedRecordsDeleted { .. }));
            count.try_send(losses.count()).unwrap();
        }
        Box::pin(async {})
    });
    let peer = first.listen_address().to_string();
    let second = builder.join(&peer).start().await.unwrap();
    *events.lock().unwrap() = Some(second.lifecycle());

    for _ in 0..3 {
        second.leave().await.unwrap();
        assert_eq!(counts.try_recv(), Ok(1), "after the leave");
        second.join(&peer).await.unwrap();
        assert_eq!(counts.try_recv(), Ok(1), "after the join");
        second.compact().await.unwrap();
        assert_eq!(counts.try_recv(), Ok(1), "after the compaction");
    }
    second.table::<Visitor>().unwrap().insert(&Visitor { id: 1, unread: 0 }).await.unwrap();
    second.shutdown().await;
    first.shutdown().await;
}
