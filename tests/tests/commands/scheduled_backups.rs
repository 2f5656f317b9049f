//! Backups that a cluster takes by itself.

use serde_json::Value;
use tabularaft_processes::{NodeProcess, create_table};

#[test]
fn a_new_cluster_leaves_the_backups_that_restore_it_and_a_failure_is_in_the_status() {
    let dir = tempfile::tempdir().unwrap();
    let folder = format!("{}/backups", dir.path().display());
    let list = format!("backup-list {folder}");
    let start = || {
        let mut node = NodeProcess::new(1);
        node.start_with(&[], &format!("[backup]\nto = '{folder}'\nevery = '1s'\nkeep = 2\n"));
        node.await_line("ready name=");
        node
    };
    std::fs::write(&folder, "a file in its place").unwrap();
    let mut lost = start();
    lost.await_text("cluster status", "the last scheduled backup has failed");
    create_table(&lost);
    lost.done(r#"put item {"id":7}"#);
    std::fs::remove_file(&folder).unwrap();
    let first: Vec<Value> = lost.await_json(&list, |all: &Vec<Value>| all.len() == 2);
    lost.await_json(&list, |all: &Vec<Value>| all.len() == 2 && !all.contains(&first[0]));
    assert!(lost.json::<Value>("cluster status")["last_backup_age_ms"].is_u64());
    lost.lose_disk();

    let kept: Vec<Value> = lost.json(&list);
    let new = start();
    new.await_json(&list, |all: &Vec<Value>| all.starts_with(&kept) && all.len() == kept.len() + 2);
    assert!(new.refused(&format!("restore {folder}")).contains("--cluster"));
    let restore = format!("restore {folder} --cluster {}", kept[0]["cluster_id"].as_str().unwrap());
    assert!(new.refused(&format!("{restore} --at 2020-01-01")).contains("no scheduled backup"));
    new.done(&restore);
    assert_eq!(new.done("scan item"), "{\"id\":7}\n");
}

#[test]
fn a_setting_or_a_backup_that_is_probably_not_meant_is_refused() {
    let mut node = NodeProcess::launch("n1@localhost", &[]);
    for (setting, way_out) in [("to = '~/b'", "whole path"), ("to = 'b'\nevery = '5M'", "30min")] {
        std::fs::write(node.dir().join("wrong.toml"), format!("[backup]\n{setting}")).unwrap();
        let output = node.admin("config check wrong.toml");
        assert!(String::from_utf8_lossy(&output.stderr).contains(way_out), "{output:?}");
    }
    assert_eq!(node.admin("token create t --role read --expires 15M").status.code(), Some(2));
    node.restart(&["--backup-to", "b", "--backup-every", "1s"]);
    create_table(&node);
    for (change, records) in [(r#"put item {"id":7}"#, 1), ("delete item 7", 0)] {
        node.done(change);
        node.await_json("backup-list b", |all: &Vec<Value>| {
            all.last().is_some_and(|it| it["records"] == records)
        });
    }
    assert!(node.refused("restore b").contains("--at"));
}
