//! The spans of an application's calls. The test sets the subscriber of the whole process, so it has a process of its own.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeMap;
use std::fmt::{Debug, Write as _};

use futures::FutureExt as _;
use parking_lot::Mutex;
use tabularaft::remote::Client;
use tabularaft::{Error, Node};
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, eventually};
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Instrument as _, Level, Subscriber};
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The open spans below the application's span, each as its name and its fields.
static OPEN: Mutex<BTreeMap<u64, String>> = Mutex::new(BTreeMap::new());
static CLOSED: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Exporter;

impl<S: Subscriber + for<'a> LookupSpan<'a>> tracing_subscriber::Layer<S> for Exporter {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let span = context.span(id).unwrap();
        if span.scope().any(|above| above.name() == "application") {
            assert_eq!(*span.metadata().level(), Level::DEBUG);
            OPEN.lock().insert(id.into_u64(), span.name().to_owned());
            self.on_record(id, &Record::new(attributes.values()), context.clone());
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, _: Context<'_, S>) {
        if let Some(text) = OPEN.lock().get_mut(&id.into_u64()) {
            values
                .record(&mut |field: &Field, value: &dyn Debug| write!(text, " {field}={value:?}").unwrap());
        }
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        let closed = OPEN.lock().remove(&id.into_u64());
        if !context.metadata(&id).unwrap().target().starts_with("openraft") {
            CLOSED.lock().extend(closed.map(|text| text.replace('"', "")));
        }
    }
}

async fn application() -> Result<(Node, Client), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    node.create_table::<DiscWord>().await?;
    let secret = DiscWord::new("secret key", "secret word");

    let words = node.table::<DiscWord>()?;
    words.insert(&secret).await?;
    words.insert_new(&secret).await.unwrap_err();
    words.query().delete().await?;
    node.transaction(|tx| tx.open(&words)?.insert(&secret)).await?;
    node.linearize().await?;
    node.lock("secret lock").acquire(PATIENCE).await?.release().await;

    let client = Client::connect([node.listen_address()], None).await?;
    let words = client.table::<DiscWord>().await?;
    assert!(words.insert(&secret).now_or_never().is_none());
    words.take("secret key").await?;
    client.transaction(async |tx| tx.open(&words)?.insert(&secret).await).await?;
    words.linearize().await?;
    Ok((node, client))
}

#[tokio::test]
async fn each_call_has_one_span_and_no_task_keeps_the_applications_span_open() {
    tracing_subscriber::registry().with(Exporter).init();

    let (node, _client) = application().instrument(tracing::debug_span!("application")).await.unwrap();
    eventually("the application's span is closed", PATIENCE, || OPEN.lock().is_empty()).await;
    node.shutdown().await;

    let expected = [
        "write table=disc_word outcome=ok",
        "write table=disc_word outcome=rejected",
        "write table=disc_word outcome=ok",
        "transaction table=disc_word outcome=ok",
        "linearize outcome=ok",
        "lock table=tabularaft_lock outcome=ok",
        "write table=disc_word outcome=cancelled",
        "transaction table=disc_word outcome=ok",
        "transaction table=disc_word outcome=ok",
        "linearize table=disc_word outcome=ok",
        "application",
    ];
    assert_eq!(*CLOSED.lock(), expected);
}
