//! A changed declaration takes effect or is refused, and what was accepted is kept.

use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tabularaft::schema::TableOption;
use tabularaft::{Node, Record, TableName, WriteError};

use crate::records::support::{Admin, builder, def_of, node, says};

macro_rules! order {
    ($name:ident, $($option:tt)*) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(table = "order", $($option)*)]
        struct $name {
            #[key]
            id: u64,
        }
    };
}

order!(InRam, copy = "ram");
order!(OnDisc, copy = "disc");
order!(OnDiscV2, copy = "disc", version = 2);
order!(Few, copy = "ram", records_max = 10);
order!(Stored, copy = "ram", stored_indexes);
order!(FewV2, copy = "ram", records_max = 10, version = 2);

#[tokio::test]
async fn a_changed_setting_needs_a_higher_version() {
    let node = node().await;
    node.create_table::<InRam>().await.unwrap();

    says(
        node.create_table::<OnDisc>().await.unwrap_err(),
        &["declares copy disc", "the table has ram", "version = 2"],
    );
    says(node.create_table::<Few>().await.unwrap_err(), &["records-max 10", "version = 2"]);
    says(node.create_table::<Stored>().await.unwrap_err(), &["stored-indexes on", "version = 2"]);
    says(node.client().create_table::<OnDisc>().await.unwrap_err(), &["version = 2"]);

    node.create_table::<OnDiscV2>().await.unwrap();
    assert!(def_of(&node, "order").copy.is_on_disk());
    node.create_table::<InRam>().await.expect("a rollback starts");
}

#[tokio::test]
async fn a_program_starts_after_each_change_of_an_operator_and_while_its_own_change_waits() {
    let node = node().await;
    let name = TableName::new("order").unwrap();
    let set = async |most| node.set_table_option(&name, TableOption::RecordsMax(most)).await.unwrap();
    node.create_table::<InRam>().await.unwrap();

    set(Some(10)).await;
    node.create_table::<InRam>().await.unwrap();
    node.create_table::<Few>().await.expect("the program follows the operator");
    set(Some(20)).await;
    node.create_table::<Few>().await.unwrap();
    node.create_table::<InRam>().await.unwrap();

    for _ in 0..2 {
        node.create_table::<FewV2>().await.unwrap();
    }
    assert_eq!(def_of(&node, "order").options.records_max, Some(20));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_that_has_followed_an_operator_starts_after_a_restore_and_cannot_go_back_unnoticed() {
    order!(InRamV2, copy = "ram", version = 2);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    let node = node().await;
    let (admin, client) = (Admin::of(&node), node.client());
    client.create_table::<InRam>().await.unwrap();
    admin.done(&["backup", &file]);
    admin.line("table set order --records-max 10");
    client.create_table::<Few>().await.unwrap();
    says(client.create_table::<InRamV2>().await.unwrap_err(), &["table set order --records-max none"]);

    admin.done(&["restore", &file, "--replace"]);
    client.create_table::<Few>().await.unwrap();
}

macro_rules! code {
    ($name:ident($($option:tt)*) $(#[$expires:meta])?) => {
        #[derive(Record, Serialize, Deserialize)]
        #[record(table = "code", copy = "ram", $($option)*)]
        struct $name {
            #[key]
            id: u64,
            $(#[$expires])?
            ends: SystemTime,
        }
    };
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_expiry_needs_a_higher_version_that_keeps_the_ttl() {
    code!(Aging(ttl = "1h"));
    code!(Unraised(ttl = "1h") #[expires]);
    code!(Endless(version = 2) #[expires]);
    code!(Expiring(version = 2, ttl = "1h") #[expires]);
    code!(Removed(version = 2, ttl = "1h"));
    let node = node().await;
    node.create_table::<Aging>().await.unwrap();
    says(node.create_table::<Unraised>().await.unwrap_err(), &["#[expires]", "version = 2"]);
    says(node.create_table::<Endless>().await.unwrap_err(), &[r#"keep `ttl = "1h"`"#]);
    for _ in 0..2 {
        node.create_table::<Expiring>().await.unwrap();
    }
    node.contract::<Expiring>().await.unwrap();
    says(node.client().create_table::<Removed>().await.unwrap_err(), &["#[expires]", "version = 3"]);

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup").display().to_string();
    Admin::of(&node).done(&["backup", &file]);
    let rescue = self::node().await;
    Admin::of(&rescue).done(&["restore", &file, "--no-expiry"]);
    rescue.create_table::<Expiring>().await.expect("an operator has taken the rule away");
}

#[tokio::test]
async fn a_diskless_node_takes_no_data_directory() {
    let dir = tempfile::tempdir().unwrap();
    says(
        builder().data_dir(dir.path()).start().await.unwrap_err(),
        &["remove `diskless`", "remove `data_dir`"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_completes_each_write_that_no_wait_has_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let start = async || {
        Node::builder("n1@localhost").data_dir(dir.path()).listen("127.0.0.1:0").start().await.unwrap()
    };
    let node = start().await;
    node.create_table::<OnDisc>().await.unwrap();
    let orders = node.table::<OnDisc>().unwrap();

    let dropped = orders.no_wait();
    (0..8_000).for_each(|id| dropped.insert(&OnDisc { id }).unwrap());
    drop(dropped);
    let writes = orders.no_wait();
    let producer = tokio::spawn(async move {
        for id in 8_000.. {
            if let Err(error) = writes.insert_when_free(&OnDisc { id }).await {
                assert_eq!(error, WriteError::Stopped);
                return id;
            }
        }
        unreachable!()
    });
    node.shutdown().await;
    let accepted = producer.await.unwrap();

    let node = start().await;
    assert_eq!(node.table::<OnDisc>().unwrap().count().unwrap(), accepted);
}
