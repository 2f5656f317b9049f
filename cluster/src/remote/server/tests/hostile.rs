//! Requests that no typed handle makes, from a token that may write.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::error::RemoteError;
use tabularaft_engine::write::{Combine, Delta, Guard, Op, Rejection, Request, Space, Update};
use tabularaft_schema::{Record, SchemaChange, TableOption};
use tabularaft_store::IndexBounds;

use super::fixture::{Fixture, Item, NotedItem, Route, key, name, record, shape};
use crate::admin::TokenRole;
use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Found, Outcome, Read, What};
use crate::remote::selection::Selection;
use crate::remote::shape::Shape;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "tag", kind = "bag", copy = "ram", crate = "tabularaft_schema")]
struct Tag {
    #[key]
    id: u64,
    count: u8,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "route", copy = "ram", owned, crate = "tabularaft_schema")]
struct Owned {
    #[key]
    id: u64,
    count: u8,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "mine", copy = "ram", crate = "tabularaft_schema")]
struct Stranger {
    #[key]
    id: String,
}

async fn start() -> (Fixture, Route) {
    let fixture = Fixture::start().await;
    let writer = Route::Tunnel(fixture.token("writer", TokenRole::Write, &[]).await);
    (fixture, writer)
}

fn is_refused(outcome: &Result<Outcome, Failure>) -> bool {
    matches!(outcome, Err(Failure::Rejected(_) | Failure::Remote(RemoteError::Invalid(_)) | Failure::Stale))
}

/// Operations on `mine` whose key or record is wrong.
fn wrong_operations(fixture: &Fixture) -> Vec<Op> {
    let table = fixture.known("mine").id;
    let otherwise = Some(record(3));
    let change = Update::Combine { field: 1, how: Combine::Add, number: Delta::Integer(1), otherwise };
    vec![
        Op::Put { table, key: key(2), value: record(3) },
        Op::InsertNew { table, key: key(2), value: record(3) },
        Op::Put { table, key: key(2), value: Bytes::new() },
        Op::Put { table, key: key(2), value: [&record(2)[..], &[0]].concat().into() },
        // The number 300 in a field of one byte.
        Op::Put { table, key: key(2), value: Bytes::from_static(&[2, 0xac, 0x02]) },
        Op::Put { table, key: Bytes::new(), value: record(2) },
        Op::DeleteObject { table, key: key(1), value: Bytes::from_static(&[0xff]) },
        Op::Delete { table, key: Bytes::from_static(b"no key of a number") },
        Op::Update { table, key: key(2), change },
        Op::DeleteIfUnchanged { table, records: vec![(key(1), fixture.version("mine", 1))] },
        Op::Rewrite { table, record_version: 1, records: Vec::new() },
        Op::Restart { table },
        Op::Schema(SchemaChange::DropTable(name("mine"))),
        Op::Barrier { token: 1 },
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_one_wrong_operation_changes_nothing() {
    let (fixture, writer) = start().await;
    for op in wrong_operations(&fixture) {
        let ask = fixture.write("mine", Vec::new(), vec![fixture.put("mine", 5), op.clone()]);
        let outcome = fixture.ask(&writer, &ask).await;
        assert!(is_refused(&outcome), "{op:?}: {outcome:?}");
    }
    assert_eq!(fixture.view().table(fixture.known("mine").id).unwrap().len(), 1);
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_of_a_transaction_brings_no_wrong_operation() {
    let (fixture, writer) = start().await;
    for op in wrong_operations(&fixture).into_iter().chain([fixture.put("other", 2)]) {
        let read = Read { written: Some(vec![op.clone()]), ..fixture.read("mine", What::Keys(vec![key(2)])) };
        let outcome = fixture.ask(&writer, &Ask::Read(Box::new(read))).await;
        assert!(is_refused(&outcome), "{op:?}: {outcome:?}");
    }
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_a_guard_that_no_handle_makes_is_refused() {
    let (fixture, writer) = start().await;
    let table = fixture.known("mine").id;
    let space = Space::Index("none".into());
    let writes = |own: Shape| Guard::Writes { table, layout: own.layout };
    for guards in [
        vec![Guard::Term(fixture.view().applied().unwrap().term)],
        vec![Guard::Range { table, space, low: Bound::Unbounded, high: Bound::Unbounded, at: u64::MAX }],
        vec![writes(shape::<Stranger>("mine"))],
        vec![writes(shape::<Item>("mine")), writes(shape::<Item>("mine"))],
    ] {
        let ask = fixture.write("mine", guards.clone(), vec![fixture.put("mine", 2)]);
        let outcome = fixture.ask(&writer, &ask).await;
        assert!(is_refused(&outcome), "{guards:?}: {outcome:?}");
    }
    assert_eq!(fixture.version("mine", 2), 0);
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_records_of_a_former_type_are_checked_after_their_conversion() {
    let (fixture, writer) = start().await;
    fixture.node.create_table::<NotedItem>().await.unwrap();
    let table = fixture.known("mine").id;
    let former = vec![Guard::Writes { table, layout: Arc::clone(&Item::declaration().layout) }];

    let under_another_key = Op::Put { table, key: key(1), value: record(2) };
    let outcome = fixture.ask(&writer, &fixture.write("mine", former.clone(), vec![under_another_key])).await;
    assert!(is_refused(&outcome), "{outcome:?}");

    fixture.ask(&writer, &fixture.write("mine", former, vec![fixture.put("mine", 2)])).await.unwrap();
    let stored = fixture.node.table::<NotedItem>().unwrap().get(2).unwrap();
    assert_eq!(stored, Some(NotedItem { id: 2, count: 7, note: None }));
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_cannot_claim_another_record_version_or_leave_its_table_out() {
    let (fixture, writer) = start().await;
    let mine = fixture.known("mine");
    let put = Request::one(fixture.put("mine", 2));
    for ask in [
        Ask::Write { tables: vec![mine], request: put.clone().with_record_version(mine.id, 0) },
        Ask::Write { tables: vec![fixture.known("other")], request: put },
    ] {
        let outcome = fixture.ask(&writer, &ask).await;
        assert!(matches!(outcome, Err(Failure::Remote(RemoteError::Invalid(_)))), "{outcome:?}");
    }
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_of_a_key_deletes_nothing_from_a_bag() {
    let (fixture, writer) = start().await;
    fixture.node.create_table::<Tag>().await.unwrap();
    fixture.ask(&writer, &fixture.write("tag", Vec::new(), vec![fixture.put("tag", 1)])).await.unwrap();

    let table = fixture.known("tag").id;
    let everything = Op::Delete { table, key: Bytes::new() };
    assert!(is_refused(&fixture.ask(&writer, &fixture.write("tag", Vec::new(), vec![everything])).await));
    assert_eq!(fixture.view().table(table).unwrap().len(), 1);
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_writes_neither_a_read_only_table_nor_an_owned_one() {
    let (fixture, writer) = start().await;
    fixture.node.create_table::<Owned>().await.unwrap();
    fixture.node.set_table_option(&name("mine"), TableOption::ReadOnly(true)).await.unwrap();
    for table in ["mine", "route"] {
        let outcome =
            fixture.ask(&writer, &fixture.write(table, Vec::new(), vec![fixture.put(table, 2)])).await;
        assert!(is_refused(&outcome), "{table}: {outcome:?}");
        assert_eq!(fixture.version(table, 2), 0);
    }
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_layout_that_contradicts_its_definition_is_refused_wherever_it_is_sent() {
    let fixture = Fixture::start().await;
    let admin = Route::Tunnel(fixture.token("admin", TokenRole::Admin, &[]).await);
    let own = Shape { layout: shape::<Stranger>("new").layout, ..shape::<Item>("new") };
    let all = Selection::of_keys(own.clone(), IndexBounds::ALL);
    for ask in [
        Ask::Declare { name: name("new"), own: own.clone() },
        Ask::Contract { name: name("mine"), own: own.clone() },
        Ask::Create(own),
        Ask::Read(Box::new(fixture.read("mine", What::Count(all)))),
    ] {
        let outcome = fixture.ask(&admin, &ask).await;
        assert!(matches!(outcome, Err(Failure::Rejected(Rejection::Schema(_)))), "{ask:?}: {outcome:?}");
    }
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bounds_in_the_wrong_order_select_nothing() {
    let (fixture, writer) = start().await;
    let keys = IndexBounds { low: Bound::Excluded(key(9).to_vec()), high: Bound::Excluded(key(0).to_vec()) };
    let count = What::Count(Selection::of_keys(shape::<Item>("mine"), keys));
    let read = Read { written: Some(vec![fixture.put("mine", 2)]), ..fixture.read("mine", count) };
    let outcome = fixture.ask(&writer, &Ask::Read(Box::new(read))).await;
    assert!(matches!(outcome, Ok(Outcome::Read(Ok(Found::Count(0)), _))), "{outcome:?}");
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_body_with_millions_of_items_is_not_decoded() {
    let (fixture, writer) = start().await;
    let read = fixture.read("mine", What::Keys(vec![Bytes::new(); 2_000_000]));
    let outcome = fixture.ask(&writer, &Ask::Read(Box::new(read))).await;
    assert!(matches!(&outcome, Err(Failure::Remote(RemoteError::Invalid(why))) if why.contains("too many")));
    fixture.node.shutdown().await;
}
