//! What a node leaves of its host's process. The test looks at the whole process, so it has one of its own.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use tabularaft::{Node, Table, WriteError};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, eventually};
use tracing::level_filters::LevelFilter;

fn threads_and_descriptors() -> [usize; 2] {
    ["task", "fd"].map(|kind| std::fs::read_dir(format!("/proc/self/{kind}")).unwrap().count())
}

async fn run_a_node() -> Table<DiscWord> {
    let dir = tempfile::tempdir().unwrap();
    let node =
        Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0").start().await.unwrap();
    node.create_table::<DiscWord>().await.unwrap();
    let words = node.table::<DiscWord>().unwrap();
    node.lock("one").acquire(PATIENCE).await.unwrap().release().await;
    std::thread::scope(|scope| scope.spawn(|| futures::executor::block_on(words.clear())).join().unwrap())
        .unwrap();
    let level = LevelFilter::current();
    node.shutdown().await;
    assert!(level <= LevelFilter::WARN, "the level is {level}");
    node.shutdown().await;
    words
}

#[tokio::test]
async fn a_node_leaves_the_logging_alone_and_a_stopped_one_holds_no_threads() {
    let before = threads_and_descriptors();
    let first = run_a_node().await;
    assert!(!tracing::dispatcher::has_been_set(), "that turns off the bridge to `log`");
    tracing_subscriber::fmt().with_max_level(LevelFilter::WARN).init();
    let second = run_a_node().await;
    eventually("all threads and descriptors are released", PATIENCE, || threads_and_descriptors() == before)
        .await;
    for words in [first, second] {
        assert!(matches!(words.clear().await, Err(WriteError::Stopped)));
    }
}
