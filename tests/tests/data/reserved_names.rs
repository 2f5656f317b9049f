//! No program or operator can give a table the name of one of the store's own tables, by any path.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft::schema::{Boot, SchemaError, TableName};
use tabularaft::{BackupOptions, Record, RestoreOptions};
use tabularaft_processes::NodeProcess;
use tabularaft_tests::TestCluster;
use tabularaft_tests::tables::RamWord;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "tabularaft_mine", kind = "set", copy = "ram")]
struct Mine {
    #[key]
    key: String,
}

fn assert_refused(way: &str, refused: Result<(), impl std::fmt::Display>) {
    let why = refused.expect_err(way).to_string();
    assert!(why.contains("names that begin with `tabularaft_`"), "{way}: {why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_program_gives_a_table_a_name_of_the_stores_own() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<RamWord>().await;
    let node = cluster[0].node();
    let (word, mine): (TableName, TableName) =
        (RamWord::table_def().name, "tabularaft_mine".parse().unwrap());
    assert_refused("create_table", node.create_table::<Mine>().await.map(drop));
    assert_refused("create", node.create(Mine::table_def()).await.map(drop));
    assert_refused("rename", node.rename_table(&word, &mine).await.map(drop));
    assert_refused("boot hook", Boot::default().create(Mine::table_def()));
    assert!(matches!(mine.check_not_reserved(), Err(SchemaError::ReservedName { .. })));

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("word.backup");
    node.table::<RamWord>().unwrap().insert(&RamWord::new("k", "w")).await.unwrap();
    node.backup(&file, &BackupOptions::default()).await.unwrap();
    let into = BTreeMap::from([(word, mine)]);
    let options = RestoreOptions { into, ..RestoreOptions::default() };
    assert_refused("restore", node.restore(&file, &options).await.map(drop));
    assert_eq!(node.store_view().unwrap().schema().tables().count(), 1, "nothing came in");
}

#[test]
fn no_operator_gives_a_table_a_name_of_the_stores_own_or_writes_to_one() {
    let dir = tempfile::tempdir().unwrap();
    let node = NodeProcess::launch("n1@127.0.0.1", &[]);
    let create = |name| {
        ["table", "create", name, "--kind", "set", "--copy", "ram", "--field", "id:u64", "--key", "id"]
    };
    node.done(&create("fruit"));
    node.done(&["put", "fruit", r#"{"id":1}"#]);
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let (backup, dump, json, lines) = (path("b"), path("all"), path("def"), path("lines"));
    node.done(&["backup", &backup]);
    node.done(&["dump", "--all", &dump]);
    let renamed = |text: String| text.replace("\"fruit\"", "\"tabularaft_fruit\"");
    std::fs::write(&dump, renamed(std::fs::read_to_string(&dump).unwrap())).unwrap();
    std::fs::write(&json, renamed(node.done(&["table", "info", "fruit", "--definition"]))).unwrap();
    std::fs::write(&lines, "{\"id\":1}\n").unwrap();
    let own_address = node.address.clone();
    for args in [
        &create("tabularaft_fruit")[..],
        &["table", "create", "--from-json", &json],
        &["table", "rename", "fruit", "tabularaft_fruit"],
        &["restore", &backup, "--into", "fruit=tabularaft_fruit"],
        &["import", "fruit", "--from", &own_address, "--into", "tabularaft_fruit"],
        &["load", "--all", &dump],
        &["load", "tabularaft_fruit", &lines],
        &["put", "tabularaft_fruit", "{}"],
    ] {
        assert_refused(&args.join(" "), Err(node.refused(args)));
    }
    assert_eq!(node.done(&["table", "list"]).lines().count(), 2, "the heading and one table");
}
