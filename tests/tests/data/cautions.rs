//! Calls that seldom do what their caller means get a warning, and errors of a declaration name the way out.

use std::io::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::schema::TableOptions;
use tabularaft::{Node, NodeBuilder, Record, TableDef};
use tabularaft_tests::TestCluster;
use tracing::Dispatch;
use tracing::dispatcher::DefaultGuard;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "visitor", copy = "ram", owned)]
struct Visitor {
    #[key]
    id: u64,
    unread: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "book", copy = "ram")]
struct Book {
    #[key]
    id: u64,
    name: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "book", copy = "ram", version = 2)]
struct Renamed {
    #[key]
    id: u64,
    title: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "book", copy = "ram", version = 2)]
struct RenamedWithDefault {
    #[key]
    id: u64,
    #[serde(default)]
    title: String,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "book", copy = "ram", version = 2)]
struct RenamedTooLate {
    #[key]
    id: u64,
    #[serde(default, alias = "name")]
    title: String,
}

#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The warnings of this thread.
struct Warnings {
    lines: Lines,
    _default: DefaultGuard,
    /// With only one subscriber, tracing lets any thread that has none turn a line off for all threads.
    _second_subscriber: Dispatch,
}

impl Warnings {
    fn record() -> Self {
        let lines = Lines::default();
        let writer = lines.clone();
        let subscriber = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::WARN)
            .with_writer(move || writer.clone());
        let second_subscriber = Dispatch::new(tracing_subscriber::registry());
        Self {
            lines,
            _default: tracing::subscriber::set_default(subscriber.finish()),
            _second_subscriber: second_subscriber,
        }
    }

    fn count(&self, text: &str) -> usize {
        String::from_utf8_lossy(&self.lines.0.lock()).matches(text).count()
    }
}

fn builder() -> NodeBuilder {
    Node::builder("n1@localhost").diskless().listen("127.0.0.1:0")
}

#[tokio::test]
async fn an_edit_of_the_record_of_another_node_is_reported_once() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    cluster.create::<Visitor>().await;
    let [owner, updater, modifier] = [0, 1, 2].map(|at| cluster[at].node().table::<Visitor>().unwrap());
    owner.insert_many((0..4).map(|id| Visitor { id, unread: 0 })).await.unwrap();
    cluster.wait_equal_copies().await;
    let warnings = Warnings::record();

    owner.modify(0, |visitor| visitor.unread += 1).await.unwrap();
    assert_eq!(warnings.count("edits an owned record"), 0);
    for id in [0, 1] {
        updater.update(id, Visitor::fields().unread.plus(1), None).await.unwrap();
        modifier.modify(id + 2, |visitor| visitor.unread += 1).await.unwrap();
    }
    assert_eq!(warnings.count("edits an owned record"), 2);
}

#[tokio::test]
async fn a_plain_read_of_a_table_that_the_transaction_writes_is_reported_once() {
    let node = builder().start().await.unwrap();
    node.create_table::<Book>().await.unwrap();
    node.create_table::<Visitor>().await.unwrap();
    let books = node.table::<Book>().unwrap();
    let visitors = node.table::<Visitor>().unwrap();
    let warnings = Warnings::record();

    let harmless =
        node.transaction(|tx| tx.open(&visitors)?.insert(&Visitor { id: books.count()?, unread: 0 }));
    harmless.await.unwrap();
    assert_eq!(warnings.count("plain handle"), 0);

    for _ in 0..2 {
        let unchecked =
            node.transaction(|tx| tx.open(&books)?.insert(&Book { id: books.count()?, name: String::new() }));
        unchecked.await.unwrap();
    }
    assert_eq!(warnings.count("plain handle"), 1);
}

#[tokio::test]
async fn a_builder_that_discards_an_earlier_call_says_so() {
    let warnings = Warnings::record();
    drop(builder().join("127.0.0.1:1").join("127.0.0.1:2").hold_only([]).hold_only([]));
    drop(TableDef::builder("route").unwrap().owned().options(TableOptions::default()));
    let dir = tempfile::tempdir().unwrap();
    builder().data_dir(dir.path()).start().await.unwrap().shutdown().await;

    for warning in
        ["a second `join`", "a second `hold_only`", "`options` replaces", "keeps nothing in its `data_dir`"]
    {
        assert_eq!(warnings.count(warning), 1, "{warning}");
    }
}

#[tokio::test]
async fn a_renamed_field_leads_to_an_alias() {
    let node = builder().start().await.unwrap();
    node.create_table::<Book>().await.unwrap();
    let warnings = Warnings::record();

    let error = node.create_table::<Renamed>().await.unwrap_err().to_string();
    assert!(error.contains(r#"#[serde(alias = "name")]"#), "{error}");
    assert!(error.contains("in the program") && error.contains("in the table"), "{error}");

    node.create_table::<RenamedWithDefault>().await.unwrap();
    assert_eq!(warnings.count("drops `name` and adds `title`"), 1);
    node.create_table::<RenamedTooLate>().await.unwrap();
    assert_eq!(warnings.count("the alias name for the field title"), 1);
}
