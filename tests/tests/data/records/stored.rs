//! Stored backups and dumps with layouts stay readable: format 2 has layouts, and format 3 their details too.

use std::time::{Duration, SystemTime};

use tabularaft::Record;
use uuid::Uuid;

use crate::records::support::{Admin, def_of, node, record, shapes};

shapes! {
    enum Body { Text(String), Image { width: u16 } }
}

record!(Old(table = "post") { #[key] id: Uuid, body: Body, client: u8 });
record!(New(table = "post", version = 2, index(name = "edits", fields(edited, id))) { #[key] id: Uuid, edited: Option<SystemTime>, #[serde(alias = "body")] content: Body });

#[tokio::test(flavor = "multi_thread")]
async fn an_expanded_table_is_restored_for_both_of_its_record_types() {
    let old = Old { id: Uuid::from_u128(1), body: Body::Text("a".into()), client: 7 };
    let new = New {
        id: Uuid::from_u128(2),
        edited: Some(SystemTime::UNIX_EPOCH + Duration::from_secs(1)),
        content: Body::Image { width: 300 },
    };
    let [backup, dump] = ["posts.backup", "posts.ndjson"]
        .map(|file| format!("{}/fixtures/backup-v2/{file}", env!("CARGO_MANIFEST_DIR")));

    for command in [&["restore", &backup][..], &["load", "--all", &dump]] {
        let node = node().await;
        Admin::of(&node).done(command);
        assert_eq!(node.table::<Old>().unwrap().get(old.id).unwrap().as_ref(), Some(&old));
        let news = node.table::<New>().unwrap();
        node.wait_for_index(news.name(), "edits", tabularaft_tests::PATIENCE).await.unwrap();
        assert_eq!(news.by(New::indexes().edits).first_of((new.edited,)).unwrap().as_ref(), Some(&new));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_restored_with_its_declarations_its_tagged_enums_and_the_ends_of_its_records() {
    shapes! {
        #[serde(tag = "type")] enum OldItem { Book { isbn: u8, count: u8 } }
        #[serde(tag = "type")] enum Item { Book { #[key] isbn: u8, count: u8, gift: Option<u8> } }
    }
    record!(OldCart(table = "cart") { #[key] id: u8, items: Vec<OldItem> });
    record!(Cart(table = "cart", version = 2, records_max = 9) { #[key] id: u8, items: Vec<Item>, #[expires] until: Option<SystemTime> });
    let cart = |count| Cart { id: 1, items: vec![Item::Book { isbn: 2, count, gift: Some(3) }], until: None };
    let [backup, dump] = ["carts.backup", "carts.ndjson"]
        .map(|file| format!("{}/fixtures/backup-v3/{file}", env!("CARGO_MANIFEST_DIR")));
    for command in [&["restore", &backup][..], &["load", "--all", &dump]] {
        let node = node().await;
        Admin::of(&node).done(command);
        node.table()
            .unwrap()
            .insert(&OldCart { id: 1, items: vec![OldItem::Book { isbn: 2, count: 5 }] })
            .await
            .unwrap();
        let carts = node.table::<Cart>().unwrap();
        tabularaft_tests::eventually("one record has ended", tabularaft_tests::PATIENCE, || {
            carts.query().records().unwrap() == [cart(5)]
        })
        .await;
        node.contract::<Cart>().await.unwrap();
        assert_eq!(def_of(&node, "cart").options.records_max, Some(9));
    }
}
