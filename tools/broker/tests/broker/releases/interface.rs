//! Every JSON field and metric of the previous release's broker still exists.

use std::collections::BTreeSet;
use std::path::PathBuf;

use tabularaft_tests::PATIENCE;
use tabularaft_tests::releases::{InterfaceList, assert_kept, fields, program};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::sample::filled_broker;
use crate::commands::shell::{command, ctl, ctl_with};
use crate::harness::{Broker, Options, QoS};

const LINES: [&str; 20] = [
    "status",
    "broker",
    "clients",
    "sessions",
    "subscriptions",
    "routes",
    "topics",
    "retained",
    "retained show state",
    "listeners",
    "users",
    "ban",
    "cluster status",
    "cluster discovery status",
    "ban add user eve --for 15m",
    "ban delete user eve",
    "retained delete state",
    "kick watcher",
    "sessions discard phone",
    "users delete ann",
];

async fn documents(program: PathBuf) -> BTreeSet<String> {
    let broker = filled_broker(program.clone()).await;
    let mut trace =
        command(program, &format!("ctl trace client watcher --json --limit 4 --node {}", broker.store))
            .spawn()
            .unwrap();
    BufReader::new(trace.stderr.as_mut().unwrap()).lines().next_line().await.unwrap();
    let mut watcher = Options::transient("watcher").will("gone", 0).connect(&broker).await;
    watcher.subscribe("home/+", QoS::AtLeastOnce).await;
    let traced = tokio::time::timeout(PATIENCE, trace.wait_with_output()).await.unwrap().unwrap();
    let mut found = fields("trace", &String::from_utf8(traced.stdout).unwrap());
    found.extend(fields("users set", ctl_with(&broker, "users set ann --json", "other\n").await.done()));
    for line in LINES {
        let of_line = fields(line, ctl(&broker, &format!("{line} --json")).await.done());
        assert!(!of_line.is_empty(), "`{line}` has printed no fields");
        found.extend(of_line);
    }
    let (_, metrics) = broker.try_get("/metrics").await.unwrap();
    found.extend(metrics.lines().filter(|line| line.starts_with("# TYPE ")).map(str::to_owned));
    found
}

#[tokio::test]
#[ignore = "`cargo xtask compat` runs it"]
async fn every_json_field_and_metric_of_the_broker_is_kept() {
    let list = InterfaceList::named("broker-fields");
    let old = match list.stored() {
        Some(stored) => stored,
        None => list.found(documents(program("RELEASE_BROKER")).await),
    };

    let new = documents(Broker::program()).await;
    assert_kept("JSON fields and metrics", &old, &new);
}
