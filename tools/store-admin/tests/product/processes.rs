//! Real processes, driven by the operator's command: join, load, dump, verify, kill, export, remove.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tabularaft_processes::network::silence::SilentConnections;
use tabularaft_processes::{NodeProcess, PATIENCE, join_cluster, wait_for_blocking};

fn name(i: usize) -> String {
    format!("n{}@127.0.0.1", i + 1)
}

/// The third node joins by a command, and not at its start.
fn three_nodes() -> Vec<NodeProcess> {
    let mut nodes = join_cluster(2);
    nodes.push(NodeProcess::launch(&name(2), &[]));
    nodes[2].done(&["cluster", "join", &nodes[1].address]);
    nodes
}

/// One record per package of the machine's package database, or as many made-up ones on another kind of machine.
fn packages() -> Vec<(String, String, String, Option<u64>)> {
    let status = fs::read_to_string("/var/lib/dpkg/status").unwrap_or_default();
    let field = |block: &str, name: &str| {
        block.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ").map(str::to_owned))
    };
    let known: Vec<_> = status
        .split("\n\n")
        .filter_map(|block| {
            let size = field(block, "Installed-Size").and_then(|size| size.parse().ok());
            Some((
                field(block, "Package")?,
                field(block, "Version")?,
                field(block, "Section").unwrap_or_default(),
                size,
            ))
        })
        .collect();
    if !known.is_empty() {
        return known;
    }
    (0..700)
        .map(|i| (format!("package-{i}"), format!("1.{i}"), format!("section-{}", i % 20), Some(i)))
        .collect()
}

#[test]
fn a_node_that_is_started_before_its_peer_says_so_and_joins_when_the_peer_is_up() {
    let mut first = NodeProcess::launch(&name(0), &[]);
    let peer = first.address.clone();
    first.kill();
    let mut second = NodeProcess::new(1);
    second.name = name(1);
    second.start_with(&["--join", &peer], "");
    second.await_line(&format!("waiting for {peer}"));
    // A command answers at once.
    let third = NodeProcess::launch(&name(2), &[]);
    assert!(third.refused(&["cluster", "join", &peer]).contains(&peer));
    first.restart(&[]);
    second.first_line();
    assert!(second.done(&["cluster", "status"]).contains(&name(0)));
    assert!(first.done(&["cluster", "status"]).contains(&name(1)));
}

fn write_ndjson(dir: &Path) -> (PathBuf, PathBuf) {
    let (mut all, mut sections) = (String::new(), String::new());
    for (package, version, section, size) in packages() {
        let size = size.map_or("null".to_owned(), |size| size.to_string());
        writeln!(all, r#"{{"name":{package:?},"version":{version:?},"size":{size}}}"#).unwrap();
        writeln!(sections, r#"{{"section":{section:?},"package":{package:?}}}"#).unwrap();
    }
    let (packages, tags) = (dir.join("packages.ndjson"), dir.join("sections.ndjson"));
    fs::write(&packages, all).unwrap();
    fs::write(&tags, sections).unwrap();
    (packages, tags)
}

fn create_tables(node: &NodeProcess) {
    let fields =
        ["--field", "name:string", "--field", "version:string", "--field", "size:u64?", "--key", "name"];
    node.done(
        &[&["table", "create", "package", "--kind", "ordered-set", "--copy", "disc"], &fields[..]].concat(),
    );
    let fields = ["--field", "section:string", "--field", "package:string", "--key", "section"];
    node.done(&[&["table", "create", "section", "--kind", "bag", "--copy", "ram"], &fields[..]].concat());
}

#[test]
fn a_package_database_loaded_on_one_node_dumps_the_same_on_all_even_after_a_kill() {
    let mut nodes = three_nodes();
    create_tables(&nodes[1]);
    for node in &nodes {
        // The command waits only briefly for a slow node.
        let listed = node.await_text("table list", "section");
        assert!(listed.contains("package") && listed.contains("section"), "{listed}");
    }
    let (packages, sections) = write_ndjson(nodes[0].dir());
    nodes[1].done(&["load", "package", packages.to_str().unwrap()]);
    nodes[2].done(&["load", "section", sections.to_str().unwrap()]);
    nodes[0].done(&["put", "package", r#"{"name":"zzz","version":"1","size":7}"#]);
    let read = nodes[2].done(&["get", "package", "zzz", "--read", "linearizable"]);
    assert_eq!(read.trim(), r#"{"name":"zzz","version":"1","size":7}"#);
    nodes[0].done(&["verify"]);
    assert_dumps_equal(&nodes);

    let leader = (0..3).find(|i| leads(&nodes[*i], *i)).unwrap();
    nodes[leader].kill();
    let survivor = (leader + 1) % 3;
    nodes[survivor].until_done(&["put", "package", r#"{"name":"zzzz","version":"2","size":null}"#]);
    nodes[leader].restart(&[]);
    nodes[leader].until_done(&["verify"]);
    assert_dumps_equal(&nodes);
}

fn leads(node: &NodeProcess, i: usize) -> bool {
    node.done(&["cluster", "status"]).contains(&format!("{} *", name(i)))
}

fn assert_dumps_equal(nodes: &[NodeProcess]) {
    for table in ["package", "section"] {
        let dumps: Vec<String> = nodes
            .iter()
            .map(|node| {
                node.done(&["get", "package", "zzz", "--read", "linearizable"]);
                node.done(&["dump", table])
            })
            .collect();
        assert!(!dumps[0].is_empty());
        assert!(dumps.iter().all(|dump| *dump == dumps[0]), "the dumps of {table} differ");
    }
}

#[test]
fn a_node_with_records_joins_only_with_a_choice_for_them() {
    let nodes = three_nodes();
    let joiner = NodeProcess::launch("n4@127.0.0.1", &[]);
    let create = [
        "table",
        "create",
        "own",
        "--kind",
        "set",
        "--copy",
        "disc",
        "--field",
        "id:u64",
        "--field",
        "text:string",
        "--key",
        "id",
    ];
    joiner.done(&create);
    joiner.done(&["put", "own", r#"{"id":1,"text":"one"}"#]);
    joiner.done(&["put", "own", r#"{"id":2,"text":"two"}"#]);
    let why = joiner.refused(&["cluster", "join", &nodes[0].address]);
    assert!(why.contains("own (2 records)"), "{why}");
    assert!(joiner.done(&["dump", "own"]).contains("one"), "a refused join touches nothing");

    joiner.done(&["cluster", "join", &nodes[0].address, "--on-local-data", "export"]);
    // Only this node had the table, so its definition comes with the records.
    let exported = |file| joiner.data_dir.join("exports").join(file);
    nodes[0].done(&["table", "create", "--from-json", exported("own.table.json").to_str().unwrap()]);
    let exported = exported("own.ndjson");
    joiner.until_done("table info own");
    joiner.done(&["load", "own", exported.to_str().unwrap()]);
    nodes[2].until_done("table info own");
    let dump = nodes[2].done(&["dump", "own", "--read", "linearizable"]);
    assert_eq!(dump, "{\"id\":1,\"text\":\"one\"}\n{\"id\":2,\"text\":\"two\"}\n");

    joiner.done(&["cluster", "leave"]);
    assert!(joiner.done(&["cluster", "status"]).contains("n4@127.0.0.1 *"), "it serves alone");
    joiner.done(&["cluster", "join", &nodes[1].address]);
    joiner.done(&["verify"]);
}

/// EK-3, EM-3, EM-8
#[test]
fn a_dead_node_can_be_removed_and_learns_it_when_it_restarts() {
    let mut nodes = three_nodes();
    create_tables(&nodes[0]);
    nodes[2].kill();
    nodes[0].until_done(&["cluster", "remove", "n3@127.0.0.1"]);
    nodes[2].restart(&[]);
    wait_for_blocking("the removed node is notified", PATIENCE, || {
        nodes[2].done(&["cluster", "status"]).contains("was removed from the cluster")
    });
    nodes[2].refused(&["--timeout", "15", "put", "package", r#"{"name":"x","version":"1","size":1}"#]);
    nodes[2].done(&["cluster", "join", &nodes[0].address]);
    nodes[2].done(&["verify"]);
}

#[test]
fn a_record_that_does_not_fit_is_refused_with_the_field_and_nothing_is_written() {
    let nodes = three_nodes();
    create_tables(&nodes[0]);
    let node = &nodes[1];
    node.until_done("table info package");
    for (record, named) in [
        (r#"{"name":"x","size":1}"#, "version"),
        (r#"{"name":"x","version":"1","size":1,"more":2}"#, "more"),
        (r#"{"name":"x","version":1,"size":1}"#, "version"),
    ] {
        let why = node.refused(&["put", "package", record]);
        assert!(why.contains(named), "{record}: {why}");
    }
    let file = nodes[0].dir().join("bad.ndjson");
    fs::write(&file, "{\"name\":\"a\",\"version\":\"1\",\"size\":1}\n{\"name\":\"b\"}\n").unwrap();
    let why = node.refused(&["load", "package", file.to_str().unwrap()]);
    assert!(why.contains("line 2"), "{why}");
    assert_eq!(node.done(&["dump", "package"]), "");
    let why = node.refused(&["put", "nowhere", "{}"]);
    assert!(why.contains("nowhere"), "{why}");
    assert!(node.admin(&["no-such-command"]).status.code() == Some(2));
}

#[test]
fn a_restarted_member_is_soon_back_while_1500_silent_connections_are_renewed_all_the_time() {
    let mut nodes = three_nodes();
    create_tables(&nodes[0]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let addresses: Vec<String> = nodes.iter().map(|node| node.address.clone()).collect();
    let silence = runtime.block_on(async { SilentConnections::open(&addresses, 1_500) });
    wait_for_blocking("all of them are open", PATIENCE, || silence.opened() >= 1_500);
    for (restarted, node) in nodes.iter_mut().enumerate() {
        node.kill();
        let began = Instant::now();
        node.restart(&[]);
        node.until_done(&["cluster", "status", "--require-ready"]);
        let record = format!(r#"{{"name":"n{restarted}","version":"1","size":1}}"#);
        node.until_done(&["put", "package", &record]);
        let away = began.elapsed();
        println!("node {restarted} is back after {} ms", away.as_millis());
        // Two seconds on a busy machine; when silent connections could hold all slots, it took 15 to 25.
        assert!(away < Duration::from_secs(10), "node {restarted} stayed out for {away:?}");
    }
    println!("{} silent connections", silence.opened());
}
