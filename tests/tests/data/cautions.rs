//! Calls that seldom do what their caller means get a warning, and errors of a declaration name the way out.

use std::io::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::schema::TableOptions;
use tabularaft::{Node, NodeBuilder, Record, TableDef};
use tracing::Dispatch;
use tracing::dispatcher::DefaultGuard;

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
struct RenamedWithAlias {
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
async fn a_builder_that_discards_an_earlier_call_says_so() {
    let warnings = Warnings::record();
    drop(builder().join("127.0.0.1:1").join("127.0.0.1:2").hold_only([]).hold_only([]));
    drop(TableDef::builder("route").unwrap().owned().options(TableOptions::default()));

    for warning in ["a second `join`", "a second `hold_only`", "`options` replaces"] {
        assert_eq!(warnings.count(warning), 1, "{warning}");
    }
}

#[tokio::test]
async fn a_renamed_field_leads_to_an_alias() {
    let node = builder().start().await.unwrap();
    node.create_table::<Book>().await.unwrap();
    let error = node.create_table::<Renamed>().await.unwrap_err().to_string();
    assert!(error.contains(r#"#[serde(alias = "name")]"#), "{error}");
    assert!(error.contains("in the program") && error.contains("in the table"), "{error}");

    let error = node.create_table::<RenamedWithDefault>().await.unwrap_err().to_string();
    assert!(error.contains(r#"#[serde(alias = "name")]"#), "{error}");
    node.create_table::<RenamedWithAlias>().await.unwrap();
}
