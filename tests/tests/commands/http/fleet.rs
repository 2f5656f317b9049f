//! Three node processes with a secret and HTTP.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use serde_json::Value;
use tabularaft::Secret;
use tabularaft::admin::AdminClient;
use tabularaft_processes::{NodeProcess, has_program};
use tabularaft_tests::binary::store_admin;
use tabularaft_tests::{PATIENCE, wait_for_blocking};

use super::support::{Http, in_tools, succeeds};

struct Fleet {
    nodes: Vec<NodeProcess>,
    https: Vec<Http>,
    token: String,
    dir: tempfile::TempDir,
}

impl Fleet {
    /// With the table `note`. Each node has its own copy of the secret.
    fn start() -> Self {
        let mut fleet = Self {
            nodes: Vec::new(),
            https: Vec::new(),
            token: String::new(),
            dir: tempfile::tempdir().unwrap(),
        };
        fleet.admin("secret new cluster.secret");
        for at in 0..3 {
            fleet.hand_out(at);
            let (secret, first) =
                (fleet.file(&format!("{at}.secret")), fleet.nodes.first().map(|node| node.address.clone()));
            let mut flags = vec!["--http", "0", "--secret-file", secret.to_str().unwrap()];
            flags.extend(first.iter().flat_map(|first| ["--join", first]));
            let node = NodeProcess::launch(&format!("n{at}@localhost"), &flags);
            fleet.https.push(Http::at(node.first_line().rsplit_once("http=").unwrap().1));
            fleet.nodes.push(node);
        }
        fleet.admin(
            "table create note --kind ordered-set --copy disc --field id:u64 --field text:string --key id",
        );
        fleet.token = fleet.admin("token create writer --role write").trim().to_owned();
        fleet.https = fleet.https.iter().map(|http| http.token(&fleet.token)).collect();
        wait_for_blocking("all three vote", PATIENCE, || {
            fleet.https[0].get("/api/v1/status").ok()["may_fail"] == 1
        });
        // A node looks a token up in its own copy, and `token create` waits only briefly for a slow node.
        for node in &fleet.nodes {
            fleet.admin(&format!("scan note --read linearizable --node {}", node.address));
        }
        fleet
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn hand_out(&self, at: usize) {
        fs::copy(self.file("cluster.secret"), self.file(&format!("{at}.secret"))).unwrap();
    }

    fn admin(&self, line: &str) -> String {
        let mut command = Command::new(store_admin());
        command.args(line.split(' ')).current_dir(&self.dir).env("STORE_SECRET_FILE", "cluster.secret");
        succeeds(command.envs(self.nodes.first().map(|node| ("STORE_NODE", &node.address))))
    }

    /// Gives a node the present file, and waits for the audit event of its reload. Returns the event's error.
    fn reload(&self, at: usize) -> Option<String> {
        let reloads = || {
            let events = self.https[at].get("/api/v1/events").ok().as_array().unwrap().clone();
            events
                .into_iter()
                .filter(|it| it["node"].is_null() && it["what"].to_string().contains("secret set"))
                .collect::<Vec<_>>()
        };
        let before = reloads().len();
        self.hand_out(at);
        self.nodes[at].process().signal(rustix::process::Signal::HUP);
        wait_for_blocking("the secret is reloaded", PATIENCE, || reloads().len() > before);
        reloads().pop().unwrap()["error"].as_str().map(str::to_owned)
    }

    fn rotate(&self) {
        self.admin("secret begin-rotation cluster.secret");
        fs::copy(self.file("cluster.secret"), self.file("both.secret")).unwrap();
        assert_eq!(self.reload(0), None);
        assert!(self.admin("cluster status").contains("the secret is being rotated"));
        // Too early: the first node would lose the others.
        self.admin("secret end-rotation cluster.secret");
        for (at, why) in [(0, "n1@localhost, n2@localhost"), (1, "nothing in common")] {
            assert!(self.reload(at).is_some());
            self.nodes[at].await_line(why);
        }
        fs::copy(self.file("both.secret"), self.file("cluster.secret")).unwrap();
        assert_eq!([1, 2].map(|at| self.reload(at)), [None, None]);
        self.admin("secret end-rotation cluster.secret");
        assert_eq!([0, 1, 2].map(|at| self.reload(at)), [None, None, None]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_is_rotated_under_load_and_the_old_one_is_refused_afterwards() {
    let fleet = Fleet::start();
    let old = Secret::load(fleet.file("cluster.secret")).unwrap();
    let connect = async |at: usize| {
        AdminClient::connect(&fleet.nodes[at].address, Some(old.clone()), PATIENCE / 10).await
    };
    let connected_before = connect(0).await.unwrap();
    let (written, ends) = (AtomicU64::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let write = |http: Http| {
            while !ends.load(Ordering::Relaxed) {
                let id = written.fetch_add(1, Ordering::Relaxed);
                http.send(
                    "PUT",
                    &format!("/api/v1/tables/note/records/{id}"),
                    format!(r#"{{"id":{id},"text":""}}"#),
                )
                .ok();
            }
        };
        fleet
            .https
            .iter()
            .map(|http| http.token(&fleet.token))
            .for_each(|http| drop(scope.spawn(move || write(http))));
        let rotated = scope.spawn(|| {
            fleet.rotate();
            let at_the_end = written.load(Ordering::Relaxed);
            wait_for_blocking("writes continue", PATIENCE, || {
                written.load(Ordering::Relaxed) > at_the_end + 30
            });
        });
        let rotated = rotated.join();
        ends.store(true, Ordering::Relaxed);
        rotated.unwrap();
    });
    assert_eq!(fleet.admin("scan note --count --read linearizable").trim(), written.into_inner().to_string());
    assert!(connected_before.status().await.unwrap_err().message.contains("secret"));
    for at in 0..3 {
        assert!(connect(at).await.unwrap_err().message.contains("secret"));
    }
    assert_eq!(fleet.https[0].get("/api/v1/status").ok()["may_fail"], 1);

    let report: Value = fleet.admin("support gather -").parse().unwrap();
    assert_eq!(report["nodes"]["n2@localhost"]["settings"]["lock_lease_ms"], 10_000);
    assert!(report["nodes"]["n1@localhost"]["metrics"]["connections_refused"].as_u64().unwrap() > 0);
    assert!(!report.to_string().contains("tabularaft-secret") && !report.to_string().contains(&fleet.token));
}

#[test]
fn a_python_script_writes_reads_and_follows_a_table_across_the_death_of_the_leader() {
    if !has_program("python3") {
        return;
    }
    let mut fleet = Fleet::start();
    let leader =
        fleet.https[0].get("/api/v1/status").ok()["leader"].as_str().unwrap()[1..2].parse::<usize>().unwrap();
    let mut script = Command::new("python3");
    script.arg("-I").arg(in_tools("http/examples/client.py")).args(["note", "200"]);
    script
        .args((0..3).map(|at| fleet.https[(leader + at) % 3].url()))
        .env("STORE_TOKEN", &fleet.token)
        .env("no_proxy", "*");
    let mut script = script.stdout(Stdio::piped()).spawn().unwrap();
    let mut changes = Vec::new();
    for line in BufReader::new(script.stdout.take().unwrap()).lines().map(Result::unwrap) {
        changes.push(line.split(' ').map(|number| number.parse::<u64>().unwrap()).collect::<Vec<_>>());
        if changes.len() == 20 {
            fleet.nodes[leader].kill();
        }
    }
    assert!(script.wait().unwrap().success());
    assert!(changes.is_sorted_by(|a, b| a[1] < b[1]), "a change came twice: {changes:?}");
    // The script repeats a write whose answer it has lost.
    changes.dedup_by_key(|change| change[0]);
    assert_eq!(changes.iter().map(|change| change[0]).collect::<Vec<_>>(), Vec::from_iter(0..200));
}
