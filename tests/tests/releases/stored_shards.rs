//! The shards of a release open whole: the catalog, the slots of each shard, the slot of each key, and their backup.

use std::fs;

use tabularaft_processes::NodeProcess;
use tabularaft_tests::releases::archives;

use crate::samples::{Samples, await_served_level};

fn samples() -> Vec<Samples> {
    let all = archives("stored").into_iter().map(|(_, archive)| Samples::of(&archive));
    let with_shards: Vec<_> = all.filter(|samples| samples.path("shards").is_dir()).collect();
    assert!(!with_shards.is_empty(), "no release has stored shards");
    with_shards
}

/// Starts the cluster of one node whose data directory is `shards/nNUMBER`.
fn start_shard(samples: &Samples, number: usize) -> NodeProcess {
    let mut node = NodeProcess::new(number);
    node.name = format!("n{number}@127.0.0.1");
    node.data_dir = samples.path(&format!("shards/n{number}"));
    node.start_with(&[], &fs::read_to_string(samples.path("node.toml")).unwrap());
    await_served_level(&node);
    node
}

fn check_records(samples: &Samples, home: &NodeProcess) {
    let expected = fs::read_to_string(samples.path("expected/wide.ndjson")).unwrap();
    assert!(home.done("dump wide.sharded") == expected, "the records differ");
    // This also finds a record that today's hash would look for on another shard.
    home.done("shards verify");
    assert!(home.done("get wide.sharded key0010").contains("key0010"));
    home.done(r#"put wide.sharded {"k":"new","g":0,"u":"new","tags":[]}"#);
}

#[test]
fn the_data_directories_of_shards_open_whole_and_their_slots_move() {
    for samples in samples() {
        let home = start_shard(&samples, 1);
        let other = start_shard(&samples, 2);
        // The nodes have other ports than those in the catalog.
        home.done(&format!("shards set-seeds a={}", home.address));
        home.done(&format!("shards set-seeds b={}", other.address));
        check_records(&samples, &home);

        let before = home.done("dump wide.sharded");
        home.done("shards drain b --timeout 60");
        assert!(home.done("dump wide.sharded") == before, "the move has changed records");
    }
}

#[test]
fn a_backup_of_shards_is_restored_whole() {
    for samples in samples() {
        let home = NodeProcess::launch("n1@fleet", &[]);
        home.done(&format!("shards create c={}", home.address));
        home.done(&format!("shards restore {}", samples.path("shards.backup").display()));
        check_records(&samples, &home);
    }
}
