//! Metrics, health checks and alert rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, SharedString, Unit};
use serde_json::{Value, json};
use tabularaft::{Node, Record as _, TableDef};
use tabularaft_processes::has_program;
use tabularaft_shards::{Shards, run_mover};
use tabularaft_tests::tables::{DiscWord, RamWord};
use tabularaft_tests::{PATIENCE, TestCluster, eventually, wait_for};

use super::support::{Http, in_tools, one_node, succeeds};

fn series(scrape: &str) -> BTreeMap<&str, f64> {
    let lines = scrape.lines().filter(|line| !line.starts_with('#'));
    lines
        .map(|line| line.rsplit_once(' ').map(|(name, value)| (name, value.parse().unwrap())).unwrap())
        .collect()
}

/// The names of our metrics in a text, without the suffixes of histograms. `tabularaft_http` is a crate.
fn names_in(text: &str) -> BTreeSet<String> {
    let words = text
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .filter(|word| word.strip_prefix("tabularaft_").is_some_and(|name| !["", "http"].contains(&name)));
    words
        .map(|word| {
            ["_bucket", "_sum", "_count"].iter().fold(word, |word, end| word.trim_end_matches(end)).to_owned()
        })
        .collect()
}

/// Three healthy nodes on which each metric has a series, and their scrapes. The cluster is its own home and shard.
async fn healthy_scrapes() -> Vec<String> {
    let cluster = TestCluster::start(3).await;
    cluster.create::<DiscWord>().await;
    let (leader, nodes) = (cluster.wait_leader().await, cluster.handles());
    let mut limited = RamWord::table_def();
    limited.options.records_max = Some(10);
    nodes[leader].create(limited).await.unwrap();
    nodes[leader].table::<DiscWord>().unwrap().insert(&DiscWord::new("a", "w")).await.unwrap();
    nodes[leader].backup_to(Vec::new(), &Default::default()).await.unwrap();
    Shards::create(&nodes[leader].client(), [("a", vec![cluster[leader].address()])]).await.unwrap();
    nodes.iter().for_each(|node| drop(tokio::spawn(run_mover(node.clone()))));
    let mut scrapes = Vec::new();
    for node in &nodes {
        let http = Http::serving(node, |_| {}).await;
        let is_complete = |scrape: &String| {
            scrape.contains("round_trip_seconds{")
                && scrape.contains("sealed_slots{")
                && series(scrape)["tabularaft_ready"] == 1.0
                // A voter that has just joined counts only once a probe has found it fit.
                && series(scrape).get("tabularaft_failures_tolerated") == Some(&1.0)
        };
        let scrape =
            || Some(http.get("/metrics").body).filter(is_complete).ok_or("no probe was answered".to_owned());
        scrapes.push(wait_for("the node is ready, and has probed", PATIENCE, scrape).await);
    }
    scrapes
}

#[tokio::test(flavor = "multi_thread")]
async fn real_scrapes_pass_promtool_raise_no_alert_and_have_the_documented_names() {
    let (scrapes, read) = (healthy_scrapes().await, |path| fs::read_to_string(in_tools(path)).unwrap());
    // These nodes have no certificate; the test of TLS looks for that metric.
    let scraped = scrapes.concat() + "tabularaft_http_certificate_expiry_timestamp_seconds";
    // The store's own tables have our prefix too.
    let names = names_in(&scraped.replace("table=\"tabularaft_", "table=\""));
    assert_eq!(names, names_in(&read("../docs/reference/metrics.md")));
    for file in ["deploy/alerts.yaml", "deploy/dashboard.json", "../docs/guide/monitoring.md"] {
        assert_eq!(names_in(&read(file)).difference(&names).collect::<Vec<_>>(), [""; 0], "{file}");
    }
    let total = |name: &str| scrapes.iter().map(|scrape| series(scrape)[name]).sum::<f64>();
    assert_eq!((total("tabularaft_raft_is_leader"), total("tabularaft_failures_tolerated")), (1.0, 3.0));
    assert!(
        total("tabularaft_log_sync_duration_seconds_count") >= 3.0
            && total("tabularaft_disk_free_bytes") > 0.0
    );
    if !has_program("promtool") {
        return;
    }
    let (dir, mut input) = (tempfile::tempdir().unwrap(), Vec::new());
    for (node, scrape) in scrapes.iter().enumerate() {
        fs::write(dir.path().join("scrape"), scrape).unwrap();
        succeeds(
            Command::new("promtool")
                .args(["check", "metrics"])
                .stdin(File::open(dir.path().join("scrape")).unwrap()),
        );
        input.extend(series(scrape).into_iter().chain([("up", 1.0)]).map(|(name, value)| {
            let (name, labels) = name.split_once('{').unwrap_or((name, "}"));
            json!({ "series": format!("{name}{{job=\"tabularaft\",instance=\"{node}\",{labels}"), "values": format!("{value}x70") })
        }));
    }
    // The dashboard's queries must at least be valid.
    let dashboard: Value = read("deploy/dashboard.json").parse().unwrap();
    let targets = dashboard["panels"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|panel| panel["targets"].as_array())
        .flatten();
    let queries = targets.map(|target| target["expr"].as_str().unwrap().replace("$__rate_interval", "1m"));
    let queries = queries.map(|query| format!("({query}) > Inf")).chain(["ALERTS".to_owned()]);
    let silent: Vec<_> =
        queries.map(|expr| json!({ "expr": expr, "eval_time": "65m", "exp_samples": [] })).collect();
    let test = json!({ "rule_files": [in_tools("deploy/alerts.yaml")], "tests": [{ "interval": "1m", "input_series": input, "promql_expr_test": silent }] });
    fs::write(dir.path().join("healthy.yaml"), test.to_string()).unwrap();
    succeeds(Command::new("promtool").args(["test", "rules"]).arg(dir.path().join("healthy.yaml")));
}

#[test]
fn each_alert_fires_in_its_scenario_and_links_to_its_section_of_the_guide() {
    let [rules, scenarios, guide] =
        ["deploy/alerts.yaml", "deploy/alerts.test.yaml", "../docs/guide/alerts.md"]
            .map(|path| fs::read_to_string(in_tools(path)).unwrap());
    for rule in rules.split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap();
        assert!(
            scenarios.contains(&format!("alertname: {name}\n")) && guide.contains(&format!("## {name}\n")),
            "{name}"
        );
        assert!(rule.contains(&format!("docs/guide/alerts.md#{}\n", name.to_lowercase())), "{name}");
    }
    if has_program("promtool") {
        succeeds(Command::new("promtool").args(["test", "rules"]).arg(in_tools("deploy/alerts.test.yaml")));
    }
}

/// AT-6
#[tokio::test(flavor = "multi_thread")]
async fn a_minority_is_not_ready_after_two_election_timeouts_and_stays_live() {
    let cluster = TestCluster::builder(3).diskless().start().await;
    for leads in [true, false] {
        cluster.wait_ready().await;
        let at = (cluster.wait_leader().await + usize::from(!leads)) % 3;
        let node = &cluster.handles()[at];
        let http = Http::serving(node, |_| {}).await;
        eventually("it is ready", PATIENCE, || http.get("/readyz").body == "ok\n").await;
        cluster.isolate(at);
        // A slow machine makes this longer, which cannot fail the test.
        tokio::time::sleep(Duration::from_millis(2 * cluster.config().election_ms)).await;
        let ready = http.get("/readyz?verbose");
        assert!(
            ready.status == 503
                && ready.body.contains("[+]tables ok\n")
                && ready.body.contains("[-]quorum: no leader"),
            "{ready:?}"
        );
        let others = [
            "/livez",
            "/readyz?reads=local",
            "/readyz?exclude=quorum&exclude=serving&exclude=caught-up",
            "/readyz?exclude=x",
        ];
        assert_eq!(others.map(|path| http.get(path).status), [200, 200, 200, 400]);
        assert_eq!((node.metrics().has_quorum, node.metrics().failures_tolerated), (false, None));
        cluster.heal();
    }
    eventually("a change is counted", PATIENCE, || {
        cluster.handles().iter().all(|node| node.metrics().leader_changes > 0)
    })
    .await;
}

/// A recorder for the `metrics` crate that keeps the last value of each series.
#[derive(Default)]
struct Recorded(parking_lot::Mutex<BTreeMap<String, Arc<AtomicU64>>>);

impl Recorded {
    fn cell(&self, key: &Key) -> Arc<AtomicU64> {
        Arc::clone(self.0.lock().entry(key.to_string()).or_default())
    }
}

impl metrics::Recorder for Recorded {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        Counter::from_arc(self.cell(key))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::from_arc(self.cell(key))
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_counted_by_outcome_and_a_drained_or_stopped_node_fails_its_check() {
    let (node, _) = one_node().await;
    eventually("it is ready", PATIENCE, || node.health().is_ready()).await;
    let (words, before) = (node.table::<DiscWord>().unwrap(), node.metrics());
    words.insert_new(&DiscWord::new("a", "w")).await.unwrap();
    words.insert_new(&DiscWord::new("a", "w")).await.unwrap_err();
    let after = node.metrics();
    assert!(
        after.writes.committed > before.writes.committed
            && after.write_duration.count() > before.write_duration.count()
    );
    assert_eq!((after.writes.rejected - before.writes.rejected, after.records - before.records), (1, 1));

    let recorder = Recorded::default();
    metrics::with_local_recorder(&recorder, || after.record());
    let value =
        |name| recorder.cell(&Key::from_parts(name, &[("node", "n1@localhost")])).load(Ordering::Relaxed);
    assert_eq!(value("tabularaft_write_duration_seconds_count"), after.write_duration.count());
    assert_eq!(f64::from_bits(value("tabularaft_members")), 1.0);

    let failing = || {
        node.health()
            .checks
            .into_iter()
            .filter(|it| it.problem.is_some())
            .map(|it| it.name)
            .collect::<Vec<_>>()
    };
    node.drain().await.unwrap();
    assert_eq!((failing(), node.health().is_live()), (vec!["serving".to_owned()], true));
    node.shutdown().await;
    assert!(!node.health().is_live());
}

/// Creates tables that are like `ram_word`.
pub(super) async fn create_many(node: &Node, count: usize) {
    for number in 0..count {
        node.create(TableDef { name: format!("table_{number:04}").parse().unwrap(), ..RamWord::table_def() })
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_hundred_largest_tables_have_series() {
    let (node, http) = one_node().await;
    create_many(&node, 150).await;
    node.table::<DiscWord>().unwrap().insert(&DiscWord::new("a", "w".repeat(1_000))).await.unwrap();
    let scrape = http.get("/metrics").body;
    assert_eq!(scrape.matches("tabularaft_table_bytes{").count(), 100);
    assert_eq!(
        (
            series(&scrape)["tabularaft_tables"],
            series(&scrape)["tabularaft_table_records{table=\"disc_word\"}"]
        ),
        (152.0, 1.0)
    );
}
