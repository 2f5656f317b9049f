//! HTTP says that it does not serve a sharded table.

use serde::{Deserialize, Serialize};
use tabularaft::Record;
use tabularaft::admin::TokenRole;
use tabularaft::admin::protocol::TokenScope;
use tabularaft_shards::Shards;
use tabularaft_tests::PATIENCE;

use super::support::{Http, admin, one_node};

#[derive(Record, Serialize, Deserialize)]
#[record(table = "parcel", copy = "ram")]
struct Parcel {
    #[key]
    id: u64,
}

/// One request of each route that names a table.
fn requests(table: &str) -> Vec<(&'static str, String, String)> {
    let path = format!("/api/v1/tables/{table}");
    let record = r#"{"id":1}"#;
    let batch = format!(r#"{{"operations":[{{"op":"put","table":"{table}","record":{record}}}]}}"#);
    vec![
        ("GET", path.clone(), String::new()),
        ("GET", format!("{path}/records"), String::new()),
        ("GET", format!("{path}/records/1"), String::new()),
        ("GET", format!("{path}/watch"), String::new()),
        ("PUT", format!("{path}/records/1"), record.to_owned()),
        ("DELETE", format!("{path}/records/1"), String::new()),
        ("POST", "/api/v1/batch".to_owned(), batch),
    ]
}

fn refusals(http: &Http, table: &str, status: u16) -> Vec<String> {
    requests(table)
        .into_iter()
        .map(|(method, path, body)| http.send(method, &path, body).refused(status))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_home_and_a_shard_say_that_a_table_is_sharded_only_to_a_token_for_that_table() {
    let (home, at_home) = one_node().await;
    let (shard, at_shard) = one_node().await;
    let seeds = vec![shard.listen_address().to_string()];
    let shards = Shards::create(&home.client().with_timeout(PATIENCE), [("a", seeds)]).await.unwrap();
    shards.create_table::<Parcel>(&["id"]).await.unwrap();

    for (http, table) in [(&at_home, "parcel"), (&at_home, "parcel.sharded"), (&at_shard, "parcel")] {
        for why in refusals(http, table, 404) {
            assert!(why.contains("is sharded, and HTTP does not serve"), "{why}");
        }
    }
    for why in refusals(&at_home, "letter", 404) {
        assert!(why.contains("there is no table letter"), "{why}");
    }

    let mut scope = TokenScope::default();
    scope.tables.push("disc_word".parse().unwrap());
    let token = admin(&home).await.create_scoped_token("words", TokenRole::Write, scope).await.unwrap();
    let narrow = Http::at(&at_home.url()).token(&token);
    let as_for_no_table = refusals(&narrow, "letter", 403).join("\n").replace("letter", "parcel");
    assert_eq!(refusals(&narrow, "parcel", 403).join("\n"), as_for_no_table);

    let wide = admin(&home).await.create_token("all", TokenRole::Read).await.unwrap();
    for (token, is_told) in [(wide, true), (token, false)] {
        let client = tabularaft_http::connect(&at_home.url(), Some(&token)).await.unwrap();
        let why = client.with_timeout(PATIENCE).table::<Parcel>().await.unwrap_err().to_string();
        assert_eq!(why.contains("is sharded"), is_told, "{why}");
    }
}
