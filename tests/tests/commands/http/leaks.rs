//! Records need a token on loopback too, and neither a record nor a token enters the log.

use tabularaft::admin::TokenRole;
use tabularaft_processes::NodeProcess;

use super::support::{Http, WORDS, one_node, put_word, token};

#[tokio::test(flavor = "multi_thread")]
async fn on_loopback_only_the_health_checks_and_the_metrics_are_open() {
    let (_node, writer) = one_node().await;
    put_word(&writer, "a", "w").ok();
    let open = Http::at(&writer.url());

    for path in [
        WORDS,
        "/api/v1/tables/disc_word/watch",
        "/api/v1/status",
        "/api/v1/events",
        "/console/overview.json",
    ] {
        open.get(path).refused(401);
    }
    open.send("POST", "/api/v1/admin", "").refused(401);
    assert_eq!(["/livez", "/readyz", "/metrics", "/console/"].map(|path| open.get(path).status), [200; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_token_changes_no_sequence() {
    let (node, writer) = one_node().await;
    node.sequence("order").await.unwrap().next().await.unwrap();
    let (path, record) = ("/api/v1/tables/tabularaft.sequence/records/order", r#"{"name":"order","last":0}"#);
    let batch =
        format!(r#"{{"operations":[{{"op":"put","table":"tabularaft.sequence","record":{record}}}]}}"#);

    for (method, path, body) in
        [("PUT", path, record), ("DELETE", path, ""), ("POST", "/api/v1/batch", &batch)]
    {
        writer.send(method, path, body).refused(403);
    }
    writer.with("content-type", "application/json").send("PATCH", path, r#"{"last":0}"#).refused(403);
    assert!(writer.get(path).ok()["records"][0]["record"]["last"].as_u64() > Some(0));
    writer.token(&token(&node, TokenRole::Admin).await).send("PUT", path, record).ok();
}

#[test]
fn no_failed_request_puts_a_key_a_value_or_a_token_into_the_log() {
    let mut node = NodeProcess::new(1);
    node.variables = vec![("RUST_LOG", "trace".to_owned())];
    node.restart(&["--http", "0"]);
    node.done(
        "table create t --field id:string --field mail:string --field n:u8? --key id --unique-index mail",
    );
    let open =
        Http::at(node.first_line().rsplit_once("http=").unwrap().1).with("content-type", "application/json");
    let tokens = ["write", "read", "metrics"]
        .map(|role| node.done(&format!("token create {role} --role {role}")).trim().to_owned());
    let taken = r#"{"id":"zqmark-1","mail":"zqmark"}"#;
    open.token(&tokens[0]).send("PUT", "/api/v1/tables/t/records/zqmark-1", taken).ok();

    let duplicate = r#"{"id":"zqmark-2","mail":"zqmark"}"#;
    let batch = format!(r#"{{"operations":[{{"op":"put","table":"t","record":{duplicate}}}]}}"#);
    let callers =
        tokens.iter().map(|token| open.token(token)).chain([open.clone(), open.token("trt1.write.zqmark")]);
    for caller in callers {
        for (method, path, body) in [
            ("PUT", "tables/t/records/zqmark-2", duplicate),
            ("PUT", "tables/t/records?key=zqmark-3", taken),
            ("PATCH", "tables/t/records/zqmark-1", r#"{"n":"zqmark"}"#),
            ("DELETE", "tables/none/records/zqmark-1", ""),
            ("GET", "tables/t/records/zqmark-9", ""),
            ("GET", "tables/t/records?index=none&value=zqmark", ""),
            ("GET", "tables/t/records?cursor=zqmark!", ""),
            ("GET", "tables/t/watch?key=zqmark-1&from=zqmark", ""),
            ("POST", "batch", &batch),
        ] {
            assert!(caller.send(method, &format!("/api/v1/{path}"), body).status >= 400, "{method} {path}");
        }
    }

    node.done("support gather report.json");
    let written = std::fs::read_to_string(node.dir().join("report.json")).unwrap() + &node.process().output();
    assert!(written.contains("token create write"));
    let leaks = |line: &&str| line.contains("zqmark") || tokens.iter().any(|token| line.contains(token));
    assert_eq!(Vec::from_iter(written.lines().filter(leaks)), [""; 0]);
}
