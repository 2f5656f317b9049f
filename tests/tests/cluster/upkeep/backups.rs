//! Whatever a cluster holds, its backup and its dump restore.

use crate::upkeep::support::{file, node_with_table};

#[test]
fn records_above_every_limit_are_restored_and_a_dry_run_finds_what_a_merge_refuses() {
    let (node, dir) = node_with_table(["u64", "string"], "");
    node.done(&["table", "set", "t", "--record-bytes-max", "10000000"]);
    let lines = format!("{{\"k\":1,\"v\":\"\"}}\n{{\"k\":2,\"v\":\"{}\"}}\n", "x".repeat(9_000_000));
    node.done(&["load", "t", &file(&dir, "lines", lines)]);
    node.done(&["table", "set", "t", "--record-bytes-max", "100"]);
    let (backup, dump) = (file(&dir, "backup", ""), file(&dir, "dump", ""));
    node.done(&["backup", &backup, "--overwrite"]);
    node.done(&["dump", "--all", &dump, "--overwrite"]);
    let before = node.done(&["table", "info", "t", "--definition"]);

    for restore in [&["restore", &backup, "--replace"][..], &["load", "--all", &dump, "--replace"]] {
        node.done(restore);
        assert!(node.done(&["get", "t", "2"]).len() > 9_000_000);
        assert_eq!(node.done(&["table", "info", "t", "--definition"]), before);
    }
    let why = node.refused(&["restore", &backup, "--merge", "--dry-run"]);
    assert!(why.contains("takes records of 100 bytes"), "{why}");
    assert_eq!(node.refused(&["restore", &backup, "--merge"]), why);
}
