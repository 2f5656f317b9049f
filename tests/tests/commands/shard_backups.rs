//! The scheduled backups of all shards, and the backups that omit shards.

use serde_json::Value;
use tabularaft_processes::{NodeProcess, S3Server, create_table, poll};

/// Makes the node the home and only shard of the tables `left` and `right`, with one record each.
fn shard_two_tables(home: &NodeProcess) {
    create_table(home);
    home.done(&format!("shards create a={}", home.address));
    for table in ["left", "right"] {
        home.done(&format!("shards create-table {table} --like item --partition-key id"));
        home.done(&format!(r#"put {table} {{"id":7}}"#));
    }
}

fn restore_one_table(home: &NodeProcess, location: &str) {
    let name = poll("a backup of all shards has both records", || {
        let listed = home.admin(&format!("backup-list {location} --shards --json"));
        let all: Vec<Value> = serde_json::from_slice(&listed.stdout).map_err(|_| format!("{listed:?}"))?;
        let whole = all.iter().find(|it| it["records"] == 2 && it["verified"] == true);
        Ok(whole.ok_or("none has")?["name"].as_str().unwrap().to_owned())
    });
    home.done("delete left 7");
    home.done("delete right 7");

    assert!(home.refused(&format!("shards restore {location} --at 2020-01-01")).contains("--shards"));
    let named = format!("{location}/shards/{name}");
    assert!(home.refused(&format!("shards restore {named} --table up")).contains("left, right"));
    assert!(home.done(&format!("shards restore {named} --table left")).starts_with("restored 1 record"));
    assert_eq!(home.done("scan left"), "{\"id\":7}\n");
    assert_eq!(home.done("scan right"), "");

    // The schedule may have stored an empty backup before the restore, and the newest backup is refused if it is empty.
    let refilled = poll("the newest backup has the restored record", || {
        let output = home.admin(&format!("shards refill {location} --to a"));
        if output.status.success() { Ok(output.stdout) } else { Err(format!("{output:?}")) }
    });
    assert!(String::from_utf8_lossy(&refilled).contains("nothing was changed"));
}

#[test]
fn the_schedule_of_a_home_covers_the_shards_and_its_other_backups_say_that_they_do_not() {
    let home = NodeProcess::launch("n1@localhost", &["--backup-to", "b", "--backup-every", "1s"]);
    let stderr_of = |line: &str| String::from_utf8_lossy(&home.admin(line).stderr).into_owned();
    assert!(!stderr_of("backup plain").contains("other shards"));
    shard_two_tables(&home);
    for line in ["backup all", "backup -", "dump --all -"] {
        assert!(stderr_of(line).contains("lack the records of the other shards"), "{line}");
    }
    assert!(!stderr_of("backup one --table item").contains("other shards"));

    restore_one_table(&home, "b");
    assert!(home.done("backup-list b").contains("--shards"));
    assert!(home.refused("shards restore nowhere").contains("shards backup"));
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_backups_of_all_shards_go_to_s3_and_come_back() {
    let Some(server) = S3Server::start() else { return };
    let mut home = server.nodes(1).remove(0);
    home.start_with(&[], "[backup]\nto = 's3://backups/shop'\nevery = '1s'\n");
    home.await_line("ready name=");
    shard_two_tables(&home);
    restore_one_table(&home, "s3://backups/shop");
}
