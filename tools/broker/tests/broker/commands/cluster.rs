//! `ctl cluster`, `ctl store`, `store-admin`, and `ctl` on brokers that do not serve.

use std::time::Instant;

use tabularaft_tests::binary;

use super::shell::{command, ctl, fits, run};
use crate::harness::{Broker, Cluster, PATIENCE, QoS, retained};

/// EM-1, EM-2, EM-3, EM-4, EM-5, EM-6, EM-7, EM-8, EM-9
#[tokio::test]
async fn the_cluster_commands_print_what_the_manual_shows() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/COMMANDS.md")).unwrap();
    let mut session = page.split("```").find_map(|part| part.strip_prefix("console")).unwrap().to_owned();
    let mut cluster = Cluster::start("").await;
    for (broker, number) in cluster.iter().zip(1..) {
        session = session.replace(&format!("n{number}:7100"), &broker.store.to_string());
    }
    let steps: Vec<_> = session.split("\n$ ").skip(1).map(|step| step.lines().collect::<Vec<_>>()).collect();
    assert!(steps.len() >= 9);
    for step in steps {
        match (step[0].split(" #").next().unwrap().trim(), &step[1..]) {
            ("kill -9 $n3", []) => cluster[2].kill(),
            ("until_three_vote", []) => cluster.ready().await,
            ("until_n3_answers", []) => {
                cluster[2]
                    .until("it answers", async || ctl(&cluster[2], "users").await.code == Some(0))
                    .await;
            }
            (line, expected) => {
                expect_output(&cluster[0], line.strip_prefix("broker ctl ").unwrap(), expected).await;
            }
        }
    }
}

/// A status is asked for until it fits, since it passes through other states: right after a kill, a node is
/// `unreachable` until its connection is known to be closed. Every other command runs once.
async fn expect_output(broker: &Broker, line: &str, expected: &[&str]) {
    let is_status = line.split(' ').any(|word| word == "status");
    let code = expected.last().unwrap().starts_with("error: ").into();
    let began = Instant::now();
    loop {
        let ran = ctl(broker, line).await;
        let output = ran.stdout + &ran.stderr;
        if ran.code == Some(code) && fits(expected, &output) {
            return;
        }
        assert!(is_status && began.elapsed() < PATIENCE, "$ broker ctl {line}\n{output}");
    }
}

#[tokio::test]
async fn a_broker_that_is_drained_cut_off_or_waiting_says_so_and_shows_what_it_can() {
    let mut cluster =
        Cluster::start("partition.after_ms = 1000\nstore.downing.stable_after_ms = 600000").await;
    let [n1, n2, n3] = &mut *cluster else { unreachable!() };
    ctl(n1, "ban add user eve").await.done();
    ctl(n3, "store node drain").await.done();
    ctl(n3, "status").await.fails(1, "is drained; `broker ctl store node undrain`");
    assert_eq!(ctl(n1, "status --json").await.json()["rows"][2]["state"], "drained");
    ctl(n3, "ban").await.lists(&["user eve -"]);
    ctl(n3, "store node undrain").await.done();
    n3.ready().await;

    n1.kill();
    n2.kill();
    n3.until_metric("ready", 0).await;
    ctl(n1, "status").await.fails(1, "--node");
    ctl(n3, "ban delete user eve").await.fails(1, "no quorum, so nothing was changed");
    ctl(n3, "status").await.fails(1, "waiting for n1@localhost, n2@localhost");
    ctl(n3, "kick ann").await.fails(1, "n1@localhost, n2@localhost did not answer");
    let bans = ctl(n3, "ban").await;
    bans.lists(&["user eve -"]);
    assert!(bans.stderr.contains("may be out of date"), "{bans:?}");

    n3.kill();
    for waiting in [n3, &mut Broker::new(4, Some(n1.store))] {
        waiting.spawn();
        waiting
            .until("its store answers", async || ctl(waiting, "cluster status").await.code == Some(0))
            .await;
        ctl(waiting, "clients").await.fails(1, "waits for its cluster: ");
    }
}

#[tokio::test]
async fn a_broker_that_the_store_has_downed_names_the_nodes_that_it_misses() {
    let mut cluster = Cluster::start("store.downing.stable_after_ms = 2000").await;
    let [n1, n2, n3] = &mut *cluster else { unreachable!() };
    n1.kill();
    n2.kill();
    n3.until("it is down", async || n3.log().contains("Preparing(Down)")).await;
    let refused = ctl(n3, "clients").await;
    refused.fails(1, "is cut off");
    refused.fails(1, "did not reach n1@localhost, n2@localhost");
    ctl(n3, "store scan user --read local").await.done();
}

#[tokio::test]
async fn store_admin_works_against_a_broker_unchanged() {
    let cluster = Cluster::start("").await;
    let admin = async |line| run(command(binary::store_admin(), line), &cluster[1], "").await;
    let mut client = cluster[1].client("ann").await;
    client.publish(retained("a/1", "one")).await;
    assert_eq!(admin("cluster status --json").await.json()["nodes"][2]["name"], "n3@localhost");
    for line in [
        "--json cluster status",
        "cluster status --json",
        "--json store cluster status",
        "store cluster status --json",
    ] {
        assert_eq!(ctl(&cluster[1], line).await.json()["node"], "n2@localhost");
    }
    assert_eq!(admin("scan channel").await.json()["client"], "ann");
    admin("copy-table retained --to n2@localhost --copy disc-only").await.done();
    assert_eq!(admin("table info retained --json").await.json()["copies"][1]["mode"], "disc-only");
    client.subscribe("a/+", QoS::AtMostOnce).await;
    assert_eq!(client.receive().await.payload, "one");

    admin("backup saved").await.done();
    admin("restore saved --table retained --into retained=before").await.done();
    assert_eq!(admin("scan before").await.json()["topic"], "a/1");
    ctl(&cluster[1], "store demo").await.fails(2, "starts no nodes");
}

#[tokio::test]
async fn a_broker_with_a_connected_client_joins_a_named_peer() {
    let mut brokers = [Broker::new(1, None), Broker::new(2, None)];
    for broker in &mut brokers {
        broker.restart().await;
    }
    let [first, second] = &brokers;
    let mut client = second.client("phone").await;
    client.subscribe("news/#", QoS::AtLeastOnce).await;

    ctl(second, &format!("cluster join n3@{}", first.store)).await.fails(1, "is n1@localhost, and not n3");
    ctl(second, &format!("cluster join n1@{}", first.store)).await.done();
    assert_eq!(ctl(first, "cluster members --json").await.json()["members"][1]["name"], "n2@localhost");
}

#[tokio::test]
async fn the_commands_under_cluster_take_the_url_of_the_section_http() {
    let broker = Broker::start("http.listen = '127.0.0.1:0'").await;
    let console = broker.urls().pop().unwrap();
    let url = console.strip_prefix("console=").unwrap().trim_end_matches("/console/");

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, ctl(&broker, "store token create ops --role read").await.done()).unwrap();
    let status = format!("store cluster status --node {url} --token-file {}", file.path().display());
    assert!(ctl(&broker, &status).await.done().contains(&broker.name));
    ctl(&broker, &format!("users --node {url}")).await.fails(1, "HOST:PORT");
}
