//! Tokens, their roles, and audit events.

use std::process::Command;

use tabularaft::admin::TokenRole;
use tabularaft::admin::monitoring::Event;
use tabularaft::admin::protocol::{ReadMode, ScanRequest, TableRef};
use tabularaft_tests::binary::store_admin;
use tabularaft_tests::tables::DiscWord;
use tabularaft_tests::{PATIENCE, TestCluster, retry};

use super::openapi::operations;
use super::support::{Events, Http, WORDS, admin, one_node, put_word, token};

/// The exit code and all output of `store-admin` over HTTP.
fn command(http: &Http, token: Option<&str>, line: &str) -> (i32, String) {
    let mut command = Command::new(store_admin());
    let output =
        command.args(line.split(' ')).env("STORE_NODE", http.url()).envs(token.map(|it| ("STORE_TOKEN", it)));
    let output = output.output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

const WRITES: [&str; 3] =
    [r#"put disc_word {"key":"b","word":"w"}"#, "delete disc_word a", "delete disc_word --prefix a --yes"];
const FOR_ADMINISTRATORS: [&str; 16] = [
    "table create other --kind set --copy ram --field id:u64 --key id",
    "table drop disc_word --yes",
    "table clear disc_word --yes",
    "table rename disc_word other",
    "table set disc_word --records-max 1",
    "copy-table disc_word --to n1@localhost --copy ram --yes",
    "index drop disc_word none",
    "cluster leave",
    "cluster remove n2@localhost",
    "node drain",
    "services call some method 1",
    "verify",
    "token create more --role admin",
    "token revoke write",
    "token list",
    "scan tabularaft_token",
];

/// AT-5
#[tokio::test(flavor = "multi_thread")]
async fn no_route_lets_a_caller_do_more_than_its_role() {
    let (node, writer) = one_node().await;
    let (open, reader) = (Http::at(&writer.url()), token(&node, TokenRole::Read).await);
    let second_writer = admin(&node).await.create_token("second", TokenRole::Write).await.unwrap();
    put_word(&writer, "a", "before").ok();
    // Until then the node itself writes.
    let client = admin(&node).await;
    retry("it is up", PATIENCE, async || {
        client.membership().await.unwrap().available(None).next().map(drop).ok_or("not yet")
    })
    .await;
    let (before, description) = (node.applied(), open.get("/api/v1/openapi.json").ok());
    let (http, token) = (open.token(&reader), Some(reader.as_str()));
    for (_, path, _) in operations(&description) {
        for method in ["PUT", "DELETE", "PATCH"] {
            let statuses = [&open, &http]
                .map(|caller| caller.send(method, &path, r#"{"key":"a","word":"after"}"#).status);
            assert!(matches!(statuses, [401 | 405, 403 | 405]), "{method} {path}: {statuses:?}");
        }
    }
    for line in WRITES.iter().chain(&FOR_ADMINISTRATORS) {
        let (code, said) = command(&http, token, line);
        assert!(code == 1 && said.contains("this needs the role"), "{line}: {said}");
    }
    assert_eq!(
        command(&http, token, "get disc_word a"),
        (0, "{\"key\":\"a\",\"word\":\"before\"}\n".to_owned())
    );
    assert!(command(&open, None, "get disc_word a").1.contains("token"));
    http.get("/api/v1/tables/tabularaft_token/records").refused(403);
    http.get("/api/v1/tables/tabularaft_token/watch").refused(403);
    for line in FOR_ADMINISTRATORS {
        assert!(command(&open, Some(&second_writer), line).1.contains("this needs the role admin"), "{line}");
    }
    assert_eq!(node.applied(), before);
    assert!(
        writer
            .send("DELETE", "/api/v1/tables/tabularaft_token/records/read", "")
            .refused(409)
            .contains("system")
    );
    WRITES.iter().for_each(|line| assert_eq!(command(&open, Some(&second_writer), line).0, 0, "{line}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_token_stops_working_on_every_node_and_its_watch_ends() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    cluster.create::<DiscWord>().await;
    let (nodes, mut https) = (cluster.handles(), Vec::new());
    let (client, text) = (admin(&nodes[0]).await, token(&nodes[0], TokenRole::Write).await);
    for node in &nodes {
        https.push(Http::serving(node, |_| {}).await.token(&text));
        put_word(https.last().unwrap(), "a", "one").ok();
    }
    assert!(client.create_token("write", TokenRole::Admin).await.unwrap_err().message.contains("already"));
    let stored = admin(&nodes[1]).await.create_token("root", TokenRole::Admin).await.unwrap();
    let stored = https[2].token(&stored).get("/api/v1/tables/tabularaft_token/records").body;
    assert!(stored.contains("hash") && !stored.contains(text.rsplit('.').next().unwrap()), "{stored}");

    let mut watch = https[2].watch("/api/v1/tables/disc_word/watch");
    client.revoke_token("write").await.unwrap();
    https.iter().for_each(|http| assert!(http.get(WORDS).refused(401).contains("revoked")));
    nodes[0].table::<DiscWord>().unwrap().insert(&DiscWord::new("a", "not for the watch")).await.unwrap();
    assert_eq!(watch.next("error").1["error"]["kind"], "unauthorized");
    client.create_token("write", TokenRole::Write).await.unwrap();
    https[0].get(WORDS).refused(401);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_node_shows_who_has_changed_what_on_any_member() {
    let cluster = TestCluster::builder(2).diskless().start().await;
    cluster.create::<DiscWord>().await;
    let nodes = cluster.handles();
    let (http, root) = (Http::serving(&nodes[0], |_| {}).await, token(&nodes[0], TokenRole::Admin).await);
    assert_eq!(command(&http, Some(&root), "copy-table disc_word --to n9@localhost --copy ram").0, 1);
    assert!(command(&http, Some(&root), "cluster leave").1.contains("its own port"));
    let other = admin(&nodes[1]).await;
    let is_created = |event: &Event| event.what == "table disc_word was created";
    retry("the table is seen", PATIENCE, async || {
        other.events().await.unwrap().into_iter().find(is_created).ok_or("not yet")
    })
    .await;
    assert_eq!(command(&http, Some(&root), "table drop disc_word --yes").0, 0);
    let audits = retry("the failure and the drop are recorded", PATIENCE, async || {
        let events = other.events().await.unwrap();
        let is_seen = events.iter().any(|event| event.what == "table disc_word was dropped");
        let audits: Vec<_> = events.into_iter().filter(|event| event.who.is_some()).collect();
        if is_seen && audits.len() == 4 { Ok(audits) } else { Err(format!("{audits:?}")) }
    })
    .await;
    let shown: Vec<_> =
        audits.iter().map(|it| (it.who.as_deref().unwrap(), it.what.as_str(), it.error.is_some())).collect();
    let copy = "copy-table disc_word --to n9@localhost --copy ram";
    let by_token = [(copy, false), (copy, true), ("table drop disc_word", false)]
        .map(|(what, failed)| ("token admin", what, failed));
    assert_eq!(
        shown,
        [&[("default secret", "token create admin --role admin", false)], &by_token[..]].concat()
    );
    for audit in audits {
        assert!(
            audit.from.unwrap().starts_with("127.0.0.1:") && audit.node.as_ref() == Some(nodes[0].name())
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_waits_at_a_cut_off_node_does_not_outlast_its_token() {
    let cluster =
        TestCluster::builder(3).diskless().config(|config| config.write_timeout_ms = 30_000).start().await;
    cluster.create::<DiscWord>().await;
    let (leader, nodes) = (cluster.wait_leader().await, cluster.handles());
    let (cut, text) = ((leader + 1) % 3, token(&nodes[leader], TokenRole::Write).await);
    let http = Http::serving(&nodes[cut], |_| {}).await.token(&text);
    put_word(&http, "a", "valid").ok();
    cluster.isolate(cut);
    admin(&nodes[leader]).await.revoke_token("write").await.unwrap();
    let waiting = http.begin("DELETE", &format!("{WORDS}/a"), b"");
    // By this answer the request before it has been taken.
    http.get(WORDS).ok();
    cluster.heal();
    assert!([401, 403].contains(&Events::of(waiting).status));
    assert!(nodes[leader].table::<DiscWord>().unwrap().get("a").unwrap().is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_scans_of_readers_leave_room_for_the_administrator() {
    let (node, http) = one_node().await;
    for key in ["a", "b"] {
        put_word(&http, key, "w").ok();
    }
    let text = token(&node, TokenRole::Read).await;
    let (reader, root) =
        (tabularaft_http::toolkit::client(&http.url(), Some(&text), PATIENCE).unwrap(), admin(&node).await);
    let name = "disc_word".parse().unwrap();
    let table = TableRef { id: root.table(&name).await.unwrap().id, name };
    let (scan, mut begun) =
        (ScanRequest { limit: 1, ..ScanRequest::of_key(table, Default::default(), ReadMode::Local) }, 0);
    for _ in 0..70 {
        begun += usize::from(reader.scan(&scan, None).await.is_ok());
    }
    assert_eq!(begun, 32);
    assert!(root.scan(&scan, None).await.unwrap().next.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_narrow_token_opens_only_its_tables_or_the_metrics_and_only_until_its_end() {
    let (node, http) = one_node().await;
    node.create_table::<tabularaft_tests::tables::RamWord>().await.unwrap();
    let root = token(&node, TokenRole::Admin).await;
    let create =
        |line: &str| command(&http, Some(&root), &format!("token create {line}")).1.trim().to_owned();
    let paths = [
        WORDS,
        "/metrics",
        "/api/v1/tables/ram_word/records",
        "/api/v1/tables/ram_word",
        "/api/v1/status",
        "/console/overview.json",
    ];
    let statuses = |text: &str| paths.map(|path| http.token(text).get(path).status);
    let narrow = create("narrow --role write --table disc_word");
    assert_eq!(statuses(&root), [200; 6]);
    assert_eq!(statuses(&narrow), [200, 403, 403, 403, 403, 403]);
    assert_eq!(statuses(&create("scraper --role metrics")), [403, 200, 403, 403, 403, 403]);
    WRITES.iter().for_each(|line| assert_eq!(command(&http, Some(&narrow), line).0, 0, "{line}"));
    assert!(!command(&http, Some(&narrow), "table list").1.contains("ram_word"));
    http.token(&narrow)
        .send("POST", "/api/v1/batch", r#"{"operations":[{"op":"delete","table":"ram_word","key":"a"}]}"#)
        .refused(403);
    let other = admin(&node).await.table(&"ram_word".parse().unwrap()).await.unwrap();
    let misnamed = TableRef { name: "disc_word".parse().unwrap(), id: other.id };
    let client = tabularaft_http::toolkit::client(&http.url(), Some(&narrow), PATIENCE).unwrap();
    assert!(
        client
            .get(&misnamed, Default::default(), ReadMode::Local)
            .await
            .unwrap_err()
            .message
            .contains("only for")
    );

    let ending = create("ending --role admin --expires 1h");
    assert!(command(&http, Some(&ending), "token create heir --role read").1.contains("lasts longer"));
    let brief = tabularaft_processes::poll("it is made before its end", || {
        Some(create("brief --role read --expires 2s"))
            .filter(|text| text.starts_with("trt"))
            .ok_or(String::new())
    });
    tabularaft_tests::eventually("it ends", PATIENCE, || http.token(&brief).get(WORDS).status == 401).await;
}
