//! Backups that a cluster takes by itself.

use serde_json::Value;
use tabularaft_processes::{NodeProcess, PATIENCE, create_table, poll, wait_for_blocking};

#[test]
fn a_new_cluster_leaves_the_backups_that_restore_it_and_a_failure_is_in_the_status() {
    let dir = tempfile::tempdir().unwrap();
    let folder = format!("{}/backups", dir.path().display());
    let list = format!("backup-list {folder}");
    let start = || {
        let mut node = NodeProcess::new(1);
        node.start_with(&[], &format!("[backup]\nto = '{folder}'\nevery = '1s'\nkeep = 2\n"));
        node.await_line("waiting for a cluster");
        node.done("cluster form");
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

#[test]
fn the_backup_of_a_ram_table_outlasts_a_restart_and_the_status_names_it() {
    let flags = ["--backup-to", "b", "--backup-every", "1s", "--backup-keep", "1"];
    let mut node = NodeProcess::launch("n1@localhost", &flags);
    create_table(&node);
    node.done("table create cart --kind set --copy ram --field id:u64 --key id");
    for line in [r#"put cart {"id":1}"#, r#"put cart {"id":2}"#, r#"put item {"id":7}"#] {
        node.done(line);
    }
    node.await_json("backup-list b", |all: &Vec<Value>| all.iter().any(|it| it["records"] == 3));
    node.stop();
    node.restart(&flags);

    let status = node.await_text("cluster status", "table cart has become empty");
    let advice = status.split('`').find_map(|text| text.strip_prefix("store-admin ")).unwrap();
    let choice = advice.split_once("--cluster").unwrap().1;
    // The schedule may delete a marker between the command's listing and its reading of that marker.
    poll("a restore names the same backup", || {
        let dry_run = node.admin("restore b --replace --dry-run");
        let names_it =
            String::from_utf8_lossy(&dry_run.stderr).contains(&format!("restore b --cluster{choice}"));
        if names_it { Ok(()) } else { Err(format!("{dry_run:?}")) }
    });
    node.done(advice);
    assert_eq!(node.done("scan cart").lines().count(), 2);
    node.await_json("cluster status", |status: &Value| {
        !status["warnings"].to_string().contains("become empty")
    });
}

#[test]
fn a_drained_table_keeps_a_backup_and_is_no_alarm() {
    let node = NodeProcess::launch(
        "n1@localhost",
        &["--backup-to", "b", "--backup-every", "1s", "--backup-keep", "1"],
    );
    node.done("table create job --kind set --copy ram --field id:u64 --key id");
    node.done(r#"put job {"id":1}"#);
    node.await_json("backup-list b", |all: &Vec<Value>| all.iter().any(|it| it["records"] == 1));
    node.done("delete job 1");

    node.await_text("backup-list b", "keep_emptied: table job has become empty");
    // The status has the outcome of a backup once the next backup exists.
    let known: Vec<Value> = node.json("backup-list b");
    node.await_json("backup-list b", |all: &Vec<Value>| {
        all.iter().any(|it| known.iter().all(|old| old["name"] != it["name"]))
    });
    assert!(!node.done("cluster status").contains("restore"));
}

#[test]
fn a_restore_warns_if_the_last_good_backup_is_in_another_folder() {
    let mut node = NodeProcess::launch("n1@localhost", &["--backup-to", "here", "--backup-every", "1s"]);
    create_table(&node);
    node.done(r#"put item {"id":7}"#);
    node.await_json("backup-list here", |all: &Vec<Value>| all.iter().any(|it| it["records"] == 1));
    node.stop();
    node.restart(&["--backup-to", "there", "--backup-every", "1s"]);

    let is_stale = |folder: &str| {
        let output = node.admin(&format!("restore {folder} --replace --dry-run"));
        String::from_utf8_lossy(&output.stderr).contains("not in this folder")
    };
    wait_for_blocking("the former folder is stale", PATIENCE, || is_stale("here"));
    assert!(!is_stale("there"));
}
