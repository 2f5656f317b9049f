//! `PATCH` of a record.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tabularaft::admin::TokenRole;
use tabularaft::{FieldShape, Record};
use tabularaft_tests::TestCluster;
use tabularaft_tests::tables::RamEvent;

use super::support::{Http, Reply, WORDS, one_node, put_word, token};

const PROFILE: &str = "/api/v1/tables/patched_profile/records?key=1";
const MERGE_PATCH: &str = "application/merge-patch+json";

#[derive(FieldShape, Serialize, Deserialize)]
struct Home {
    #[serde(alias = "town")]
    city: String,
    floor: Option<u8>,
}

#[derive(FieldShape, Serialize, Deserialize)]
enum Outline {
    Point,
    Circle { radius: u8 },
    Rect { width: u8, height: u8 },
}

#[derive(FieldShape, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Payment {
    Cash,
    Card {
        #[serde(alias = "owner")]
        holder: String,
        number: u64,
    },
    Bank {
        holder: String,
        iban: String,
    },
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "patched_profile", copy = "ram", record_bytes_max = 2000)]
struct Profile {
    #[key]
    id: u64,
    large: u64,
    ratio: f64,
    photo: Vec<u8>,
    #[serde(default)]
    level: u8,
    note: Option<String>,
    tags: Vec<String>,
    home: Home,
    work: Option<Home>,
    scores: BTreeMap<u32, u64>,
    outline: Outline,
    payment: Payment,
    extra: Value,
}

/// Has gained a field that the clients of the test do not know.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "disc_word", kind = "ordered-set", copy = "disc", version = 2)]
struct RatedWord {
    #[key]
    key: String,
    word: String,
    stars: Option<u8>,
}

fn profile() -> Value {
    json!({
        "id": 1, "large": u64::MAX, "ratio": 51.248_178_375_505_404, "photo": "AAH/", "level": 3, "note": "n", "tags": ["a", "b"],
        "home": { "city": "Bern", "floor": 2 }, "work": null, "scores": { "1": 10, "2": u64::MAX },
        "outline": { "Rect": { "width": 1, "height": 2 } },
        "payment": { "kind": "Card", "holder": "Ada", "number": u64::MAX },
        "extra": { "a": { "b": 1, "c": null }, "big": u64::MAX },
    })
}

fn patch(http: &Http, path: &str, body: impl ToString) -> Reply {
    http.with("content-type", MERGE_PATCH).send("PATCH", path, body.to_string())
}

fn record(http: &Http, path: &str) -> Value {
    http.get(path).ok()["records"][0]["record"].take()
}

/// A field, its patch, and its value afterwards.
fn merges() -> Vec<(&'static str, Value, Value)> {
    let card = |holder| json!({ "kind": "Card", "holder": holder, "number": u64::MAX });
    let bank = json!({ "kind": "Bank", "holder": "Ada", "iban": "CH" });
    let circle = json!({ "Circle": { "radius": 5 } });
    vec![
        ("id", json!(1), json!(1)),
        ("large", json!("9007199254740993"), json!(9_007_199_254_740_993_u64)),
        ("level", json!(null), json!(0)),
        ("note", json!(null), json!(null)),
        ("tags", json!(["c"]), json!(["c"])),
        ("home", json!({}), json!({ "city": "Bern", "floor": 2 })),
        ("home", json!({ "town": "Chur" }), json!({ "city": "Chur", "floor": 2 })),
        ("home", json!({ "floor": null }), json!({ "city": "Bern", "floor": null })),
        ("work", json!({ "city": "Zug" }), json!({ "city": "Zug", "floor": null })),
        ("scores", json!({ "1": null, "3": 30, "4": null }), json!({ "2": u64::MAX, "3": 30 })),
        ("outline", json!({ "Rect": { "width": 7 } }), json!({ "Rect": { "width": 7, "height": 2 } })),
        ("outline", circle.clone(), circle.clone()),
        ("outline", json!({ "Rect": null, "Circle": { "radius": 5 } }), circle),
        ("outline", json!("Point"), json!("Point")),
        ("payment", json!({ "holder": "Bob" }), card("Bob")),
        ("payment", json!({ "owner": "Eve" }), card("Eve")),
        ("payment", json!({ "kind": "Bank", "iban": "CH" }), bank.clone()),
        ("payment", json!({ "kind": "Bank", "iban": "CH", "number": null }), bank),
        ("payment", json!({ "kind": "Cash" }), json!({ "kind": "Cash" })),
        (
            "extra",
            json!({ "a": { "b": null, "d": { "e": null, "f": [null] } } }),
            json!({ "a": { "c": null, "d": { "f": [null] } }, "big": u64::MAX }),
        ),
        (
            "extra",
            json!({ "a": { "$tabularaft:integer": "9007199254740993" }, "big": null }),
            json!({ "a": 9_007_199_254_740_993_u64 }),
        ),
        ("extra", json!(null), json!(null)),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_patch_changes_only_what_it_names() {
    let (node, http) = one_node().await;
    node.create_table::<Profile>().await.unwrap();
    for (field, change, after) in merges() {
        http.send("PUT", PROFILE, profile().to_string()).ok();
        patch(&http, PROFILE, json!({ field: change })).ok();

        let mut expected = profile();
        expected[field] = after;
        assert_eq!(record(&http, PROFILE), expected, "{field}: {change}");
        node.table::<Profile>().unwrap().get(1).unwrap().unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_patch_names_its_fault_and_writes_nothing() {
    let (node, http) = one_node().await;
    node.create_table::<Profile>().await.unwrap();
    node.create_table::<RamEvent>().await.unwrap();
    let version = http.send("PUT", PROFILE, profile().to_string()).ok()["version"].take();
    let deep = format!(r#"{{"extra":{}1{}}}"#, r#"{"a":"#.repeat(10_000), "}".repeat(10_000));
    for (body, fault) in [
        (r#"{"id":2}"#, "cannot change the key"),
        (r#"{"id":null}"#, "`id`: it is required"),
        (r#"{"level":9,"large":null}"#, "`large`: it is required"),
        (r#"{"level":256}"#, "`level`"),
        (r#"{"levle":1}"#, "`levle` is unknown"),
        (r#"{"levle":null}"#, "`levle` is unknown"),
        (r#"{"home":{"street":"x"}}"#, "`home.street` is unknown"),
        (r#"{"home":{"city":"a","town":"b"}}"#, "given twice"),
        (r#"{"work":{"floor":1}}"#, "`work.city` is missing"),
        (r#"{"scores":{"x":1}}"#, "`scores.x`"),
        (r#"{"outline":{"Rect":null}}"#, "`outline`"),
        (r#"{"payment":{"iban":"CH"}}"#, "`payment.iban` is unknown"),
        (r#"{"payment":{"kind":"Bank"}}"#, "iban` is missing"),
        (r#"{"note":{"a":1}}"#, "`note`"),
        (r#"{"extra":{"a":18446744073709551617}}"#, "18446744073709551617"),
        (r#"[{"op":"replace","path":"/level","value":1}]"#, "found an array"),
        ("null", "found null"),
        ("", "not JSON"),
        (&deep, "levels"),
    ] {
        let message = patch(&http, PROFILE, body).refused(400);
        assert!(message.contains(fault), "{body:.60}: {message}");
    }
    // Each field fits alone.
    let large = json!({ "note": "x".repeat(1_500), "tags": ["x".repeat(1_500)] });
    assert!(patch(&http, PROFILE, large).refused(409).contains("record_bytes_max"));

    assert_eq!(patch(&http, &format!("{WORDS}/absent"), "{}").json()["error"]["missing"], "record");
    assert!(patch(&http, "/api/v1/tables/ram_event/records/a", "{}").refused(400).contains("is a bag"));
    patch(&http, "/api/v1/tables/tabularaft_token/records/absent", "{}").refused(403);
    patch(&http, WORDS, "{}").refused(405);
    patch(&http.token(&token(&node, TokenRole::Read).await), PROFILE, "{}").refused(403);
    patch(&http.with("origin", "http://other.example"), PROFILE, "{}").refused(403);
    for wrong in ["", "application/json-patch+json", "application/x-www-form-urlencoded"] {
        let reply = http.with("content-type", wrong).send("PATCH", PROFILE, "{}");
        assert!(reply.refused(415).contains(MERGE_PATCH));
        assert!(reply.head.contains(&format!("accept-patch: {MERGE_PATCH}")), "{reply:?}");
    }
    assert_eq!(http.get(PROFILE).ok()["records"][0]["version"], version);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_client_keeps_a_new_field_and_may_give_a_condition() {
    let (node, http) = one_node().await;
    let path = format!("{WORDS}/a");
    let first = put_word(&http, "a", "one").ok()["version"].as_str().unwrap().to_owned();
    node.create_table::<RatedWord>().await.unwrap();
    let at_first = http.with("if-match", &format!("\"{first}\""));
    let rated = patch(&at_first, &path, r#"{"stars":5}"#);
    let second = rated.ok()["version"].as_str().unwrap().to_owned();
    assert!(rated.head.contains(&format!("etag: \"{second}.")), "{rated:?}");

    assert!(patch(&at_first, &path, r#"{"word":"lost"}"#).refused(412).contains(&second));
    patch(&http.with("if-none-match", "*"), &path, r#"{"word":"lost"}"#).refused(412);
    patch(&http.with("if-match", "*"), &format!("{WORDS}/absent"), "{}").refused(412);
    let plain = http.with("if-match", &second).with("content-type", "Application/JSON; charset=utf-8");
    plain.send("PATCH", &path, "\u{feff}{\"word\":\"two\"}\r\n").ok();
    assert_eq!(record(&http, &path), json!({ "key": "a", "word": "two", "stars": 5 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_patches_at_several_nodes_all_take_effect() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    cluster.create::<Profile>().await;
    let nodes = cluster.handles();
    let writer = token(&nodes[0], TokenRole::Write).await;
    let mut https = Vec::new();
    for node in &nodes {
        node.table::<Profile>().unwrap().linearize().await.unwrap();
        https.push(Http::serving(node, |_| {}).await.token(&writer));
    }
    https[0].send("PUT", PROFILE, profile().to_string()).ok();

    std::thread::scope(|scope| {
        // Plain writes wait in no queue.
        scope.spawn(|| {
            let profiles = nodes[0].table::<Profile>().unwrap();
            for _ in 0..20 {
                futures::executor::block_on(profiles.update(1, Profile::fields().level.plus(1), None))
                    .unwrap();
            }
        });
        for (number, http) in https.iter().cycle().take(12).enumerate() {
            scope.spawn(move || {
                for entry in (0..5).map(|step| 100 + 5 * number + step) {
                    let body = format!(r#"{{"scores":{{"{entry}":1}}}}"#);
                    // On a busy machine a patch may wait in the queue until its time is over.
                    let mut replies = (0..5).map(|_| patch(http, PROFILE, &body));
                    replies.find(|reply| reply.status != 503).expect("the patch gets its turn").ok();
                }
            });
        }
    });
    let after = record(&https[0], &format!("{PROFILE}&read=linearizable"));
    assert_eq!(after["scores"].as_object().unwrap().len(), 2 + 60, "{after}");
    assert_eq!(after["level"], 3 + 20);
}
