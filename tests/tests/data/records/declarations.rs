//! What a program declares beside its fields takes effect, or the status says why not.

use std::time::{Duration, SystemTime};

use tabularaft::{CopyMode, Node, Record};
use tabularaft_tests::{PATIENCE, eventually};

use crate::records::support::{Admin, def_of, node, record, says, warnings};

record!(First(table = "cart", copy = "ram", ttl = "1h", records_max = 10) { #[key] id: u64, fax: Option<u64> });
record!(Unraised(table = "cart", copy = "disc", ttl = "1h", records_max = 10) { #[key] id: u64, fax: Option<u64> });
record!(Second(table = "cart", version = 2, drops = "fax", copy = "disc", ttl = "30m", records_max = 10) { #[key] id: u64, #[index] note: Option<u64> });

fn settings(node: &Node) -> (CopyMode, Option<u64>, Option<u64>) {
    let def = def_of(node, "cart");
    (def.copy, def.options.ttl_ms.map(|ms| ms / 60_000), def.options.records_max)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_safe_change_comes_with_the_expansion_and_another_with_the_contraction() {
    let dir = tempfile::tempdir().unwrap();
    let start = async || {
        Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0").start().await.unwrap()
    };
    let node = start().await;
    node.create_table::<First>().await.unwrap();
    node.table().unwrap().insert(&First { id: 1, fax: None }).await.unwrap();
    Admin::of(&node).line("table set cart --records-max 5");
    assert_eq!(warnings(&node, "cart").await, "");

    says(node.create_table::<Unraised>().await.unwrap_err(), &["version = 2"]);
    node.create_table::<Second>().await.unwrap();
    node.create_table::<First>().await.unwrap();
    assert_eq!(settings(&node), (CopyMode::Disc, Some(60), Some(5)));
    node.shutdown().await;

    let node = start().await;
    let admin = Admin::of(&node);
    node.create_table::<Second>().await.unwrap();
    assert!(node.table::<Second>().unwrap().contains(1).unwrap());
    says(warnings(&node, "cart").await, &["ttl 30m", "table contract cart"]);
    admin.line("table set cart --copy disc-only");
    says(admin.line("table contract cart --dry-run"), &["drops the field fax, sets ttl to 30m."]);
    admin.line("table contract cart --yes");
    assert_eq!(settings(&node), (CopyMode::DiscOnly, Some(30), Some(5)));
    assert_eq!(warnings(&node, "cart").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn where_no_declaration_is_remembered_a_difference_warns_until_it_is_mended() {
    let node = node().await;
    node.create(First::table_def()).await.unwrap();
    node.create_table::<Second>().await.unwrap();
    node.contract::<Second>().await.unwrap();
    assert_eq!(settings(&node), (CopyMode::Ram, Some(60), Some(10)));
    for warning in warnings(&node, "cart").await.lines() {
        Admin::of(&node).line(warning.split('`').nth(1).unwrap().strip_prefix("store-admin ").unwrap());
    }
    assert_eq!(settings(&node), (CopyMode::Disc, Some(30), Some(10)));
    assert_eq!(warnings(&node, "cart").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_version_is_contracted_away_only_by_name() {
    let node = node().await;
    let admin = Admin::of(&node);
    node.create_table::<First>().await.unwrap();
    node.table().unwrap().insert(&First { id: 1, fax: Some(2) }).await.unwrap();
    node.create_table::<Second>().await.unwrap();
    says(admin.refused(&["table", "contract", "cart", "--to-version", "1", "--yes"]), &["of version 2"]);
    node.create_table::<First>().await.unwrap();
    says(admin.refused(&["table", "contract", "cart", "--yes"]), &["--to-version"]);
    says(node.contract::<First>().await.unwrap_err(), &["--to-version 1"]);
    admin.line("table contract cart --to-version 1 --yes");
    assert_eq!(admin.line("get cart 1"), "{\"id\":1,\"fax\":2}\n");
    assert_eq!(def_of(&node, "cart").indexes, []);
    assert_eq!(settings(&node), (CopyMode::Disc, Some(60), Some(10)), "going back gives up no disk");
    says(warnings(&node, "cart").await, &["`store-admin table set cart --copy ram`"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_field_that_older_programs_write_ends_records_only_after_the_contraction() {
    record!(Kept(table = "login") { #[key] id: u8, seen: SystemTime });
    record!(Added(table = "login", version = 2) { #[key] id: u8, seen: SystemTime, #[expires] until: Option<SystemTime> });
    record!(Moved(table = "login", version = 3) { #[key] id: u8, #[expires] seen: SystemTime });
    let node = node().await;
    let seen = SystemTime::now() - Duration::from_secs(60);
    let count = || {
        node.table::<Added>().map_or_else(|_| node.table::<Moved>()?.count(), |table| table.count()).unwrap()
    };
    node.create_table::<Kept>().await.unwrap();
    node.table().unwrap().insert(&Kept { id: 1, seen }).await.unwrap();
    node.create_table::<Added>().await.unwrap();
    node.table().unwrap().insert(&Added { id: 2, seen, until: Some(seen) }).await.unwrap();
    eventually("the second record has expired", PATIENCE, || count() == 1).await;
    node.create_table::<Moved>().await.unwrap();
    assert_eq!(def_of(&node, "login").indexes, []);
    says(warnings(&node, "login").await, &["expire by the field seen", "table contract login"]);
    node.contract::<Moved>().await.unwrap();
    eventually("the first record has expired", PATIENCE, || count() == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_creates_a_table_whose_records_expire() {
    let create =
        "table create t --kind bag --copy ram --field id:u8 --field end:timestamp --key id --expires";
    let refused = |node: &Node, rest: &str| {
        Admin::of(node).refused(&Vec::from_iter(create.split(' ').chain(rest.split(' '))))
    };
    let node = node().await;
    says(refused(&node, "id"), &["use a timestamp"]);
    says(refused(&node, "ends"), &["no --field"]);
    says(refused(&node, "end --local-content"), &["local"]);
    let admin = Admin::of(&node);
    admin.line(&format!("{create} end"));
    says(admin.line(&format!("{create} end")), &["there already"]);
    says(admin.refused(&["index", "drop", "t", "tabularaft_expires"]), &["records expire"]);
    for year in [9999, 1960] {
        admin.line(&format!(r#"put t {{"id":1,"end":"{year}-01-01T00:00:00Z"}}"#));
    }
    eventually("one record has expired", PATIENCE, || admin.line("scan t --count") == "1\n").await;
    says(admin.line("scan t"), &["9999"]);
}
