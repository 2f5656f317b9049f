//! What a command reads is current, or the command fails.

use tabularaft_processes::{assert_says, create_table, join_cluster};

#[test]
fn without_a_quorum_only_a_local_read_and_local_content_are_served() {
    let mut nodes = join_cluster(2);
    create_table(&nodes[0]);
    nodes[0].done("table create own --local-content --field id:u64 --key id");
    nodes[0].done(r#"put item {"id":1}"#);
    nodes[0].done(r#"put own {"id":1}"#);
    nodes[1].kill();
    nodes[0].await_text("cluster status", "next step");

    for line in
        ["get item 1", "scan item", "scan item --count", "dump item", "dump --all", "backup all.backup"]
    {
        let output = nodes[0].admin(&format!("--timeout 1 {line}"));
        assert_eq!((output.status.code(), &output.stdout[..]), (Some(1), &b""[..]), "{line}");
        assert_says(&String::from_utf8_lossy(&output.stderr), &["--read local"]);
        nodes[0].done(&format!("{line} --read local"));
    }
    for line in ["get own 1", "scan own", "dump own"] {
        assert_eq!(nodes[0].done(line), "{\"id\":1}\n");
    }
}
