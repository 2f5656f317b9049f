//! `store-admin migrate`, with the program of the build before the first release.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tabularaft_processes::{NodeProcess, on_loopback};
use tabularaft_tests::releases::{archive, program};

use crate::samples::{CLUSTERS, Samples};

pub(crate) const BEFORE_THE_FIRST: &str = "bfaa1c0";

fn line(sources: &[PathBuf], into: &Path) -> String {
    let sources: Vec<_> = sources.iter().map(|source| source.display().to_string()).collect();
    let old = program("RELEASE_STORE_ADMIN");
    format!("migrate {} --old-program {} --into {}", sources.join(" "), old.display(), into.display())
}

/// A checksum of each file below the folder.
fn files(folder: &Path) -> BTreeMap<PathBuf, u32> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let of = |path: PathBuf| match path.is_dir() {
        true => files(&path),
        false => BTreeMap::from([(path.clone(), crc32c::crc32c(&fs::read(path).unwrap()))]),
    };
    paths.flat_map(of).collect()
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn directories_and_a_backup_are_migrated_whole_and_the_originals_stay_as_they_are() {
    let samples = Samples::of(&archive(BEFORE_THE_FIRST, "stored"));
    let (before, new, operator) =
        (files(&samples.path("")), tempfile::tempdir().unwrap(), NodeProcess::new(0));
    for (case, count) in CLUSTERS {
        let sources: Vec<_> = (1..=count).map(|number| samples.path(&format!("{case}/n{number}"))).collect();
        operator.done(&line(&sources, &new.path().join(case)));
    }
    operator.done(&line(&[samples.path("all.backup")], &new.path().join("all.backup")));
    assert_eq!(files(&samples.path("")), before);
    samples.check_clusters(new.path());
    samples.check_loaded("restore", &new.path().join("all.backup"));
}

#[test]
#[cfg(unix)]
#[ignore = "`cargo xtask compat` runs it"]
fn each_directory_that_root_migrates_keeps_its_owner() {
    use std::os::unix::fs::{MetadataExt as _, chown};

    let samples = Samples::of(&archive(BEFORE_THE_FIRST, "stored"));
    let users = [("n1", 61_001), ("n2", 61_002), ("n3", 61_003)];
    let sources = users.map(|(name, _)| samples.path(&format!("three/{name}")));
    for (source, (_, user)) in sources.iter().zip(users) {
        if chown(source.join("identity"), Some(user), Some(user)).is_err() {
            return tabularaft_processes::skipped_without("right to give files away (root has it)");
        }
    }

    let operator = NodeProcess::new(0);
    let into = operator.dir().join("new");
    operator.done(&line(&sources, &into));

    assert_eq!(into.metadata().unwrap().uid(), 61_001);
    for (name, user) in users {
        let dir = into.join(name);
        for path in files(&dir).into_keys().chain([dir.join("log"), dir]) {
            assert_eq!(path.metadata().unwrap().uid(), user, "{}", path.display());
        }
    }
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn what_cannot_be_migrated_whole_is_refused_and_leaves_nothing() {
    let samples = Samples::of(&archive(BEFORE_THE_FIRST, "stored"));
    let (new, operator) = (tempfile::tempdir().unwrap(), NodeProcess::new(0));
    let refused = |sources: &[&str], why: &str| {
        let sources: Vec<_> = sources.iter().map(|source| samples.path(source)).collect();
        let said = operator.refused(&line(&sources, &new.path().join("new")));
        assert!(said.contains(why), "{said}");
    };
    refused(&["three/n1"], "also give those of n2@127.0.0.1, n3@127.0.0.1");
    refused(&["three/n2", "one/n1"], "different clusters");
    refused(&["three/n2", "three/n2"], "the same node");
    refused(&["expected"], "is no data directory");
    refused(&["all.ndjson"], "is no tabularaft backup");
    let todays = format!(
        "migrate {} --old-program {} --into new",
        samples.path("one/n1").display(),
        operator.program.display()
    );
    assert!(operator.refused(&todays).contains("is not the store-admin of commit bfaa1c0"));
    assert!(operator.refused(&line(&[samples.path("one/n1")], new.path())).contains("exists already"));
    assert_eq!(fs::read_dir(new.path()).unwrap().count(), 0);
}

/// Three voters, of which the first has missed a write, and a learner without one of the tables.
fn old_cluster() -> Vec<NodeProcess> {
    let mut nodes = on_loopback(4);
    let join = ["--join", &nodes[0].address.clone()];
    for (at, node) in nodes.iter_mut().enumerate() {
        (node.program, node.operator) = (program("RELEASE_STORE_ADMIN"), program("RELEASE_STORE_ADMIN"));
        node.start_with(if at > 0 { &join } else { &[] }, if at == 3 { "voter = false" } else { "" });
        node.await_line("ready name=");
    }
    for (table, flag) in [("item", ""), ("other", ""), ("own", " --local-content")] {
        nodes[1].done(&format!("table create {table} --kind set --copy disc --field id:u64 --key id{flag}"));
    }
    nodes[1].done("del-copy other --on n3@fleet");
    for (at, node) in nodes.iter().enumerate() {
        node.await_text("table list", "own");
        node.done(&format!(r#"put own {{"id":{at}}}"#));
    }
    nodes[0].stop();
    nodes[1].await_text(r#"put item {"id":7}"#, "");
    nodes
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn migrated_members_have_the_newest_writes_keep_their_roles_and_find_each_other_at_their_addresses() {
    let (mut nodes, operator) = (old_cluster(), NodeProcess::new(9));
    let sources: Vec<_> = nodes.iter().map(|node| node.dir().join("data")).collect();
    let new = operator.dir().join("new");
    assert!(operator.refused(&line(&sources, &new)).contains("is in use"));
    nodes[1..].iter_mut().for_each(NodeProcess::kill);
    operator.done(&line(&sources, &new));

    for (node, source) in nodes.iter_mut().zip(&sources) {
        fs::remove_dir_all(source).unwrap();
        fs::rename(new.join(&node.name), source).unwrap();
        (node.program, node.operator, node.flags) =
            (operator.program.clone(), operator.program.clone(), Vec::new());
        node.start();
    }
    for (at, node) in nodes.iter().enumerate() {
        node.await_line("ready name=");
        assert_eq!(node.done("dump item --read linearizable"), "{\"id\":7}\n");
        assert_eq!(node.done("dump own"), format!("{{\"id\":{at}}}\n"));
    }
    let column = |rows: &Value, name: &str| -> Value {
        rows.as_array().unwrap().iter().map(|row| row[name].clone()).collect()
    };
    let status: Value = nodes[0].json("cluster status");
    assert_eq!(column(&status["nodes"], "role"), Value::from(["voter", "voter", "voter", "learner"]));
    let info: Value = nodes[0].json("table info other");
    assert_eq!(column(&info["copies"], "node").as_array().unwrap().len(), 3, "{info}");
}

#[test]
#[ignore = "`cargo xtask compat` runs it"]
fn a_peer_of_that_build_is_refused_for_its_protocol_version() {
    let (mut old, mut new) = (NodeProcess::new(0), NodeProcess::new(1));
    old.done("secret new secret");
    (old.secret_file, new.secret_file) = (Some(old.dir().join("secret")), Some(old.dir().join("secret")));
    old.program = program("RELEASE_STORE_ADMIN");
    old.start();
    old.await_line("ready name=");
    new.start_with(&["--join", &old.address], "");
    for why in [old.refused("cluster status"), new.await_exit(1)] {
        assert!(why.contains("protocol version"), "{why}");
    }
}
