//! A call behaves as any future does, and the small conveniences of a service.

use std::time::{Duration, SystemTime};

use chrono::{DateTime, FixedOffset, NaiveDate, Utc};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::admin::AdminClient;
use tabularaft::schema::{IndexDef, IndexOn, register_index_function};
use tabularaft::services::{Method, Service};
use tabularaft::{BackupOptions, Error, Node, ReadError, Record, WriteError};
use tabularaft_tests::PATIENCE;

use crate::records::support::{Admin, builder, node, record, says};

record!(Count(table = "count", copy = "ram") { #[key] id: u64, value: u64 });

async fn every_kind_of_call(node: &Node) -> Result<(), Error> {
    const ECHO: Method<u8, u8> = Method::new("echo");
    node.create_table::<Count>().await?;
    let counts = node.table::<Count>()?;
    counts.insert(&Count { id: 1, value: 0 }).await?;
    futures::future::try_join_all((0..8).map(|_| counts.modify(1, |count| count.value += 1))).await?;
    counts.linearize().await?;
    assert_eq!(counts.get(1)?.unwrap().value, 8);
    let held = node.lock("one").acquire(PATIENCE).await?;
    assert!(node.lock("one").acquire(Duration::from_millis(20)).await.is_err(), "a deadline passes");
    held.release().await;
    let _served =
        node.serve("echo", Service::builder().on(ECHO, |byte, _| async move { Ok(byte) }).build()).await?;
    assert_eq!(node.proxy("echo").call(ECHO, &7).await?, 7);
    node.unregister("echo").await?;
    node.backup_to(Vec::new(), &BackupOptions::default()).await?;
    node.status().await?;

    // A node that has just joined is not yet fit to lead.
    let began = std::time::Instant::now();
    while let Err(refusal) = node.transfer_leader(None).await {
        assert!(refusal.to_string().contains("no other node can lead"), "{refusal}");
        assert!(began.elapsed() < PATIENCE, "{refusal}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn any_executor_can_await_a_call() {
    let first = node().await;
    let address = first.listen_address().to_string();
    let second = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let calling = std::thread::spawn(move || {
        let without_timers = tokio::runtime::Builder::new_current_thread().build().unwrap();
        says(futures::executor::block_on(builder().start()).unwrap_err(), &["tokio runtime"]);
        futures::executor::block_on(async {
            second.join(&address).await.unwrap();
            every_kind_of_call(&second).await.unwrap();
            AdminClient::connect(&address, None, PATIENCE).await.unwrap().status().await.unwrap();
        });
        without_timers.block_on(every_kind_of_call(&second)).unwrap();
        without_timers.block_on(second.shutdown());
    });
    calling.join().unwrap();
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "gated", copy = "ram", index(name = "gate", function = "gate"))]
struct Gated {
    #[key]
    id: u64,
}

/// Applying a record waits for this lock, and notes the name of its thread.
static GATE: Mutex<Vec<Option<String>>> = Mutex::new(Vec::new());

fn gate(record: &Gated) -> [u64; 1] {
    GATE.try_lock_for(PATIENCE).unwrap().push(std::thread::current().name().map(str::to_owned));
    [record.id]
}

register_index_function!("gate", gate: fn(&Gated) -> [u64; 1]);

#[test]
fn a_stalled_engine_holds_up_neither_the_callers_thread_nor_its_deadline() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let node = runtime.block_on(node());
    runtime.block_on(node.create_table::<Gated>()).unwrap();
    let table = node.table::<Gated>().unwrap();
    let closed = GATE.lock();
    let hasty = table.with_timeout(Duration::from_millis(100));
    let outcome = runtime.block_on(hasty.insert(&Gated { id: 1 }));
    assert!(matches!(outcome, Err(WriteError::Unknown { .. } | WriteError::NoLeader)), "{outcome:?}");
    drop(closed);
    runtime.block_on(table.insert(&Gated { id: 2 })).unwrap();
    let threads = GATE.lock();
    assert!(
        !threads.is_empty()
            && threads.iter().all(|name| name.as_deref().is_some_and(|name| [
                "tabularaft",
                "tabularaft-writes"
            ]
            .contains(&name)))
    );
}

#[tokio::test]
async fn a_write_is_not_first_sent_after_its_deadline() {
    let node = builder().worker_threads(0).start().await.unwrap();
    node.create_table::<Count>().await.unwrap();
    let counts = node.table::<Count>().unwrap();
    let hasty = counts.with_timeout(Duration::from_millis(20));
    let mut parked = Box::pin(futures::future::maybe_done(hasty.insert(&Count { id: 1, value: 0 })));
    let _ = futures::poll!(&mut parked);
    // The node shares this thread.
    std::thread::sleep(Duration::from_millis(30));
    counts.insert(&Count { id: 2, value: 0 }).await.unwrap();
    assert!(!counts.contains(1).unwrap());
    parked.as_mut().await;
    assert!(matches!(parked.as_mut().take_output(), Some(Err(WriteError::NoLeader))));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_own_error_writes_nothing_and_counts_only_if_its_reads_still_hold() {
    let node = node().await;
    node.create_table::<Count>().await.unwrap();
    let counts = node.table::<Count>().unwrap();
    let outcome = node.try_transaction(|tx| -> Result<(), Box<dyn std::error::Error>> {
        let table = tx.open(&counts)?;
        table.insert(&Count { id: 2, value: 0 })?;
        if table.contains(1)? {
            return Err("present".into());
        }
        let insert = || futures::executor::block_on(counts.insert(&Count { id: 1, value: 0 }));
        std::thread::scope(|scope| scope.spawn(insert).join().unwrap())?;
        Err("absent".into())
    });
    assert_eq!(outcome.await.unwrap_err().to_string(), "present");
    assert_eq!(counts.modify(2, |count| count.value = 1).await.unwrap(), None);
    says(counts.modify(1, |count| count.id = 3).await.unwrap_err(), &["must not change the key"]);
}

#[tokio::test]
async fn a_time_that_no_record_can_hold_is_before_or_after_all_others() {
    record!(Event(table = "event") {
        #[key] day: NaiveDate, #[index] at: SystemTime, utc: Option<DateTime<Utc>>, zoned: DateTime<FixedOffset>
    });
    let node = node().await;
    node.create_table::<Event>().await.unwrap();
    let events = node.table::<Event>().unwrap();
    let utc = "9999-12-31T23:59:59.999999999Z".parse().ok();
    let zoned = "2026-03-01T12:00:00+02:00".parse().unwrap();
    let event = Event { day: "2026-03-01".parse().unwrap(), at: SystemTime::UNIX_EPOCH, utc, zoned };
    events.insert(&event).await.unwrap();
    let far = Duration::from_secs(1 << 40);
    assert_eq!(events.by(Event::indexes().at).range(event.at - far..event.at + far).count(), Ok(1));
    let field = Event::fields();
    let count = |filter| events.query().filter(filter).count().unwrap();
    let [first, last] = [DateTime::<Utc>::MIN_UTC, DateTime::<Utc>::MAX_UTC];
    assert_eq!([field.at.gt(event.at - far), field.utc.lt(last), field.utc.gt(first)].map(count), [1; 3]);
    assert_eq!([field.at.le(event.at - far), field.utc.eq(last), field.utc.le(first)].map(count), [0; 3]);
    assert_eq!(count(field.day.between(NaiveDate::MIN, NaiveDate::MAX)), 1);
    assert_eq!(events.query().range(NaiveDate::MIN..NaiveDate::MAX).count(), Ok(1));
    says(events.insert(&Event { day: NaiveDate::MAX, ..event.clone() }).await.unwrap_err(), &["9999"]);
    assert_eq!(events.get(event.day).unwrap(), Some(event));
}

#[tokio::test]
async fn a_cursor_ends_when_the_type_of_its_order_changes() {
    record!(Narrow(table = "score") { #[key] id: u16, points: u16 });
    record!(Wide(table = "score", version = 2) { #[key] id: u16, points: i64 });
    let node = node().await;
    node.create_table::<Narrow>().await.unwrap();
    let scores = node.table::<Narrow>().unwrap();
    scores.insert_many((0..4).map(|id| Narrow { id, points: id })).await.unwrap();
    let query = scores.query().order_by("points");
    let next = query.page(None, 2).unwrap().next;
    node.create_table::<Wide>().await.unwrap();
    assert_eq!(query.page(next.as_ref(), 2), Err(ReadError::Cursor));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_checks_dates_and_lists_a_compound_index() {
    let node = node().await;
    let admin = Admin::of(&node);
    admin.line("table create visit --kind set --copy ram --field id:u8 --field day:date --key id");
    admin.line(r#"put visit {"id":1,"day":"2026-03-01"}"#);
    says(admin.refused(&["put", "visit", r#"{"id":1,"day":"2026-3-1"}"#]), &["2026-03-01"]);
    let both = IndexDef::new("both", IndexOn::Fields(vec!["day".into(), "id".into()]));
    node.add_index(&"visit".parse().unwrap(), both).await.unwrap();
    says(admin.line("table info visit"), &["both, over fields day, id"]);
}

#[tokio::test]
async fn a_node_that_waits_for_its_first_cluster_says_so() {
    let discovery = serde_json::json!({ "discovery": { "strategy": "static", "seeds": ["127.0.0.1:1"], "form": "expect(3)" } });
    let node = builder().config(serde_json::from_value(discovery).unwrap()).start().await.unwrap();

    let errors = [
        Error::from(node.create_table::<Count>().await.unwrap_err()),
        node.table::<Count>().unwrap_err().into(),
        node.linearize().await.unwrap_err().into(),
        node.transaction(|_| Ok(())).await.unwrap_err().into(),
    ];
    for error in errors {
        assert!(error.is_retryable(), "{error}");
        says(error, &["in no cluster yet", "wait_for_tables"]);
    }

    node.shutdown().await;
    assert_eq!(node.linearize().await, Err(ReadError::Stopped));
}
