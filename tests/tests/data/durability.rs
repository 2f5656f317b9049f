//! Which writes wait for a sync. `cargo xtask sim --trial durability` checks what they survive.

use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::{Durability, Node, Record, Sum};
use tabularaft_tests::tables::{DiscCount, RamWord};

#[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
#[record(table = "own_note", local_content)]
struct OwnNote {
    #[key]
    key: u8,
}

fn syncs(node: &Node) -> u64 {
    node.metrics().log_sync_duration.count()
}

#[test]
fn written_writes_return_their_results_on_every_node_and_share_one_later_sync() {
    let mut cluster = tabularaft_testing::Cluster::new(3, 1);
    cluster.run(0, async |node| node.create_table::<DiscCount>().await.unwrap());
    cluster.advance(Duration::from_secs(2));
    for at in 0..3 {
        let before = cluster.with_node(at, syncs);
        cluster.run(at, async move |node| {
            let counts = node.table::<DiscCount>().unwrap().with_durability(Durability::Written);
            let version = counts.insert(&DiscCount { writer: "w".into(), value: 1 }).await.unwrap();
            assert_eq!(counts.get_versioned("w").unwrap().unwrap().version, version);
            assert_eq!(counts.add("w", "value", 2_i64, None).await.unwrap(), Sum::Unsigned(3));
            assert_eq!(counts.query().update(|count| count.value += 1).await.unwrap(), 1);
            let deleted = node.transaction(|tx| {
                tx.set_durability(Durability::Written);
                tx.table::<DiscCount>()?.delete("w")
            });
            deleted.await.unwrap();
        });
        assert_eq!(cluster.with_node(at, syncs), before);
        cluster.advance(Duration::from_secs(2));
        assert_eq!(cluster.with_node(at, syncs), before + 1);
    }
}

#[test]
fn a_table_with_local_content_stays_local_with_any_durability() {
    let mut cluster = tabularaft_testing::Cluster::new(3, 1);
    cluster.run(0, async |node| node.create_table::<OwnNote>().await.unwrap());
    cluster.advance(Duration::from_secs(2));

    for (at, first_key) in [(0, 0), (1, 2)] {
        cluster.run(at, async move |node| {
            for (key, durability) in (first_key..).zip([Durability::Written, Durability::Synced]) {
                let notes = node.table::<OwnNote>().unwrap().with_durability(durability);
                notes.insert(&OwnNote { key }).await.unwrap();
            }
        });
    }
    cluster.advance(Duration::from_secs(2));

    let keys = [0, 1, 2].map(|at| {
        cluster.with_node(at, |node| {
            let notes = node.table::<OwnNote>().unwrap();
            Vec::from_iter((0..4_u8).filter(|key| notes.get(*key).unwrap().is_some()))
        })
    });
    assert_eq!(keys, [vec![0, 1], vec![2, 3], vec![]]);
}

/// An executor that knows nothing of tokio.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    struct Signal(mpsc::SyncSender<()>);
    impl Wake for Signal {
        fn wake(self: Arc<Self>) {
            let _ = self.0.try_send(());
        }
    }
    let ((wake, woken), mut future) = (mpsc::sync_channel(1), std::pin::pin!(future));
    let waker = Arc::new(Signal(wake)).into();
    loop {
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return output;
        }
        woken.recv_timeout(Duration::from_secs(60)).expect("the write is woken");
    }
}

#[tokio::test]
async fn a_write_ends_under_another_executor_inside_of_a_task() {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    node.create_table::<RamWord>().await.unwrap();
    let words = node.table::<RamWord>().unwrap();
    for number in 0..20 {
        block_on(words.insert(&RamWord::new("key", number))).unwrap();
        tokio::task::yield_now().await;
    }
    assert_eq!(words.get("key").unwrap().unwrap().word, "19");
}
