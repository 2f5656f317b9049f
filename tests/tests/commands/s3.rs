//! Scheduled backups to a real S3 server on loopback.

use std::fs::File;
use std::io::Write as _;

use serde_json::Value;
use tabularaft_processes::{
    NodeProcess, PATIENCE, S3Server, await_one_cluster, create_table, poll, static_seeds, wait_for_blocking,
};
use tabularaft_tests::fleet::Writer;

const LIST: &str = "backup-list s3://backups/shop";
const SCHEDULE: &str = "[backup]\nto = 's3://backups/shop'\nevery = '2s'\nkeep = 2\n";

/// Fills the table `blob` with one record for each megabyte.
fn fill(node: &NodeProcess, megabytes: usize) {
    node.done("table create blob --kind set --copy disc-only --field id:u64 --field text:string --key id");
    let mut file = File::create(node.dir().join("blobs.ndjson")).unwrap();
    let text = "x".repeat(1_000_000);
    for id in 0..megabytes {
        writeln!(file, r#"{{"id":{id},"text":"{text}"}}"#).unwrap();
    }
    node.done("load blob blobs.ndjson --timeout 120");
}

fn await_backup(node: &NodeProcess, records: usize) {
    wait_for_blocking("a backup has all records", 6 * PATIENCE, || {
        node.json::<Vec<Value>>(LIST).iter().any(|it| it["records"] == records)
    });
}

/// The content digest of each table of the test.
fn digests(node: &NodeProcess) -> Vec<Value> {
    let report: Value = node.json("backup digests.backup");
    let tables = report["tables"].as_array().unwrap();
    let digest = |name| {
        tables
            .iter()
            .find(|it| it["table"] == name)
            .and_then(|it| it.get("content"))
            .unwrap_or_else(|| panic!("{report}"))
            .clone()
    };
    vec![digest("item"), digest("blob")]
}

/// Kills the member that takes the backups, in an upload, while clients write at the others. Returns their writes.
fn kill_uploader(server: &S3Server, nodes: &mut Vec<NodeProcess>) -> usize {
    let at = poll("a member has the job", || {
        let locks: Value = nodes[0].json("singletons list");
        let holder = &locks["items"][0]["running"]["holder"];
        nodes.iter().position(|node| *holder == node.name).ok_or(locks.to_string())
    });
    let uploader = nodes.remove(at);
    let writers: Vec<_> = nodes.iter().map(Writer::start).collect();
    Writer::await_progress(&writers);
    wait_for_blocking("an upload runs", 4 * PATIENCE, || server.has_unfinished_upload());
    drop(uploader);
    Writer::await_progress(&writers);
    writers.into_iter().flat_map(Writer::stop).count()
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn backups_in_s3_outlast_their_uploader_and_restore_a_cluster_that_has_lost_every_disk() {
    let Some(server) = S3Server::start() else { return };
    let mut nodes = server.nodes(3);
    let seeds = static_seeds(&nodes);
    for node in &mut nodes {
        node.start_with(&[&seeds, "--form=first-seed"], SCHEDULE);
    }
    await_one_cluster(&nodes);
    create_table(&nodes[0]);
    fill(&nodes[0], 20);
    await_backup(&nodes[0], 20);
    let written = kill_uploader(&server, &mut nodes);
    await_backup(&nodes[0], 20 + written);

    let before = digests(&nodes[0]);
    let said =
        nodes[0].done("support gather -") + &nodes[0].process().output() + &nodes[1].process().output();
    assert!(![S3Server::KEY_ID, S3Server::KEY, &server.endpoint].iter().any(|secret| said.contains(secret)));
    drop(nodes);
    let mut new = server.nodes(1).remove(0);
    new.restart(&[]);
    new.done("restore s3://backups/shop");
    assert_eq!(digests(&new), before);

    let mut founder = server.nodes(1).remove(0);
    founder.start_with(&["--form=never"], "");
    founder.await_line("waiting for a cluster");
    founder.done("cluster form --from s3://backups/shop");
    assert_eq!(digests(&founder), before);
}

/// `BACKUP_MB` sets the size.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_large_backup_to_s3_adds_at_most_128_mib() {
    let megabytes = std::env::var("BACKUP_MB").map_or(200, |text| text.parse().unwrap());
    let Some(server) = S3Server::start() else { return };
    let mut node = server.nodes(1).remove(0);
    node.restart(&[]);
    fill(&node, megabytes);
    node.stop();
    node.restart(&[]);
    let without = node.process().peak_mib();
    node.stop();
    node.start_with(&[], SCHEDULE);
    node.await_line("ready name=");
    wait_for_blocking("a backup is verified", 10 * PATIENCE, || {
        node.json::<Value>("cluster status")["last_backup_age_ms"].is_u64()
    });
    let with = node.process().peak_mib();
    await_backup(&node, megabytes);
    eprintln!("{megabytes} MB: a peak of {with} MiB, and of {without} without a backup");
    assert!(with <= without + 128);
}
