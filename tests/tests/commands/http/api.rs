//! Records and watches over HTTP.

use std::net::SocketAddr;

use serde_json::{Value, json};
use tabularaft::admin::TokenRole;
use tabularaft_http::Access;
use tabularaft_tests::TestCluster;
use tabularaft_tests::tables::{DiscWord, RamEvent, RamWord};

use super::support::{Http, WORDS, one_node, put_word, token};

fn keys(page: &Value) -> Vec<&str> {
    page["records"].as_array().unwrap().iter().map(|record| record["key"].as_str().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_with_a_condition_happens_only_at_that_version() {
    let (node, http) = one_node().await;
    let (path, if_absent) = (format!("{WORDS}/a/b"), http.with("if-none-match", "*"));
    let first = put_word(&if_absent, "a/b", "one").ok()["version"].as_str().unwrap().to_owned();
    assert!(put_word(&if_absent, "a/b", "two").refused(412).contains(&first));
    let read = http.get(&path);
    assert_eq!(
        read.ok()["records"],
        json!([{ "key": "a/b", "version": first, "record": { "key": "a/b", "word": "one" } }])
    );
    assert!(read.head.contains(&format!("etag: \"{first}\"")), "{read:?}");

    let at_first = http.with("if-match", &format!("\"{first}\""));
    let second = put_word(&at_first, "a/b", "two").ok()["version"].as_str().unwrap().to_owned();
    put_word(&at_first, "a/b", "three").refused(412);
    at_first.send("DELETE", &path, "").refused(412);
    assert_eq!(node.table::<DiscWord>().unwrap().get("a/b").unwrap().unwrap().word, "two");
    assert_eq!(http.with("if-match", &second).send("DELETE", &path, "").ok(), json!({ "deleted": 1 }));
    assert_eq!(http.send("DELETE", &path, "").ok(), json!({ "deleted": 0 }));
    http.get(&path).refused(404);
    put_word(&http, "", "the empty key").ok();
    assert_eq!(keys(&http.get(&format!("{WORDS}/")).ok()), [""]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_request_names_its_fault_and_writes_nothing() {
    let (node, http) = one_node().await;
    node.create_table::<RamEvent>().await.unwrap();
    let (path, good) = (format!("{WORDS}/a"), r#"{"key":"a","word":"w"}"#);
    for (body, fault) in [
        (r#"{"key":"b","word":"w"}"#, "differs"),
        (r#"{"key":"a"}"#, "word"),
        ("{", "not JSON"),
        ("", "not JSON"),
    ] {
        assert!(http.send("PUT", &path, body).refused(400).contains(fault), "{body}");
    }
    assert!(http.send("PUT", &format!("{path}?version=1"), good).refused(400).contains("If-Match"));
    assert!(http.with("if-match", "any").send("PUT", &path, good).refused(400).contains("If-Match"));
    let in_bag = http.with("if-match", "1").send("DELETE", "/api/v1/tables/ram_event/records/a", "");
    assert!(in_bag.refused(400).contains("is a bag"));
    for query in ["limit=0", "limit=10001", "limit=x", "cursor=%21", "limt=1", "read=soon"] {
        http.get(&format!("{WORDS}?{query}")).refused(400);
    }
    http.get("/api/v1/tables/absent/records").refused(404);
    http.get("/api/v1/tables/%3Cb%3E/records").refused(400);
    http.get("/nothing").refused(404);
    http.send("POST", WORDS, "").refused(405);
    assert!(keys(&http.get(WORDS).ok()).is_empty());
    // As an editor on Windows saves it.
    http.send("PUT", &path, format!("\u{feff}{good}\r\n")).ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_and_a_watch_continue_on_another_node() {
    let cluster = TestCluster::builder(2).diskless().start().await;
    cluster.create::<RamWord>().await;
    let nodes = cluster.handles();
    let reader = token(&nodes[0], TokenRole::Read).await;
    let https = [Http::serving(&nodes[0], |_| {}).await, Http::serving(&nodes[1], |_| {}).await]
        .map(|http| http.token(&reader));
    let mut watch = https[0].watch("/api/v1/tables/ram_word/watch?prefix=k");
    watch.next("position");
    let (words, all) =
        (nodes[0].table::<RamWord>().unwrap(), (0..7).map(|key| format!("k{key}")).collect::<Vec<_>>());
    words.insert(&RamWord::new("other", 0)).await.unwrap();
    words.insert_many(&all.iter().map(|key| RamWord::new(key, 1)).collect::<Vec<_>>()).await.unwrap();

    let (mut scanned, mut cursor) = (Vec::new(), String::new());
    for http in https.iter().cycle() {
        let page = http
            .get(&format!("/api/v1/tables/ram_word/records?prefix=k&limit=3&read=linearizable{cursor}"))
            .ok();
        scanned.extend(keys(&page).into_iter().map(str::to_owned));
        let Some(next) = page["next"].as_str() else { break };
        cursor = format!("&cursor={next}");
    }
    assert_eq!(scanned, all);
    assert_eq!(
        keys(&https[0].get("/api/v1/tables/ram_word/records?from=k2&to=k4&reverse=true").ok()),
        ["k3", "k2"]
    );

    // Each change is read from a new stream, within one transaction.
    let mut watched = Vec::new();
    for http in https.iter().cycle().take(all.len()) {
        let (id, change) = watch.next("change");
        watched.push(change["key"].as_str().unwrap().to_owned());
        assert!(change["version"].is_string() && change["more"] == (watched.len() < all.len()), "{change}");
        watch = http.with("last-event-id", &id).watch("/api/v1/tables/ram_word/watch?prefix=k");
    }
    watched.sort();
    assert_eq!(watched, all);
    nodes[0].drop_table(&"ram_word".parse().unwrap()).await.unwrap();
    assert_eq!(watch.next("change").1["change"], "dropped");
    let (last, _) = watch.next("end");
    nodes[0].create_table::<RamWord>().await.unwrap();
    assert!(
        https[0]
            .get(&format!("/api/v1/tables/ram_word/watch?from={last}"))
            .refused(409)
            .contains("another table")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_routes_work_under_a_path_of_the_application() {
    let (node, _) = one_node().await;
    let app = axum::Router::new().nest("/store", tabularaft_http::router(&node, Access::Tokens));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let http = Http::at(&listener.local_addr().unwrap().to_string());
    tokio::spawn(
        axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>()).into_future(),
    );
    assert!(http.get("/store").head.contains("location: ./store/console/"));
    assert_eq!((http.get("/store/console/").status, http.get("/store/readyz").status), (200, 200));
    http.get("/store/metrics").refused(401);
    let reader = token(&node, TokenRole::Read).await;
    http.token(&reader).get(&format!("/store{WORDS}")).ok();
    let client = tabularaft_http::toolkit::client(
        &format!("{}/store", http.url()),
        Some(&reader),
        tabularaft_tests::PATIENCE,
    );
    assert_eq!(client.unwrap().status().await.unwrap().node, *node.name());
}

#[test]
fn a_prefix_of_an_index_may_be_an_array_and_no_watch_resumes_across_a_restore() {
    let node = tabularaft_processes::NodeProcess::launch("n1@localhost", &["--http", "0"]);
    let reader = node.done("token create reader --role read");
    let http = Http::at(node.first_line().rsplit_once("http=").unwrap().1).token(reader.trim());
    node.done("table create t --kind set --copy ram --field a:string --field b:string --key a");
    node.done("index add t both --on a,b");
    node.done(r#"put t {"a":"x","b":"y"}"#);
    assert_eq!(keys(&http.get("/api/v1/tables/t/records?index=both&prefix=%5B%22x%22%5D").ok()), ["x"]);
    let (_, before) = http.watch("/api/v1/tables/t/watch").next("position");
    node.done("backup t.backup");
    node.done("restore t.backup --replace");
    assert_eq!(
        http.watch(&format!("/api/v1/tables/t/watch?from={}", before["position"].as_str().unwrap())).status,
        409
    );
}
