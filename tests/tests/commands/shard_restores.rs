//! `shards restore` and a reconciliation follow the rules of an ordinary restore.

use serde_json::Value;
use tabularaft_processes::NodeProcess;

/// The shards a, which is also the home, and b, with the table `t` and its keys 0 to 99.
fn two_shards(copy: &str, text: &str, home_flags: &[&str]) -> [NodeProcess; 2] {
    let a = NodeProcess::launch("a@localhost", home_flags);
    let b = NodeProcess::launch("b@localhost", &[]);
    a.done(&format!("shards create a={} b={}", a.address, b.address));
    a.done(&format!("table create model --kind set --copy {copy} --field k:u64 --field n:u64 --field v:string --key k --key n"));
    a.done("shards create-table t --like model --partition-key k");

    let lines: Vec<_> = (0..100).map(|k| format!(r#"{{"k":{k},"n":1,"v":"{text}"}}"#)).collect();
    std::fs::write(a.dir().join("t.ndjson"), lines.join("\n")).unwrap();
    a.done("load t t.ndjson");
    [a, b]
}

#[track_caller]
fn warnings_of(node: &NodeProcess, line: &str) -> String {
    let output = node.admin(line);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn a_restore_converts_the_records_and_leaves_the_definition() {
    let [a, _b] = two_shards("disc", "x", &[]);
    a.done("index add t once --on k --on v --unique");
    a.done("shards backup all");
    for line in ["index drop t once", "table transform t --add note:string?", "table clear t.sharded --yes"] {
        a.done(line);
    }
    a.done(r#"put t {"k":1,"n":1,"v":"new"}"#);

    assert!(warnings_of(&a, "shards restore all --merge --dry-run").contains("once"));
    assert_eq!(a.done("scan t --count"), "1\n");
    assert!(a.done("shards restore all --only-absent").starts_with("restored 99 records"));
    assert!(a.done("scan t").contains("new"));

    a.done("shards restore all --merge");
    assert!(!a.done("scan t").contains("new"));
    a.done(r#"put t {"k":1,"n":2,"v":"x"}"#);
}

#[test]
fn a_backup_of_differing_shards_fits_one_shard_and_a_ttl_returns_only_unchanged() {
    let [a, b] = two_shards("disc", "x", &[]);
    a.done("table set t --ttl 1h --records-max 80 --yes");
    a.done("index add t.part once --on k --on v --unique");
    a.done(&["put", "t", b.done("scan t.part --limit 1").trim().replace(r#""n":1"#, r#""n":2"#).as_str()]);
    a.done("shards backup all");

    let drill = NodeProcess::launch("drill@localhost", &[]);
    drill.done(&format!("shards create drill={}", drill.address));
    let warnings = warnings_of(&drill, &format!("shards restore {}/all", a.dir().display()));
    assert!(
        ["index once", "80 records", "ttl deletes"].iter().all(|part| warnings.contains(part)),
        "{warnings}"
    );
    assert_eq!(drill.done("scan t --count"), "101\n");

    for (ttl, expected) in [("1h", Value::from(3_600_000)), ("none", Value::Null)] {
        a.done(&format!("table set t --ttl {ttl} --yes"));
        a.done("table drop t.sharded --yes");
        assert!(warnings_of(&a, "shards restore all").contains("ttl"));
        assert_eq!(b.json::<Value>("table info t.part")["def"]["options"]["ttl_ms"], expected);
    }
}

#[test]
fn a_reconciled_shard_keeps_its_fields_until_the_operator_repeats_the_change() {
    let [a, mut b] = two_shards("disc", "x", &[]);
    b.done("backup b.backup --this-cluster-only");
    a.done("table transform t --drop v --yes");
    b.stop();
    let again = NodeProcess::launch("again@localhost", &[]);
    again.done(&format!("restore {}/b.backup", b.dir().display()));

    assert!(warnings_of(&a, &format!("shards reconcile b={}", again.address)).contains("different fields"));
    a.refused("shards status --require-ready");
    a.done("table transform t --drop v --yes");
    a.until_done("shards status --require-ready");
    assert_eq!(a.done("dump t").lines().count(), 100);
}

#[test]
fn the_home_names_the_backup_from_before_a_part_restarted_empty() {
    let [a, mut b] =
        two_shards("ram", "x", &["--backup-to", "b", "--backup-every", "1s", "--backup-keep", "1"]);
    a.await_json("backup-list b --shards", |all: &Vec<Value>| {
        all.iter().any(|it| it["records"] == 100 && it["verified"] == true)
    });
    b.stop();
    b.restart(&[]);

    let status = a.await_text("cluster status", "--only-absent");
    a.await_text("backup-list b --shards", "in shard b");
    a.done(
        status
            .split('`')
            .find_map(|text| text.strip_prefix("store-admin ").filter(|it| it.contains("restore")))
            .unwrap(),
    );
    assert_eq!(a.done("scan t --count"), "100\n");
}

#[test]
fn a_count_continues_over_pages_that_end_by_their_bytes() {
    let [a, _b] = two_shards("disc-only", &"x".repeat(200_000), &[]);
    assert_eq!(a.done("scan t --count"), "100\n");
    assert_eq!(a.done("scan t --count --where k>=90"), "10\n");
    a.done("shards verify");
}
