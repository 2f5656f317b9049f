//! `services list|info|call|watch`

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tabularaft::internal::system_tables::ServiceRecord;
use tabularaft::services::{Method, Offer, Service};
use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use crate::service_commands::operator::{Operator, column};

#[derive(Serialize, Deserialize)]
struct Division {
    a: u32,
    b: u32,
}

const DIVIDE: Method<Division, u32> = Method::new("divide").version(2);

fn calculator() -> Service {
    Service::builder()
        .on(DIVIDE, async |Division { a, b }, _| a.checked_div(b).ok_or("by zero".to_owned()))
        .on(Method::<(), ()>::new("hang"), |(), _| std::future::pending())
        .on(Method::<(), ()>::new("panic"), async |(), _| std::panic::resume_unwind(Box::new(())))
        .build()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_another_node_shows_its_shapes_and_takes_json() {
    let cluster = TestCluster::builder(2).diskless().start().await;
    let operator = Operator(cluster[0].node());
    let call = operator.json(r#"services call calc divide {"a":6,"b":3} --wait"#);
    let serve = cluster[1].node().serve(Offer::unique("calc").with("tier", "gold"), calculator());
    let (reply, _registration) = tokio::join!(call, serve);
    assert_eq!(reply, json!({ "outcome": "reply", "value": 2 }));
    operator.prints("services list", &["calc  n2@localhost  available  unique", "tier=gold"]).await;
    operator.prints("services info calc", &["on n2@localhost", "{a: u32, b: u32}"]).await;
    assert_eq!(operator.json("services info calc").await[0]["service"]["methods"][0]["version"], 2);
    operator.refused("services info other", "there is no service other").await;

    let request = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&request, r#"{"a": 8, "b": 2}"#).unwrap();
    let mut call = operator.command("services call calc divide - --on n2@localhost --method-version 2");
    assert_eq!(call.stdin(request.reopen().unwrap()).output().await.unwrap().stdout, b"4\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_fails_says_whether_it_may_have_run() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    let operator = Operator(cluster[0].node());
    operator.0.serve("calc", calculator()).await.unwrap().keep();
    for (call, why, outcome, detail) in [
        (r#"calc divide {"a":1,"b":0}"#, "answered with an error", "error", "by zero"),
        (r#"calc divide {"a":1}"#, "missing field `b`", "not-run", "invalid"),
        ("calc divide {a:1}", "not JSON", "not-run", "invalid"),
        ("calc divide --method-version 1", "versions [2]", "not-run", "not-found"),
        ("calc add", "no method add", "not-run", "not-found"),
        ("calc hang --on n9@localhost", "n9@localhost", "not-run", "not-found"),
        ("other add", "not run: service other", "not-run", "not-found"),
        ("calc panic", "panicked", "unknown", "unknown"),
        ("calc hang --timeout 2", "outcome unknown", "unknown", "unknown"),
    ] {
        let printed = operator.refused(&format!("services call {call} --json"), why).await;
        let printed: Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(printed["outcome"], outcome, "{call}");
        assert_eq!(printed[if outcome == "error" { "value" } else { "kind" }], detail, "{call}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_ends_at_its_limit_and_continues_after_a_whole_group() {
    let cluster = TestCluster::builder(2).diskless().start().await;
    let operator = Operator(cluster[0].node());
    cluster[1].node().offer(Offer::group("ab")).await.unwrap().keep();
    let names = (0..1_000).map(|n| format!("z{n:03}")).chain(["a", "ab", "abc", "b"].map(String::from));
    let offers = names.map(|name| operator.0.offer(Offer::group(name)));
    let _registrations = futures::future::try_join_all(offers).await.unwrap();
    for (flags, names, more_after) in [
        ("--limit 2", vec!["a", "ab", "ab"], json!("ab")),
        ("--limit 2 --after ab", vec!["abc", "b"], json!("b")),
        ("--limit 3 --prefix ab", vec!["ab", "ab", "abc"], Value::Null),
        ("--prefix b --after a", vec!["b"], Value::Null),
        ("--prefix a --after b", vec![], Value::Null),
    ] {
        let listing = operator.json(&format!("services list {flags}")).await;
        assert_eq!((column(&listing["items"], "name"), &listing["more_after"]), (names, &more_after));
    }
    assert!(operator.exits(0, "services list").await[0].ends_with("--after='z994'\n"));
    operator.exits(2, "services list --limit 0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_begins_before_the_first_service_of_the_cluster() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    let (node, operator) = (cluster[0].node(), Operator(cluster[0].node()));
    let listing = operator.json("services list").await;
    let register = async {
        eventually("the watch has begun", PATIENCE, || node.table::<ServiceRecord>().is_ok()).await;
        node.offer("db2".into()).await.unwrap().keep();
        drop(node.offer("db".into()).await.unwrap());
    };
    let (changes, ()) = tokio::join!(operator.watch("services watch db", &listing["position"], 2), register);
    assert_eq!([&changes[0]["new"]["name"], &changes[1]["change"]], ["db", "delete"]);
    let changes = operator.watch("services watch --prefix db", &listing["position"], 1).await;
    assert_eq!(changes[0]["new"]["name"], "db2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_is_empty_enormous_or_not_utf8_is_refused() {
    let cluster = TestCluster::builder(1).diskless().start().await;
    let (operator, enormous) = (Operator(cluster[0].node()), "x".repeat(100_000));
    for command in [
        "services info",
        "services watch",
        "services call calc",
        "locks info",
        "locks break --yes",
        "singletons move --unpin",
    ] {
        operator.refused(&format!("{command} "), "has 0 bytes, it must have 1 to 255").await;
        operator.refused(&format!("{command} {enormous}"), "has 100000 bytes").await;
        let output = operator.command(command).arg(OsStr::from_bytes(b"\xff")).output().await.unwrap();
        assert_eq!(output.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&output.stderr).contains("invalid UTF-8"), "{output:?}");
    }
    operator.refused(&format!("locks list --prefix {enormous}"), "the length of the prefix").await;
}
