//! From the release to today's tree and back, one node at a time.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use tabularaft::RemoteError;
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::{ReadMode, ScanRequest, TableRef};
use tabularaft::remote::Client;
use tabularaft_processes::{NodeProcess, await_one_cluster, create_table, poll};
use tabularaft_tests::fleet::{Writer, Writes, longest_gap};
use tabularaft_tests::releases::program;
use tabularaft_tests::tables::{DiscWord, RamWord};

use crate::every_command::Session;
use crate::mixed::{cluster_of, make_leader, released, start_as, todays, version_of};

/// The log is purged soon, so that a node which has missed a load needs a snapshot.
const SHORT_LOG: &str = "checkpoint_bytes = 65536\nlog_keep_bytes = 1\n";
const GAP_MAX: Duration = Duration::from_secs(2);

/// Restarts each node with this program, while a client writes through each of the others. After each step a node of
/// each version leads, and the leader is killed once. Returns the writes.
fn roll(nodes: &mut [NodeProcess], program: &Path) -> Writes {
    let mut writers: Vec<Option<Writer>> = nodes.iter().map(|node| Some(Writer::start(node))).collect();
    let mut writes = Writes::new();
    for at in 0..nodes.len() {
        nodes[at].done("node drain");
        nodes[at].done("node await-safe-to-stop --timeout 60");
        writes.extend(writers[at].take().unwrap().stop());
        nodes[at].stop();
        Writer::await_progress(writers.iter().flatten());
        start_as(&mut nodes[at], program);
        writers[at] = Some(Writer::start(&nodes[at]));
        for leader in [at, (at + 1) % nodes.len()] {
            make_leader(nodes, leader);
            Writer::await_progress(writers.iter().flatten());
        }
        // With one node upgraded the other version's leader dies, with two this version's.
        if let Some(victim) = [1, 0].get(at).copied() {
            make_leader(nodes, victim);
            writes.extend(writers[victim].take().unwrap().stop());
            nodes[victim].kill();
            Writer::await_progress(writers.iter().flatten());
            nodes[victim].start();
            nodes[victim].await_line("ready name=");
            writers[victim] = Some(Writer::start(&nodes[victim]));
        }
    }
    Writer::await_progress(writers.iter().flatten());
    writes.extend(writers.into_iter().flatten().flat_map(Writer::stop));
    writes
}

fn assert_whole(nodes: &[NodeProcess], records: usize) {
    await_one_cluster(nodes);
    for node in nodes {
        assert_eq!(node.done("dump item --read linearizable").lines().count(), records, "on {}", node.name);
    }
    let report: Value = serde_json::from_str(&nodes[0].done("verify --json")).unwrap();
    assert_eq!(report["unreachable"], Value::Array(Vec::new()));
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_cluster_under_load_goes_to_todays_tree_and_back_after_every_old_command() {
    let mut nodes = cluster_of(&released(), "");
    create_table(&nodes[0]);
    let up = roll(&mut nodes, &todays());
    assert_whole(&nodes, up.len());

    let mut left = Session::default().run(&nodes[0], &program("TODAYS_APPLICATION"));
    start_as(&mut left, &released());
    // The session ends with `prepare-shutdown`, which holds until a node restarts.
    for node in &mut nodes {
        node.stop();
        start_as(node, &todays());
    }
    assert_whole(&nodes, up.len());

    let down = roll(&mut nodes, &released());
    assert_whole(&nodes, up.len() + down.len());
    let gap = longest_gap(&up).max(longest_gap(&down));
    println!("{} writes, none failed or lost; the longest gap was {gap:.2?}", up.len() + down.len());
    // The short form shares the machine with other tests, so only the full one has a limit.
    assert!(gap <= GAP_MAX || std::env::var_os("UPGRADE_IS_MEASURED").is_none());
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn old_and_new_nodes_join_and_copy_tables_and_snapshots_from_each_other() {
    let mut nodes = cluster_of(&released(), SHORT_LOG);
    nodes[0].done(
        "table create t --kind set --copy disc --field id:u64 --field text:string --key id --index text",
    );
    nodes[1].stop();
    start_as(&mut nodes[1], &todays());
    let mut loaded = 0;
    // Node 0 runs the release and node 1 today's tree. Each is the source for a node of the other version.
    for (source, program) in [(0, todays()), (1, released())] {
        make_leader(&nodes, source);
        let mut joiner = NodeProcess::new(3 + source);
        (joiner.flags, joiner.config) =
            (vec![format!("--join={}", nodes[source].address)], format!("{SHORT_LOG}voter = false"));
        start_as(&mut joiner, &program);
        // Each version of the command meets each version of the node that runs the copy.
        for operator in [released(), todays()] {
            joiner.operator = operator;
            for asked in [&joiner.address, &nodes[source].address] {
                joiner.done(&format!("del-copy t --on {} --node {asked}", joiner.name));
                joiner.done(&format!(
                    "copy-table t --to {} --from {} --copy disc-only --node {asked}",
                    joiner.name, nodes[source].name
                ));
            }
        }
        poll("the joiner has needed a snapshot", || {
            joiner.stop();
            let records =
                (loaded..loaded + 400).map(|id| format!("{{\"id\":{id},\"text\":\"{id:0>1000}\"}}\n"));
            std::fs::write(nodes[source].dir().join("records"), records.collect::<String>()).unwrap();
            (0..3).for_each(|_| drop(nodes[source].done("load t records")));
            loaded += 400;
            start_as(&mut joiner, &program);
            assert_eq!(joiner.done("dump t --read linearizable").lines().count(), loaded);
            joiner.process().output().contains("a snapshot is offered").then_some(()).ok_or_else(String::new)
        });
        joiner.done("verify");
        joiner.done("cluster leave");
    }
    (nodes[0].operator, nodes[1].operator) = (todays(), todays());
    let status: Value = nodes[1].json("cluster status");
    assert_eq!(status["nodes"][1]["version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(status["nodes"][0]["version"], nodes[0].json::<Value>("cluster status")["version"]);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn after_the_level_has_risen_the_release_is_refused_as_a_peer_and_refuses_the_data() {
    let mut nodes = cluster_of(&released(), "");
    create_table(&nodes[0]);
    for at in 0..3 {
        if at > 0 {
            let why = nodes[0].refused("cluster upgrade");
            assert!(why.contains("n2@fleet runs version") && !why.contains("n0@fleet"), "{why}");
        }
        nodes[at].stop();
        nodes[at].has_trial_level = true;
        start_as(&mut nodes[at], &todays());
        nodes[at].operator = todays();
        await_one_cluster(&nodes);
    }
    nodes[1].await_text("cluster status", "`store-admin cluster upgrade` raises it to 200");
    nodes[1].done("cluster upgrade");
    poll("the directory has the level", || {
        let identity = std::fs::read_to_string(nodes[2].dir().join("data/identity")).unwrap();
        if identity.contains("format 200") { Ok(()) } else { Err(identity) }
    });

    let mut joiner = NodeProcess::new(3);
    joiner.program = released();
    joiner.start_with(&["--join", &nodes[0].address], "");
    let why = joiner.await_exit(1);
    assert!(why.contains("feature_level") && why.contains("upgrade the joining node"), "{why}");
    nodes[2].stop();
    nodes[2].program = released();
    nodes[2].start();
    let why = nodes[2].await_exit(1);
    assert!(why.contains("has format 200") && why.contains("start the newer release again"), "{why}");

    start_as(&mut nodes[2], &todays());
    nodes[2].done(r#"put item {"id":1}"#);
    assert_whole(&nodes, 1);
}

#[test]
#[ignore = "`cargo xtask upgrade` runs it"]
fn a_node_of_the_release_takes_no_narrow_token_for_a_wide_one() {
    let mut node = NodeProcess::new(1);
    node.program = released();
    node.restart(&[]);
    // Release 0.1.0 has no tokens.
    let version = version_of(&node);
    if version == "0.1.0" {
        return;
    }
    create_table(&node);
    node.stop();
    node.program = todays();
    node.restart(&[]);
    let kinds = [
        "wide --role write",
        "a --role metrics",
        "b --role write --table other",
        "c --role write --expires 1h",
    ];
    let tokens = kinds.map(|kind| node.done(&format!("token create {kind}")));
    node.stop();
    node.program = released();
    node.restart(&["--http", "0", "--http-require-token"]);
    let line = node.first_line();
    let scan = format!("scan item --node {}", line.rsplit_once("http=").unwrap().1);
    let opens = tokens
        .map(|token| node.command(&scan).env("STORE_TOKEN", token.trim()).output().unwrap().status.success());
    // Release 0.1.1 refuses every narrow token, also the one that has not expired.
    assert_eq!(opens, [true, false, false, version != "0.1.1"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn a_client_names_a_release_that_is_too_old_and_needs_only_one_upgraded_voter() {
    let mut nodes = cluster_of(&released(), "");
    let connected = Client::connect([&nodes[0].address], None).await;
    if ["0.1.0", "0.1.1"].contains(&version_of(&nodes[0]).as_str()) {
        assert_eq!(connected.unwrap_err(), RemoteError::OlderRelease(nodes[0].address.clone()));
    } else {
        // Only nodes of the release run so far.
        let client = connected.unwrap();
        client.create_table::<RamWord>().await.unwrap();
        let words = client.table::<RamWord>().await.unwrap();
        words.insert(&RamWord::new("k", "a")).await.unwrap();
        assert_eq!(words.get("k").await.unwrap(), Some(RamWord::new("k", "a")));
    }
    nodes[2].stop();
    start_as(&mut nodes[2], &todays());
    let client = Client::connect(nodes.iter().map(|node| &node.address), None).await.unwrap();
    client.create_table::<DiscWord>().await.unwrap();
    let words = client.table::<DiscWord>().await.unwrap();
    words.insert(&DiscWord::new("k", "a")).await.unwrap();
    assert_eq!(words.modify("k", |it| it.word.push('b')).await.unwrap(), Some(DiscWord::new("k", "ab")));
}

#[tokio::test]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn a_directory_that_was_killed_during_a_lease_opens_whole_in_the_release() {
    let mut node = NodeProcess::new(0);
    start_as(&mut node, &released());
    node.done("table create t --kind set --copy disc-only --field id:u64 --field text:string --key id");
    node.stop();
    start_as(&mut node, &todays());
    save_texts(&node, "first");

    // The scan's lease lives until its last page is read.
    let admin = AdminClient::connect(&node.address, None, Duration::from_secs(60)).await.unwrap();
    let table = admin.table(&"t".parse().unwrap()).await.unwrap();
    let scan = ScanRequest {
        table: TableRef { name: table.def.name, id: table.id },
        from: None,
        to: None,
        prefix: None,
        filters: Vec::new(),
        reverse: false,
        limit: 1,
        after: None,
        read: ReadMode::Local,
    };
    let first_page = admin.scan(&scan, None).await.unwrap();
    save_texts(&node, "second");
    assert!(admin.scan(&scan, first_page.next).await.unwrap().records[0].ends_with(b"first"));

    let records = node.done("dump t");
    node.kill();
    start_as(&mut node, &released());
    assert_eq!(node.done("dump t"), records);
    node.done("verify");
}

/// Gives all records of the table `t` this text. `copy-table` waits for a checkpoint.
fn save_texts(node: &NodeProcess, text: &str) {
    let records: Vec<_> =
        (0..1_000).map(|id| serde_json::json!({"id": id, "text": text}).to_string()).collect();
    std::fs::write(node.dir().join("records"), records.join("\n")).unwrap();
    node.done("load t records");
    node.done(&format!("copy-table t --to {} --copy disc-only", node.name));
}
