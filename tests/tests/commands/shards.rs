//! `store-admin shards`, and the commands for records on a sharded table.

use tabularaft_processes::{NodeProcess, create_table};

#[test]
fn a_table_is_loaded_into_shards_moved_backed_up_and_restored_into_other_shards() {
    let [home, second, other] = [(); 3].map(|()| NodeProcess::launch("n@localhost", &[]));
    create_table(&home);
    let lines: String = (0..100).map(|id| format!("{{\"id\":{id}}}\n")).collect();
    std::fs::write(home.dir().join("items"), &lines).unwrap();
    home.done(&format!("shards create a={}", home.address));
    home.done("shards create-table item --partition-key id");
    home.done("load item.sharded items");
    home.done(&format!("shards add b={}", second.address));
    assert_eq!(home.done("shards rebalance --dry-run"), "move 512 slots from a to b\n");
    home.done("shards rebalance");
    assert_eq!(home.done("dump item.sharded"), lines);
    assert_eq!(home.done("dump item"), "");
    assert_eq!(
        home.done("scan item.sharded --where id<50 --reverse --limit 2"),
        "{\"id\":49}\n{\"id\":48}\n"
    );
    let folder = home.dir().join("monday").display().to_string();
    home.done(&format!("shards backup {folder}"));
    assert_eq!(home.done("delete item.sharded --from 10 --yes"), "deleted 90 records\n");
    assert!(home.refused("get item.sharded 10").contains("no record"));
    assert!(home.refused("shards restore monday").contains("--merge"));
    home.done("shards verify");
    home.done("shards status --require-ready");
    home.done("table transform item.part --add note:string?");
    assert!(home.refused("shards backup tuesday").contains("different fields"));
    let written = (0..10)
        .filter(|id| home.admin(&format!(r#"put item.sharded {{"id":{id},"note":"n"}}"#)).status.success())
        .count();
    second.done("table transform item.part --add note:string?");
    assert_eq!(home.done("scan item.sharded --where note=n").lines().count(), written);
    // Only a replacement can bring the records of another shard's slots, and warns of those.
    second.done("table clear item.part --yes");
    home.done("backup home.backup --this-cluster-only");
    second.done(&format!("restore {}/home.backup --table item.part --replace", home.dir().display()));
    assert!(home.refused("shards verify").contains("in slots that it does not hold"));
    drop(second);
    assert!(home.refused("shards status --require-ready").contains("shards remove b --force"));

    other.done("table create taken.part --kind ordered-set --copy ram --field id:u64 --key id");
    other.done(r#"put taken.part {"id":1}"#);
    other.done(&format!("shards create only={}", other.address));
    other.done(&format!("shards restore {folder}"));
    assert_eq!(other.done("dump item"), lines);
    assert!(
        other
            .refused("shards create-table taken --like taken.part --partition-key id")
            .contains("has records")
    );
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_demo_grows_from_two_shards_to_three() {
    assert!(NodeProcess::new(0).done("demo --shards").contains("10000 players have all"));
}
