//! The commands `table` and `index` on a sharded table.

use serde_json::Value;
use tabularaft_processes::{NodeProcess, assert_says};

const USERS: usize = 40;

/// The home, which is the shard `a` too, and the shard `b`. Each holds half of the table `user`, whose records have one city.
fn start() -> [NodeProcess; 2] {
    let [home, second] = [(); 2].map(|()| NodeProcess::launch("n@localhost", &[]));
    home.done("table create user --kind set --copy disc --field id:u64 --field city:string --key id");
    home.done(&format!("shards create a={} b={}", home.address, second.address));
    home.done("shards create-table user --partition-key id");
    let lines: String = (0..USERS).map(|id| format!("{{\"id\":{id},\"city\":\"Ulm\"}}\n")).collect();
    std::fs::write(home.dir().join("users"), lines).unwrap();
    home.done("load user.sharded users");

    assert_says(&home.done("table list"), &["user.sharded", "sharded: a, b"]);
    home.done("table drop user --yes");
    [home, second]
}

fn part_at(shard: &NodeProcess) -> Value {
    serde_json::from_str(&shard.done("table info user.part --definition")).unwrap()
}

#[test]
fn each_change_reaches_every_shard_and_completes_a_change_that_only_one_shard_has() {
    let [home, second] = start();
    let tables: Vec<Value> = home.json("table list");
    assert_eq!(tables.iter().find(|table| table["name"] == "user").unwrap()["records"], USERS);
    assert_says(&home.done("table info user"), &["partition key id", "in a, b:"]);
    assert_says(&home.done("table info user --definition"), &[r#""name": "user","#]);

    assert_says(&home.refused("table set user --ttl 1h"), &["--yes"]);
    home.done("table set user.part --copy ram --yes");
    let plan = home.done("table set user --copy ram --dry-run");
    assert_says(&plan, &["in shard a drops nothing", "in shard b sets copy to ram"]);
    assert_says(&home.done("table info user"), &["in a:", "in b:"]);
    home.done("table set user --copy disc --records-max 1000");

    assert_says(&home.refused("index add user city --unique"), &["lacks the partition key", "no shard"]);
    home.done("index add user.part city");
    home.done("index add user city");
    home.done("index add user both --on id,city --unique");
    assert_eq!(home.json::<Vec<Value>>("index list user").len(), 4);
    second.done("index drop user.part both");
    home.done("index drop user both");
    assert_says(&home.refused("index drop user both"), &["has no index both"]);

    home.done("table transform user.part --add note:string?");
    assert_says(&home.refused("table transform user --add age:u64?"), &["shard a", "no shard was changed"]);
    for flags in [" --now", "", " --record-version 2"] {
        assert_says(&home.done(&format!("table transform user --add note:string?{flags}")), &["version 2"]);
    }
    assert_eq!(part_at(&home), part_at(&second));
    assert_says(&part_at(&second).to_string(), &["note", "city", "1000"]);
    assert_says(&home.refused("table contract user"), &["`Shards::contract`"]);

    second.done("table set user.part --read-only on");
    assert_says(&home.refused("table clear user.sharded --yes"), &["shard b", "read-only"]);
    home.done("table set user --read-only off");
    assert_eq!(home.done("table clear user.sharded --yes"), "deleted 40 records of user.sharded\n");

    assert_says(&home.refused("table rename user person"), &["shards create-table person --like user"]);
    home.done("shards create-table person --like user --partition-key id");
    second.done("table drop user.part --yes");
    assert_says(&home.refused("table clear user.sharded --yes"), &["lacks table user"]);
    home.done("table drop user.sharded --yes");
    assert_says(&home.refused("table info user"), &["there is no table user"]);
    assert_says(&home.refused("table info user.part"), &["there is no table user.part"]);
}

#[test]
fn a_refusal_of_one_shard_changes_no_other_and_other_commands_say_that_the_table_is_sharded() {
    let [home, mut second] = start();
    for command in ["watch user", "copy-table user --to n@localhost", "backup users.backup --table user"] {
        assert_says(&home.refused(command), &["table user is sharded", "user.part"]);
    }

    // The duplicates are in the last shard, so the first shard has built the index before they are found.
    home.done("table create visit --kind bag --copy ram --field id:u64 --field day:u64 --key id");
    home.done("shards create-table visit --partition-key id");
    let in_second: Value = serde_json::from_str(&second.done("scan user.part --limit 1")).unwrap();
    for day in [1, 2] {
        home.done(&format!(r#"put visit.sharded {{"id":{},"day":{day}}}"#, in_second["id"]));
    }
    assert_says(&home.refused("index add visit.sharded id --unique"), &["shard b", "added to no shard"]);
    assert_eq!(home.json::<Vec<Value>>("index list visit.sharded").len(), 0);

    // Another cluster answers at the address of the shard, and has a table of the same name.
    let before = part_at(&home);
    second.stop();
    second.lose_disk();
    second.restart(&[]);
    second.until_done("table create user.part --kind set --copy ram --field id:u64 --key id");
    for command in ["table set user --read-only on", "table drop user.sharded --yes"] {
        assert_says(&home.refused(&format!("--timeout 4 {command}")), &["shard b", "no shard was changed"]);
    }
    assert_eq!(part_at(&home), before);
    assert!(!second.done("table info user.part").contains("read-only"));
    assert_says(&home.done("--timeout 4 table list"), &["user ordered-set disc - - sharded: a"]);
}

#[test]
fn a_command_reaches_a_sharded_table_or_a_part_only_if_it_says_so() {
    let [home, second] = start();
    for line in ["table drop user --yes", "table clear user --yes"] {
        assert_says(&home.refused(line), &["nothing was changed", "user.sharded"]);
    }
    assert_says(&home.refused("table create user --field id:u64 --key id"), &["belongs to a sharded table"]);
    for line in [r#"put user.part {"id":99,"city":"Ulm"}"#, "delete user.part --where city=Ulm --yes"] {
        assert_says(&second.refused(line), &["part of a sharded table"]);
    }
    assert_says(&second.refused("table rename user.part other"), &["by its name"]);
    home.done("backup home.backup --this-cluster-only");
    let saved = home.dir().join("home.backup").display().to_string();
    for (node, flags, why) in [
        (&home, "--into user.part=user", "belongs to a sharded table"),
        (&second, "--into user.part=other.part", "part of a sharded table"),
        (&second, "--table user.part --merge", "does not hold"),
    ] {
        assert_says(&node.refused(&format!("restore {saved} {flags}")), &[why]);
    }
    home.done("restore home.backup --table user.part --only-absent");
    home.done("table set user --read-only on");
    assert_says(&home.refused("shards drop-table user --yes"), &["read-only"]);
    assert_eq!(home.done("scan user --count"), format!("{USERS}\n"));
}

#[test]
fn a_backup_of_everything_at_a_home_or_a_shard_says_that_it_means_this_cluster_alone() {
    for mut node in start() {
        for line in ["backup all.backup", "backup -", "dump --all"] {
            assert_says(&node.refused(line), &["--this-cluster-only", "shards backup"]);
            assert!(node.admin(&format!("{line} --this-cluster-only")).status.success(), "{line}");
        }
        node.done("backup part.backup --table user.part");
        node.done("backup local.backup --read local");
        node.stop();
        node.done("backup stopped.backup --data-dir data");
    }
}
