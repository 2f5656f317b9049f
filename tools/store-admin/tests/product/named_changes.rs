//! A command changes only what it names, and does all that it says.

use serde_json::{Value, json};
use tabularaft_processes::{NodeProcess, assert_says, join_cluster};

fn keys(node: &NodeProcess, condition: &str) -> Vec<u64> {
    let found = node.done(&["scan", "user", "--where", condition]);
    found.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["id"].as_u64().unwrap()).collect()
}

#[test]
fn blanks_and_quotes_in_a_condition_mean_what_they_look_like() {
    let node = join_cluster(1).remove(0);
    node.done("table create user --kind ordered-set --field id:u64 --field role:string --key id");
    for (id, role) in ["admin", "guest", " admin", "'admin'", ""].into_iter().enumerate() {
        node.done(&["put", "user", &json!({"id": id, "role": role}).to_string()]);
    }

    for condition in ["role!=admin", "role!= admin", "role != admin ", r#"role != "admin""#] {
        assert_eq!(keys(&node, condition), [1, 2, 3, 4], "{condition}");
    }
    assert_eq!(keys(&node, r#"role=" admin""#), [2]);
    assert_eq!(keys(&node, r#"role="'admin'""#), [3]);
    assert_eq!(keys(&node, r#"role="""#), [4]);
    assert_eq!(keys(&node, "id >= 4"), [4]);
    for condition in ["role!='admin'", "role!=“admin”", r#"role!="admin"#] {
        assert!(
            !node.admin(&["delete", "user", "--where", condition, "--yes"]).status.success(),
            "{condition}"
        );
    }
    assert_eq!(node.done("scan user --count"), "5\n");
}

#[test]
fn into_restores_only_the_named_table_and_the_copy_does_not_expire() {
    let node = join_cluster(1).remove(0);
    node.done("table create code --field id:u64 --key id --ttl 1h");
    node.done("table create other --field id:u64 --key id");
    node.done(r#"put code {"id":1}"#);
    node.done("backup all.backup");
    node.done("dump --all all.dump");
    node.done(r#"put other {"id":2}"#);

    node.done("restore all.backup --into code=restored --replace");
    node.done("load --all all.dump --into code=loaded --replace");
    node.done("get other 2");
    let ttl = |table| node.json::<Value>(&format!("table info {table}"))["def"]["options"]["ttl_ms"].take();
    assert_eq!(["code", "restored", "loaded"].map(ttl), [json!(3_600_000), Value::Null, Value::Null]);
    assert_eq!(node.admin("restore all.backup --into code=a --into code=b").status.code(), Some(2));
}

#[test]
fn a_transformation_widens_a_field_or_leaves_the_table_as_it_is() {
    let node = join_cluster(1).remove(0);
    node.done("table create page --field id:u64 --field n:u32 --key id");
    node.done(r#"put page {"id":1,"n":7}"#);

    node.done("table transform page --field id:u64 --field n:u64");
    node.done(r#"put page {"id":2,"n":5000000000}"#);
    assert_eq!(node.done("get page 1"), "{\"id\":1,\"n\":7}\n");

    let before = node.done("table info page --definition");
    assert_says(&node.refused("table transform page --field id:u64 --field n:u8 --yes"), &["n"]);
    assert_eq!(node.done("table info page --definition"), before);
}

#[test]
fn a_dump_into_a_csv_file_is_csv() {
    let node = join_cluster(1).remove(0);
    node.done("table create page --field id:u64 --field n:u32 --key id");
    node.done(r#"put page {"id":1,"n":7}"#);

    node.done("dump page page.csv");
    let text = std::fs::read_to_string(node.dir().join("page.csv")).unwrap();
    assert_eq!(Vec::from_iter(text.trim_start_matches('\u{feff}').lines()), ["id,n", "1,7"]);
}
