//! A sequence repeats no id after a restore or a recovery.

use tabularaft::Node;
use tabularaft_processes::{NodeProcess, assert_says, create_table};

/// Stops the process, and takes `count` ids in a program on its data directory. Returns the last id.
fn take_ids(process: &mut NodeProcess, count: u32) -> u64 {
    process.stop();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let builder = Node::builder(&process.name).data_dir(&process.data_dir).listen(&process.address);
        let node = builder.start().await.unwrap();
        let ids = node.sequence("item").await.unwrap().reserve(count).await.unwrap();
        node.shutdown().await;
        ids.end - 1
    })
}

/// Its backup of the table `item` knows the ids up to 1,000, and the node has handed out further ids.
fn origin() -> (NodeProcess, u64) {
    let mut node = NodeProcess::launch("n1@127.0.0.1", &[]);
    create_table(&node);
    assert_eq!(take_ids(&mut node, 1_000), 1_000);
    node.restart(&[]);
    node.done("backup item.backup --table item");
    node.done("dump --all all.dump");
    let last = take_ids(&mut node, 1_000);
    (node, last)
}

#[test]
fn another_cluster_takes_a_backup_with_a_sequence_only_with_a_gap() {
    let (origin, last) = origin();
    let file = |name: &str| origin.dir().join(name).display().to_string();
    for (flags, line) in [
        (&["--form=never"][..], format!("cluster form --from {}", file("item.backup"))),
        (&[], format!("restore {}", file("item.backup"))),
        (&[], format!("restore {} --table item", file("item.backup"))),
        (&[], format!("load --all {}", file("all.dump"))),
    ] {
        let mut node = NodeProcess::launch("n1@127.0.0.1", flags);
        let refusal = node.admin(&line);
        assert_eq!(refusal.status.code(), Some(1), "{line}");
        assert_says(&String::from_utf8_lossy(&refusal.stderr), &["--skip-ids"]);
        assert!(!node.admin("table info item").status.success(), "{line}");

        node.done(&format!("{line} --skip-ids 5000"));
        assert!(take_ids(&mut node, 1) > last, "{line}");
    }
}

#[test]
fn zero_is_a_gap_and_the_own_cluster_needs_none() {
    let (mut origin, last) = origin();
    let mut other = NodeProcess::launch("n1@127.0.0.1", &[]);
    other.done(&format!("restore {} --skip-ids 0", origin.dir().join("item.backup").display()));
    assert_eq!(take_ids(&mut other, 1), 1_001);

    origin.restart(&[]);
    origin.done("restore item.backup --replace");
    assert_eq!(take_ids(&mut origin, 1), last + 1);
}

#[test]
fn a_recovery_needs_a_gap_if_there_is_a_sequence() {
    let (mut node, last) = origin();
    let line = "recover --data-dir data --keep n1@127.0.0.1 --yes";
    assert_says(&node.refused(line), &["--skip-ids"]);

    node.done(&format!("{line} --skip-ids 5000"));
    node.restart(&[]);
    assert_eq!(take_ids(&mut node, 1), last + 5_001);
}

#[test]
fn neither_an_old_dump_nor_a_renaming_rewinds_a_sequence() {
    let (mut node, _) = origin();
    node.restart(&[]);
    node.done("dump tabularaft.sequence counters.ndjson");
    let last = take_ids(&mut node, 1_000);

    node.restart(&[]);
    node.done("load tabularaft.sequence counters.ndjson");
    assert_says(&node.refused("table rename tabularaft.sequence other"), &["by its name"]);
    assert_eq!(take_ids(&mut node, 1), last + 1);
}

#[test]
fn a_backup_of_shards_is_restored_at_a_home_that_is_a_shard_and_has_a_sequence() {
    let (mut home, last) = origin();
    home.restart(&[]);
    home.done(&format!("shards create a={}", home.address));
    home.done("shards create-table item --partition-key id");
    home.done(r#"put item.sharded {"id":1}"#);
    home.done("shards backup saved");

    home.done("delete item.sharded 1");
    home.done("shards restore saved --only-absent");
    home.done("get item.sharded 1");
    assert_eq!(take_ids(&mut home, 1), last + 1);
}
