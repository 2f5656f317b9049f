//! Every kind of request with every kind of token.

use std::ops::Bound;

use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::system::token_record::TokenRecord;
use tabularaft_engine::write::{Combine, Delta, Guard, Op, Space, Update};
use tabularaft_schema::{Record, TableId};
use tabularaft_store::IndexBounds;

use super::fixture::{Fixture, Item, NotedItem, Route, is_forbidden, key, name, record, shape};
use crate::admin::TokenRole;
use crate::admin::gateway::Session;
use crate::remote::message::{Ask, Fence, Read, What};
use crate::remote::selection::Selection;

/// The columns of [`ALLOWED`]. The two with `-mine` are limited to the tables `mine` and `mine_new`.
const SENDERS: [&str; 10] = [
    "secret",
    "admin",
    "write",
    "read",
    "anonymous",
    "write-mine",
    "read-mine",
    "metrics",
    "revoked",
    "expired",
];

/// Who may send each request: if it is about the table `mine`, and if it is about `other`.
const ALLOWED: [(&str, &str, &str); 32] = [
    ("greet", "YYYY-YY---", "YYYY-YY---"),
    ("linearize", "YYYY-YY---", "YYYY-YY---"),
    ("open by name", "YYYY-YY---", "YYYY------"),
    ("open by id", "YYYY-YY---", "YYYY------"),
    ("declare as it is", "YYYY-YY---", "YYYY------"),
    ("declare a new table", "YY--------", "YY--------"),
    ("declare a new field", "YY--------", "YY--------"),
    ("create", "YY--------", "YY--------"),
    ("contract", "YY--------", "YY--------"),
    ("drop", "YY--------", "YY--------"),
    ("get", "YYYY-YY---", "YYYY------"),
    ("page", "YYYY-YY---", "YYYY------"),
    ("page after", "YYYY-YY---", "YYYY------"),
    ("count", "YYYY-YY---", "YYYY------"),
    ("tally", "YYYY-YY---", "YYYY------"),
    ("digest", "YYYY-YY---", "YYYY------"),
    ("fence of a read", "YYYY-YY---", "YYYY------"),
    ("watch", "YYYY-YY---", "YYYY------"),
    ("fence of a watch", "YYYY-YY---", "YYYY------"),
    ("put", "YYY--Y----", "YYY-------"),
    ("insert new", "YYY--Y----", "YYY-------"),
    ("delete", "YYY--Y----", "YYY-------"),
    ("delete object", "YYY--Y----", "YYY-------"),
    ("update", "YYY--Y----", "YYY-------"),
    ("clear", "YY--------", "YY--------"),
    ("guard version", "YYY--Y----", "YYY-------"),
    ("guard unchanged", "YYY--Y----", "YYY-------"),
    ("guard range", "YYY--Y----", "YYY-------"),
    ("guard content", "YYY--Y----", "YYY-------"),
    ("guard present", "YYY--Y----", "YYY-------"),
    ("guard value", "YYY--Y----", "YYY-------"),
    ("guard without a write", "YYYY-YY---", "YYYY------"),
];

/// Which row of [`ALLOWED`] is an example of a request. A new request does not compile until it has one.
const fn example_of(ask: &Ask) -> &'static str {
    match ask {
        Ask::Greet => "greet",
        Ask::Linearize => "linearize",
        Ask::Open { .. } => "open by name",
        Ask::Declare { .. } => "declare as it is",
        Ask::Create(_) => "create",
        Ask::Contract { .. } => "contract",
        Ask::Drop(_) => "drop",
        Ask::Watch { .. } => "watch",
        Ask::Write { .. } => "put",
        Ask::Read(read) => match read.what {
            What::Keys(_) => "get",
            What::Page(..) => "page",
            What::PageAfter(..) => "page after",
            What::Count(_) => "count",
            What::Tally(..) => "tally",
            What::Digest(_) => "digest",
        },
    }
}

/// A request that succeeds if it is allowed. A guard or a fence is on `table`, and belongs to a request about `mine`.
fn request(fixture: &Fixture, row: &str, table: &str) -> Ask {
    let id = fixture.known(table).id;
    let all = Selection::of_keys(shape::<Item>(table), IndexBounds::ALL);
    let fence = Some(Fence { table: id, key: key(1), version: fixture.version(table, 1) });
    match row {
        "greet" => Ask::Greet,
        "linearize" => Ask::Linearize,
        "open by name" => Ask::Open { name: name(table), known: None },
        "open by id" => Ask::Open { name: name("mine"), known: Some(fixture.known(table)) },
        "declare as it is" => Ask::Declare { name: name(table), own: shape::<Item>("mine") },
        "declare a new table" => {
            Ask::Declare { name: name(&format!("{table}_new")), own: shape::<Item>("mine") }
        }
        "declare a new field" => Ask::Declare { name: name(table), own: shape::<NotedItem>("mine") },
        "create" => Ask::Create(shape::<Item>(table)),
        "contract" => Ask::Contract { name: name(table), own: shape::<Item>("mine") },
        "drop" => Ask::Drop(name(table)),
        "get" => Ask::Read(Box::new(fixture.read(table, What::Keys(vec![key(1)])))),
        "page" => Ask::Read(Box::new(fixture.read(table, What::Page(all, None)))),
        "page after" => Ask::Read(Box::new(fixture.read(table, What::PageAfter(all, key(0).to_vec())))),
        "count" => Ask::Read(Box::new(fixture.read(table, What::Count(all)))),
        "tally" => Ask::Read(Box::new(fixture.read(table, What::Tally(all, None)))),
        "digest" => Ask::Read(Box::new(fixture.read(table, What::Digest(all)))),
        "fence of a read" => {
            Ask::Read(Box::new(Read { fence, ..fixture.read("mine", What::Keys(vec![key(1)])) }))
        }
        "watch" => fixture.watch(table, false),
        "fence of a watch" => {
            let Ask::Watch { table, keys, after, waits, .. } = fixture.watch("mine", false) else {
                unreachable!()
            };
            Ask::Watch { table, keys, after, waits, fence }
        }
        "guard without a write" => {
            fixture.write("mine", vec![guard(fixture, "unchanged", table)], Vec::new())
        }
        _ => match row.strip_prefix("guard ") {
            Some(kind) => {
                fixture.write("mine", vec![guard(fixture, kind, table)], vec![fixture.put("mine", 2)])
            }
            None => fixture.write(table, Vec::new(), vec![operation(row, id)]),
        },
    }
}

fn operation(kind: &str, table: TableId) -> Op {
    match kind {
        "put" => Op::Put { table, key: key(2), value: record(2) },
        "insert new" => Op::InsertNew { table, key: key(2), value: record(2) },
        "delete" => Op::Delete { table, key: key(1) },
        "delete object" => Op::DeleteObject { table, key: key(1), value: record(1) },
        "update" => {
            let change =
                Update::Combine { field: 1, how: Combine::Add, number: Delta::Integer(1), otherwise: None };
            Op::Update { table, key: key(1), change }
        }
        "clear" => Op::Clear { table },
        other => panic!("no operation {other}"),
    }
}

fn guard(fixture: &Fixture, kind: &str, table: &str) -> Guard {
    let version = fixture.version(table, 1);
    let table = fixture.known(table).id;
    match kind {
        "version" => Guard::Version { table, key: key(1), version },
        "unchanged" => Guard::Unchanged { table, key: key(1), version },
        "range" => {
            let at = fixture.view().last_version();
            Guard::Range { table, space: Space::Primary, low: Bound::Unbounded, high: Bound::Unbounded, at }
        }
        "content" => Guard::Content { table, key: key(1), record: Some(record(1)) },
        "present" => Guard::Present { table, key: key(1) },
        "value" => Guard::Value { table, key: key(1), record: record(1) },
        other => panic!("no guard {other}"),
    }
}

/// One route for each of [`SENDERS`]. The last two were administrators when HTTP authenticated them.
async fn routes(fixture: &Fixture) -> Vec<Route> {
    let own = ["mine", "mine_new"];
    let sessions = [
        fixture.token("admin", TokenRole::Admin, &[]).await,
        fixture.token("write", TokenRole::Write, &[]).await,
        fixture.token("read", TokenRole::Read, &[]).await,
        Session::anonymous(&fixture.node, "a test".to_owned()),
        fixture.token("write-mine", TokenRole::Write, &own).await,
        fixture.token("read-mine", TokenRole::Read, &own).await,
        fixture.token("metrics", TokenRole::Metrics, &[]).await,
        fixture.token("revoked", TokenRole::Admin, &[]).await,
        fixture.token("expired", TokenRole::Admin, &[]).await,
    ];
    fixture.revoke("revoked").await;

    // No request makes a token whose end has passed.
    let mut expired = read::get::<TokenRecord>(&fixture.view(), "expired").unwrap().unwrap();
    expired.role = r#"admin {"tables":[],"expires_unix_ms":1}"#.to_owned();
    fixture.node.inner.write_op(Op::System(SystemOp::put(&expired))).await.unwrap();

    std::iter::once(Route::OwnPort).chain(sessions.map(Route::Tunnel)).collect()
}

/// All that a request of this test can change.
fn state(fixture: &Fixture) -> (u64, [[u64; 2]; 2]) {
    let versions = ["mine", "other"].map(|table| [1, 2].map(|id| fixture.version(table, id)));
    (fixture.view().schema().version(), versions)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_is_served_for_exactly_the_tokens_that_allow_it() {
    let fixture = Fixture::start().await;
    let routes = routes(&fixture).await;
    for (row, of_mine, of_other) in ALLOWED {
        for (table, allowed) in [("mine", of_mine), ("other", of_other)] {
            assert_eq!(allowed.len(), SENDERS.len());
            for ((sender, route), mark) in SENDERS.iter().zip(&routes).zip(allowed.chars()) {
                let ask = request(&fixture, row, table);
                assert!(ALLOWED.iter().any(|(row, ..)| *row == example_of(&ask)));
                let before = state(&fixture);
                let outcome = fixture.ask(route, &ask).await;

                let is_as_expected = if mark == 'Y' { outcome.is_ok() } else { is_forbidden(&outcome) };
                assert!(is_as_expected, "{row}, of {table}, by {sender}: expected {mark}, got {outcome:?}");
                if state(&fixture) != before {
                    assert_eq!(
                        mark, 'Y',
                        "{row}, of {table}, by {sender} was refused, and has changed something"
                    );
                    fixture.drop_if_there(&format!("{table}_new")).await;
                    fixture.renew("mine").await;
                    fixture.renew("other").await;
                }
            }
        }
    }
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_token_reaches_the_tables_of_the_store_or_of_the_shards() {
    let fixture = Fixture::start().await;
    let closed = [TokenRecord::TABLE, "tabularaft.sequence", "shards.catalog", "shards.holding", "item.part"];
    let admin = Route::Tunnel(fixture.token("admin", TokenRole::Admin, &[]).await);
    let named =
        Route::Tunnel(fixture.token("named", TokenRole::Write, &[&closed[..], &["mine"]].concat()).await);
    for table in &closed[1..] {
        fixture.renew(table).await;
    }

    for table in closed {
        let rows = ALLOWED.map(|(row, ..)| row);
        for row in rows.into_iter().filter(|row| !["greet", "linearize", "declare a new table"].contains(row))
        {
            for route in [&admin, &named] {
                let outcome = fixture.ask(route, &request(&fixture, row, table)).await;
                assert!(is_forbidden(&outcome), "{row}, of {table}: {outcome:?}");
            }
        }
    }
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_holder_of_the_secret_is_told_the_voters() {
    let fixture = Fixture::start().await;
    let admin = Route::Tunnel(fixture.token("admin", TokenRole::Admin, &[]).await);
    assert_eq!(fixture.reply(&Route::OwnPort, &Ask::Greet).await.voters.len(), 1);
    assert!(fixture.reply(&admin, &Ask::Greet).await.voters.is_empty());
    fixture.node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_node_refuses_each_change_as_not_applied_and_still_reads() {
    let fixture = Fixture::start().await;
    let admin = Route::Tunnel(fixture.token("admin", TokenRole::Admin, &[]).await);
    fixture.node.inner.admin.finish_writes().await;

    let before = state(&fixture);
    for route in [&Route::OwnPort, &admin] {
        for row in ["put", "declare a new table", "create", "contract", "drop"] {
            let failure = fixture.ask(route, &request(&fixture, row, "mine")).await.unwrap_err();
            assert!(failure.is_of_node(), "{row}: {failure:?}");
        }
        assert!(fixture.ask(route, &request(&fixture, "get", "mine")).await.is_ok());
    }
    assert_eq!(state(&fixture), before);
    fixture.node.shutdown().await;
}
