//! The compiler's error for a natural mistake names the solution.

use std::{env, fs};

use tabularaft_tests::skipped_without;

use crate::tutorial::BUILD_MESSAGES;
use crate::tutorial::libraries::Libraries;

/// Each case is the rest of this function.
const BEGINNING: &str = r#"
use serde::{Deserialize, Serialize};
use tabularaft::remote::{Client, RemoteTable, RemoteTxTable};
use tabularaft::table::NoWait;
use tabularaft::{Node, Record, Table, Tx, TxError, TxTable};
use tabularaft_shards::{Partition, ShardedTable};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "session")]
struct Session { #[key] id: u64, #[index] user: String }

struct Plain;
struct OwnError;

async fn program(
    (node, client, partition, session): (Node, Client, Partition, Session),
    (table, no_wait, tx_table): (Table<Session>, NoWait<Session>, TxTable<'_, Session>),
    (remote, remote_tx, sharded): (RemoteTable<Session>, RemoteTxTable<Session>, ShardedTable<Session>),
) -> Result<(), tabularaft::Error> {
"#;

const WRITING_HANDLES: &[&str] = &["table", "no_wait", "tx_table", "remote", "remote_tx", "sharded"];
const LOCAL_QUERIES: &[&str] = &["table.query()", "tx_table.query()"];
const REMOTE_QUERIES: &[&str] = &["remote.query()", "sharded.query()"];
const INDEXED_HANDLES: &[&str] = &["table", "tx_table", "remote", "sharded"];

/// The values for `$`, the statement, and a part of what the compiler must say.
const MISTAKES: &[(&[&str], &str, &str)] = &[
    (WRITING_HANDLES, "$.put(&session);", "call `insert`"),
    (WRITING_HANDLES, "$.remove(7);", "call `delete`"),
    (LOCAL_QUERIES, "$.remove();", "call `delete`"),
    (LOCAL_QUERIES, "$.filter(|session: &Session| session.id > 7);", "for a closure, call `filter_fn`"),
    (REMOTE_QUERIES, "$.filter(|session: &Session| session.id > 7);", "no closure: use `R::fields()`"),
    (&["delete", "update"], "remote.query().$();", "inside `Client::transaction`"),
    (&["client"], "$.linearize();", "on any table of this client"),
    (INDEXED_HANDLES, r#"$.by("user");"#, "R::indexes()"),
    (INDEXED_HANDLES, "$.by(Session::fields().user);", "R::indexes()"),
    (LOCAL_QUERIES, r#"$.by("user", "ann");"#, "R::indexes()"),
    (REMOTE_QUERIES, r#"$.by(Session::fields().user, "ann");"#, "R::indexes()"),
    (
        &[
            "node.transaction(|tx|",
            "client.transaction(async |tx|",
            "sharded.transaction(&partition, async |tx|",
        ],
        "$ { Err(OwnError)?; Ok(()) });",
        "`.map_err(TxError::abort)`, or return your own error type from `Node::try_transaction`",
    ),
    (&["transaction", "try_transaction"], "node.$(async |tx: &Tx| Ok::<_, TxError>(()));", "Not `async`"),
    (&["client.transaction(", "sharded.transaction(&partition,"], "$ |tx| Ok(()));", "Write `async |tx|"),
    (&["node.table", "node.create_table", "client.table"], "$::<Plain>();", "write #[derive(Record, "),
    (&["", "?"], r#"Node::builder("n1@localhost").diskless().await$;"#, "write `.start().await`"),
    (&["remote.query()", "sharded.query()", "remote.range(1..2)"], "$.await?;", "write `.records().await`"),
    (&["#[index] tags: Vec<String>"], RECORD, "write #[index(each)]"),
    (&["#[unique] name: String"], RECORD, "write #[index(unique)]"),
    (&["#[record(key)] name: String"], RECORD, "write #[key] above the field"),
];

const RECORD: &str =
    r#"#[derive(Record, Serialize, Deserialize)] #[record(table = "t")] struct T { #[key] id: u64, $ }"#;

/// What a program may have written before the hints existed.
const OWN_NAMES: &str = "
    trait Verbs { fn put(&self, _: &Session) {} fn remove(&self, _: u64) {} }
    impl Verbs for Table<Session> {}
    impl Verbs for ShardedTable<Session> {}
    table.put(&session);
    Table::remove(&table, 7);
    sharded.put(&session);

    mod diagnostic {}
    #[derive(Record, Serialize, Deserialize)]
    #[record(table = \"t\")]
    struct Beside { #[key] id: u64 }

    struct Wrapper<E>(E);
    impl From<Plain> for TxError { fn from(_: Plain) -> Self { Self::abort(\"plain\") } }
    impl<E> From<Wrapper<E>> for TxError { fn from(_: Wrapper<E>) -> Self { Self::abort(\"wrapper\") } }
    node.transaction(|tx| { Err(Plain)?; Err(Wrapper(7))?; Ok(()) }).await?;
    node.transaction(|tx| \"7\".parse::<u8>().map_err(TxError::abort)).await?;
";

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_compiler_names_the_solution_of_each_mistake() {
    let Some(messages) = env::var_os(BUILD_MESSAGES) else {
        return skipped_without(&format!("{BUILD_MESSAGES}; run `cargo xtask trials mistake`"));
    };
    let libraries = Libraries::from_messages(&fs::read_to_string(messages).unwrap());
    let diagnostics = |statements: &str| {
        let source = format!("{BEGINNING}{statements}\nOk(()) }}");
        libraries.diagnostics(&source, &["serde", "tabularaft", "tabularaft_shards"])
    };

    let of_sound_program = diagnostics(&format!("#![allow(non_local_definitions)]{OWN_NAMES}"));
    assert_eq!(of_sound_program, "");

    for (values, template, solution) in MISTAKES {
        for statement in values.iter().map(|value| template.replace('$', value)) {
            let said = diagnostics(&statement);
            assert!(said.contains("error") && said.contains(solution), "{statement}\n{said}");
        }
    }

    let without_derive = diagnostics("node.table::<Plain>();");
    assert!(without_derive.contains("is implemented for `Session`"), "only for that type: {without_derive}");
}
