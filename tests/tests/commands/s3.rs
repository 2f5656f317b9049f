//! Scheduled backups to a real S3 server on loopback.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::Command;

use serde_json::{Value, json};
use tabularaft_processes::network::reserved_port::ReservedPort;
use tabularaft_processes::{
    NodeProcess, OwnedChild, PATIENCE, await_one_cluster, create_table, has_program, on_loopback, poll,
    static_seeds, wait_for_blocking,
};
use tabularaft_tests::fleet::Writer;

const KEY_ID: &str = "the-key-id";
const KEY: &str = "the-secret-key";
const LIST: &str = "backup-list s3://backups/shop";
const SCHEDULE: &str = "[backup]\nto = 's3://backups/shop'\nevery = '2s'\nkeep = 2\n";

/// It has the bucket `backups`.
struct S3Server {
    _process: OwnedChild,
    endpoint: String,
    _ports: Vec<ReservedPort>,
    _dir: tempfile::TempDir,
}

impl S3Server {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let credentials = json!([{ "accessKey": KEY_ID, "secretKey": KEY }]);
        let identity = json!({ "name": "test", "credentials": credentials, "actions": ["Admin"] });
        fs::write(dir.path().join("s3.json"), json!({ "identities": [identity] }).to_string()).unwrap();
        let mut command = Command::new("weed");
        command.current_dir(&dir).env("TMPDIR", dir.path());
        command.args(["server", "-ip=127.0.0.1", "-dir=.", "-master.telemetry=false"]);
        command.args(["-master.volumeSizeLimitMB=256", "-volume.max=40", "-volume.minFreeSpace=0"]);
        command.args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"]);
        let mut ports = Vec::new();
        for part in ["s3", "master", "volume", "filer"] {
            for flag in ["port", "port.grpc"] {
                let port = ReservedPort::take().unwrap();
                command.arg(format!("-{part}.{flag}={}", port.address().port()));
                ports.push(port);
            }
        }
        let server = Self {
            _process: OwnedChild::spawn(&mut command).unwrap(),
            endpoint: format!("http://{}", ports[0].address()),
            _ports: ports,
            _dir: dir,
        };
        wait_for_blocking("the bucket is made", 4 * PATIENCE, || server.request("PUT", "backups").is_some());
        server
    }

    fn request(&self, method: &str, path: &str) -> Option<String> {
        let mut curl = Command::new("curl");
        curl.args(["--fail", "--noproxy", "*", "--max-time", "30", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
        curl.args(["-X", method, "--user", &format!("{KEY_ID}:{KEY}"), &format!("{}/{path}", self.endpoint)]);
        let output = curl.output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    fn has_unfinished_upload(&self) -> bool {
        self.request("GET", "backups?uploads=").unwrap().contains("<UploadId>")
    }

    /// Stopped nodes whose environment names this server and nothing else.
    fn nodes(&self, count: usize) -> Vec<NodeProcess> {
        let mut nodes = on_loopback(count);
        let unset = std::env::vars()
            .filter(|(name, _)| name.starts_with("AWS_"))
            .map(|(name, _)| format!("--unset={name}"));
        let set = [
            format!("AWS_ENDPOINT_URL={}", self.endpoint),
            format!("AWS_ACCESS_KEY_ID={KEY_ID}"),
            format!("AWS_SECRET_ACCESS_KEY={KEY}"),
        ];
        let runner: Vec<_> = ["env".to_owned()].into_iter().chain(unset).chain(set).collect();
        for node in &mut nodes {
            node.runner.clone_from(&runner);
        }
        nodes
    }
}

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
    if !has_program("weed") || !has_program("curl") {
        return;
    }
    let server = S3Server::start();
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
    assert!(![KEY_ID, KEY, &server.endpoint].iter().any(|secret| said.contains(secret)));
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
    if !has_program("weed") || !has_program("curl") {
        return;
    }
    let megabytes = std::env::var("BACKUP_MB").map_or(200, |text| text.parse().unwrap());
    let server = S3Server::start();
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
