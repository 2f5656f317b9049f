//! Batches, conditions and scans by an index.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tabularaft::schema::IndexDef;
use tabularaft_tests::tables::{RamEvent, RamWord};

use super::support::{Http, WORDS, admin, one_node, put_word};

fn all_pages(http: &Http, path: &str) -> Vec<Value> {
    let mut records = Vec::new();
    let mut cursor = String::new();
    loop {
        let page = http.get(&format!("{path}&limit=2{cursor}")).ok();
        records.extend(
            page["records"].as_array().unwrap().iter().map(|it| json!([it["record"]["word"], it["key"]])),
        );
        let Some(next) = page["next"].as_str() else { return records };
        cursor = format!("&cursor={next}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn random_batches_and_scans_by_an_index_agree_with_a_map() {
    let (node, http) = one_node().await;
    node.create_table::<RamWord>().await.unwrap();
    let tables = ["disc_word", "ram_word"];
    for table in tables {
        admin(&node)
            .await
            .add_index(&table.parse().unwrap(), IndexDef::on_field("word"), |_| {})
            .await
            .unwrap();
    }
    let mut random = StdRng::seed_from_u64(1);
    let mut model: BTreeMap<(&str, String), (String, Value)> = BTreeMap::new();
    for _ in 0..100 {
        let mut operations = Vec::new();
        let mut stale = None;
        let first_key = random.random_range(0..4);
        for place in 0..3 {
            let at = (tables[random.random_range(0..2)], (first_key + place).to_string());
            let word = random.random_range(0..4).to_string();
            let op = ["put", "put", "delete", "check"][random.random_range(0..4)];
            let mut sent = json!({ "op": op, "table": at.0, "key": at.1, "if_version": model.get(&at).map_or(json!("0"), |it| it.1.clone()) });
            if op == "put" {
                sent["record"] = json!({ "key": at.1, "word": word });
            }
            if random.random_ratio(1, 8) {
                sent["if_version"] = json!(u64::MAX.to_string());
                stale.get_or_insert(place);
            }
            operations.push((sent, op, at, word));
        }
        let body = json!({ "operations": operations.iter().map(|it| &it.0).collect::<Vec<_>>() });
        let reply = http.send("POST", "/api/v1/batch", body.to_string());
        assert_eq!(
            (reply.status, &reply.json()["error"]["operation"]),
            (stale.map_or(200, |_| 412), &json!(stale)),
            "{reply:?}"
        );
        for (place, (_, op, at, word)) in operations.into_iter().enumerate().filter(|_| stale.is_none()) {
            let result = &reply.json()["results"][place];
            match op {
                "put" => drop(model.insert(at, (word, result["version"].clone()))),
                "delete" => assert_eq!(result["deleted"], u8::from(model.remove(&at).is_some())),
                _ => assert_eq!(*result, json!({})),
            }
        }
        for table in tables {
            let within = model.iter().filter(|(at, (word, _))| at.0 == table && word.as_str() >= "1");
            let mut expected: Vec<_> = within.map(|((_, key), (word, _))| (word, key)).collect();
            expected.sort();
            assert_eq!(
                json!(all_pages(&http, &format!("/api/v1/tables/{table}/records?index=word&from=1"))),
                json!(expected)
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_conditions_on_one_key_the_one_that_fails_is_named() {
    let (_node, http) = one_node().await;
    let version = put_word(&http, "present", "w").ok()["version"].clone();
    for (key, versions) in [("absent", [json!("0"), version.clone()]), ("present", [version, json!("0")])] {
        let checks = versions
            .map(|version| json!({ "op": "check", "table": "disc_word", "key": key, "if_version": version }));
        let reply = http.send("POST", "/api/v1/batch", json!({ "operations": checks }).to_string());
        assert_eq!((reply.status, &reply.json()["error"]["operation"]), (412, &json!(1)), "{reply:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn conditions_are_those_of_http_and_a_delete_hits_only_what_it_names() {
    let (node, http) = one_node().await;
    let path = format!("{WORDS}?key=a");
    put_word(&http.with("if-match", "*"), "a", "w").refused(412);
    assert_eq!(http.get(&path).json()["error"]["missing"], "record");
    assert_eq!(http.get("/api/v1/tables/absent/records/a").json()["error"]["missing"], "table");
    let tags = format!(r#""x", "999", {}"#, put_word(&http, "a", "w").ok()["version"]);
    assert_eq!(http.with("if-none-match", &tags).get(&path).status, 304);
    put_word(&http.with("if-none-match", &tags), "a", "w").refused(412);
    put_word(&http.with("if-match", &tags), "a", "w").ok();
    http.with("if-match", &tags).get(&path).refused(412);
    assert_eq!(http.send("DELETE", &format!("{WORDS}?key=%2Fa"), "").ok()["deleted"], 0);
    let without_key = http.send("DELETE", WORDS, "");
    assert!(without_key.status == 405 && without_key.head.contains("allow: get,head"), "{without_key:?}");
    assert!(
        put_word(&http.with("content-range", "bytes 0-9/99"), "a", "w")
            .refused(400)
            .contains("Content-Range")
    );

    node.create_table::<RamEvent>().await.unwrap();
    let bag = "/api/v1/tables/ram_event/records?key=w&integers=string";
    let [kept, deleted] =
        [u64::MAX, u64::MAX - 1].map(|it| json!({ "writer": "w", "number": it.to_string() }));
    for (method, record) in [("PUT", &kept), ("PUT", &deleted), ("DELETE", &deleted)] {
        http.send(method, bag, record.to_string()).ok();
    }
    assert_eq!(node.table::<RamEvent>().unwrap().count().unwrap(), 1);
    assert_eq!(http.get(bag).ok()["records"][0]["record"], kept);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tag_from_before_a_new_record_version_gets_no_304_and_still_guards_a_write() {
    #[derive(tabularaft::Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "note")]
    struct Note {
        #[key]
        id: u64,
    }

    #[derive(tabularaft::Record, serde::Serialize, serde::Deserialize)]
    #[record(table = "note", version = 2)]
    struct NoteWithText {
        #[key]
        id: u64,
        text: Option<String>,
    }

    let (node, http) = one_node().await;
    let path = "/api/v1/tables/note/records/1";
    let tag_of = |head: &str| head.lines().find_map(|line| line.strip_prefix("etag: ")).unwrap().to_owned();
    node.create_table::<Note>().await.unwrap();
    let former = tag_of(&http.send("PUT", path, r#"{"id":1}"#).head);
    assert_eq!(http.with("if-none-match", &former).get(path).status, 304);

    node.create_table::<NoteWithText>().await.unwrap();
    let read = http.with("if-none-match", &former).get(path);
    assert_eq!(read.ok()["records"][0]["record"], json!({ "id": 1, "text": null }));
    let present = tag_of(&read.head);
    assert_eq!(http.with("if-none-match", &present).get(path).status, 304);

    let written = http.with("if-match", &present).send("PUT", path, r#"{"id":1,"text":"a"}"#);
    assert_eq!(http.with("if-none-match", &tag_of(&written.head)).get(path).status, 304);
    http.with("if-match", &present).send("PUT", path, r#"{"id":1}"#).refused(412);
}
