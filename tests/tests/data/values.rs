//! Values on every input and output path: what was accepted can be read, scanned, dumped, watched and restored
//! unchanged.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde::{Deserialize, Serialize};
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::TableRef;
use tabularaft::schema::{register_index_function, register_migration};
use tabularaft::{Function, Node, Record, TxError, Update, register_function};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::{PATIENCE, TestCluster};

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "gauge", kind = "set", copy = "disc", index(name = "by_root", function = "root"))]
struct Gauge {
    #[key]
    id: String,
    value: f64,
    history: Vec<f64>,
    limits: BTreeMap<String, Option<f64>>,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "point", kind = "bag", copy = "ram")]
struct Point {
    #[key]
    at: f64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "own_point", kind = "ordered-set", copy = "ram", local_content)]
struct OwnPoint {
    #[key]
    at: f64,
}

fn root(gauge: &Gauge) -> [f64; 1] {
    [(gauge.value + 100.0).sqrt()]
}

register_index_function!("root", root: fn(&Gauge) -> [f64; 1]);

fn divide(gauge: Option<Gauge>, by: f64) -> Result<Update<Gauge, f64>, String> {
    let mut gauge = gauge.ok_or("there is no such gauge")?;
    gauge.value /= by;
    let value = gauge.value;
    Ok(Update::put(gauge, value))
}

static DIVIDE: Function<Gauge, f64, f64> = Function::new("divide", divide);
register_function!(DIVIDE);

fn gauge(id: &str, value: f64) -> Gauge {
    Gauge { id: id.to_owned(), value, history: Vec::new(), limits: BTreeMap::new() }
}

const NOT_FINITE: [f64; 3] = [f64::NAN, f64::INFINITY, f64::NEG_INFINITY];

/// The error names the problem with the value.
fn names_it<T>(what: &str, outcome: Result<T, impl std::fmt::Display>) {
    let refused = outcome.err().map(|error| error.to_string()).unwrap_or_else(|| panic!("{what} was taken"));
    assert!(refused.contains("finite number") || refused.contains("overflow"), "{what}: {refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn nan_and_infinities_are_refused_on_every_way_in_and_what_was_there_stays() {
    let cluster = TestCluster::start(2).await;
    cluster.create::<Gauge>().await;
    cluster.create::<Point>().await;
    cluster.create::<OwnPoint>().await;
    for node in cluster.handles() {
        refuse_all(&node).await;
    }
    let copies = cluster.wait_equal_copies().await;
    assert_eq!((copies.records("gauge"), copies.records("point")), (1, 0));
}

async fn refuse_all(node: &Node) {
    let gauges = node.table::<Gauge>().unwrap();
    let points = node.table::<Point>().unwrap();
    let own = node.table::<OwnPoint>().unwrap();
    let fine = Gauge { history: vec![f64::MIN_POSITIVE, -0.0], ..gauge("fine", f64::MAX) };
    gauges.insert(&fine).await.unwrap();
    let version = gauges.get_versioned("fine").unwrap().unwrap().version;
    for bad in NOT_FINITE {
        let in_list = Gauge { history: vec![1.0, bad], ..gauge("new", 1.0) };
        let in_map = Gauge { limits: BTreeMap::from([("low".to_owned(), Some(bad))]), ..gauge("new", 1.0) };
        for record in [gauge("new", bad), in_list, in_map] {
            names_it("insert", gauges.insert(&record).await);
            names_it("insert_new", gauges.insert_new(&record).await);
            let over = Gauge { id: "fine".to_owned(), ..record.clone() };
            names_it("compare_and_swap", gauges.compare_and_swap(version, &over).await);
            names_it("insert_existing", gauges.insert_existing(&over).await);
            names_it("replace", gauges.replace(&fine, &over).await);
            names_it("add with a default", gauges.add("new", "value", 1.0, Some(&record)).await);
            let committed = node.transaction(|tx| {
                tx.table::<Gauge>()?.insert(&gauge("beside", 1.0))?;
                tx.table::<Gauge>()?.insert(&record)?;
                Ok::<_, TxError>(())
            });
            names_it("transaction", committed.await);
        }
        names_it("add", gauges.add("fine", "value", bad, None).await);
        names_it("min", gauges.min("fine", "value", bad, None).await);
        names_it("max", gauges.max("fine", "value", bad, None).await);
        names_it("append", gauges.append("fine", "history", &bad, None).await);
        names_it("a key", points.insert(&Point { at: bad }).await);
        names_it("local content", own.insert(&OwnPoint { at: bad }).await);
    }
    names_it("a sum", gauges.add("fine", "value", f64::MAX, None).await);
    names_it("a function", gauges.call(&DIVIDE, "fine", &0.0).await);
    names_it("an index function", gauges.insert(&gauge("new", -101.0)).await);
    assert_eq!(gauges.get("fine").unwrap(), Some(fine));
    assert_eq!((gauges.count().unwrap(), own.count().unwrap()), (1, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_of_bytes_with_an_infinity_is_refused_by_the_administrative_port() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<Point>().await;
    let client = AdminClient::connect(&cluster[0].address(), None, PATIENCE).await.unwrap();
    let info = client.table(&Point::TABLE.parse().unwrap()).await.unwrap();
    let table = TableRef { name: info.def.name.clone(), id: info.id };
    for bad in NOT_FINITE {
        let record = bad.to_le_bytes().to_vec();
        names_it("bytes", client.put_many(&table, vec![record.into()]).await);
    }
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "ratio", kind = "set", copy = "disc")]
struct RatioV1 {
    #[key]
    id: u64,
    ratio: f64,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "ratio", kind = "set", copy = "disc", version = 2)]
struct Ratio {
    #[key]
    id: u64,
    inverse: f64,
}

impl From<RatioV1> for Ratio {
    fn from(old: RatioV1) -> Self {
        Self { id: old.id, inverse: 1.0 / old.ratio }
    }
}

register_migration!(RatioV1 => Ratio);

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_makes_an_infinity_is_refused_and_the_table_stays_as_it_is() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<RatioV1>().await;
    let node = cluster[0].node();
    let ratios = node.table::<RatioV1>().unwrap();
    ratios.insert(&RatioV1 { id: 1, ratio: 0.0 }).await.unwrap();
    names_it("a migration", node.transform::<Ratio>().await);
    assert_eq!(ratios.get(1).unwrap().unwrap().ratio, 0.0);
    ratios.insert(&RatioV1 { id: 1, ratio: 4.0 }).await.unwrap();
    node.transform::<Ratio>().await.unwrap();
    assert_eq!(node.table::<Ratio>().unwrap().get(1).unwrap().unwrap().inverse, 0.25);
}

#[tokio::test(flavor = "multi_thread")]
async fn zero_and_negative_zero_are_two_values_and_two_keys() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<OwnPoint>().await;
    let own = cluster[0].node().table::<OwnPoint>().unwrap();
    for at in [0.0, -0.0] {
        own.insert(&OwnPoint { at }).await.unwrap();
    }
    let signs: Vec<bool> = own.iter().unwrap().map(|found| found.unwrap().at.is_sign_negative()).collect();
    assert_eq!(signs, [true, false], "negative zero comes before zero");
}

const FIELDS: [&str; 9] = [
    "share:f64",
    "number:u64",
    "change:i64",
    "on:bool",
    "text:string?",
    "blob:bytes",
    "measures:list<f64?>",
    "counts:map<u64>",
    "name:string",
];

fn text() -> impl Strategy<Value = String> {
    let parts = ["", "\0", "a", "é", "😀", "null", "\"", "\\", "\n", "\u{2028}", "{", " ", "-0", "\u{feff}"];
    prop::collection::vec(prop::sample::select(parts.to_vec()), 0..5).prop_map(|parts| parts.concat())
}

fn float() -> impl Strategy<Value = f64> {
    let special = vec![
        0.0,
        -0.0,
        1.0,
        f64::MAX,
        f64::MIN,
        f64::MIN_POSITIVE,
        5e-324,
        9_007_199_254_740_992.0,
        1e19,
        0.1,
    ];
    let any = any::<f64>().prop_filter("finite", |value| value.is_finite());
    prop_oneof![prop::sample::select(special), any]
}

/// A record of the table, as JSON with its fields in order.
fn record() -> impl Strategy<Value = serde_json::Value> {
    let numbers = (
        float(),
        prop_oneof![Just(u64::MAX), Just((1 << 53) + 1), any::<u64>()],
        prop_oneof![Just(i64::MIN), Just(i64::MAX), any::<i64>()],
        any::<bool>(),
    );
    let blob = prop::collection::vec(any::<u8>(), 0..20).prop_map(tabularaft::schema::Value::Bytes);
    let measures = prop::collection::vec(prop::option::of(float()), 0..4);
    let counts = prop::collection::btree_map(text(), any::<u64>(), 0..3);
    (numbers, prop::option::of(text()), blob, measures, counts, text()).prop_map(
        |((share, number, change, on), text, blob, measures, counts, name)| {
            serde_json::json!({
                "share": share, "number": number, "change": change, "on": on, "text": text,
                "blob": blob.to_json().unwrap(), "measures": measures, "counts": counts, "name": name,
            })
        },
    )
}

struct Ways {
    dir: tempfile::TempDir,
    from: NodeProcess,
    to: NodeProcess,
}

impl Ways {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let node = |name: &str| NodeProcess::launch(&format!("{name}@127.0.0.1"), &[]);
        let (from, to) = (node("from"), node("to"));
        Self { dir, from, to }
    }

    /// Writes the records by one path and reads them back by all.
    fn check(&self, lines: &[String]) {
        let path = |name: &str| self.dir.path().join(name).to_str().unwrap().to_owned();
        let (input, backup, text) = (path("records"), path("backup"), path("text"));
        let mut create = vec!["table", "create", "any", "--kind", "ordered-set", "--copy", "disc"];
        FIELDS.iter().for_each(|field| create.extend(["--field", field]));
        ["share", "number", "text", "name"].iter().for_each(|key| create.extend(["--key", key]));
        self.from.done(&create);
        std::fs::write(&input, lines.join("\n")).unwrap();
        self.from.done(&["load", "any", &input]);
        let expected: BTreeSet<&str> = lines.iter().map(String::as_str).collect();
        let same = |way: &str, found: &str| {
            let found: BTreeSet<&str> = found.lines().collect();
            assert_eq!(found, expected, "{way}");
        };
        same("dump", &self.from.done(&["dump", "any"]));
        let scanned: Vec<serde_json::Value> =
            serde_json::from_str(&self.from.done(&["scan", "any", "--json"])).unwrap();
        let scanned: Vec<String> = scanned.iter().map(ToString::to_string).collect();
        same("scan", &scanned.join("\n"));
        let _ = std::fs::remove_file(&backup);
        self.from.done(&["backup", &backup]);
        self.to.done(&["restore", &backup, "--replace"]);
        same("backup and restore", &self.to.done(&["dump", "any"]));
        self.to.done(&["table", "drop", "any", "--yes"]);
        let _ = std::fs::remove_file(&text);
        self.from.done(&["dump", "--all", &text]);
        self.to.done(&["load", "--all", &text]);
        same("dump --all and load --all", &self.to.done(&["dump", "any"]));
        self.to.done(&["table", "drop", "any", "--yes"]);
        self.from.done(&["table", "drop", "any", "--yes"]);
    }
}

#[test]
fn every_value_that_goes_in_by_text_comes_out_by_every_way_as_it_went_in() {
    let ways = Ways::start();
    // Few cases of many records: each goes through some ten programs.
    let mut runner = TestRunner::new(Config {
        cases: 4,
        max_shrink_iters: 40,
        failure_persistence: None,
        ..Config::default()
    });
    let records = prop::collection::btree_map(any::<u64>(), record(), 1..60);
    let checked = runner.run(&records, |records| {
        let named = records.into_iter().map(|(number, mut record)| {
            // Keys differ, so that no record replaces another.
            record["number"] = number.into();
            record.to_string()
        });
        ways.check(&named.collect::<Vec<_>>());
        Ok(())
    });
    checked.unwrap();
}
