//! Each program reads through the indexes that it declares, while another version declares others.

use tabularaft::{Node, Record};

use crate::records::support::{Admin, def_of, node, record, says};

fn indexes(node: &Node) -> String {
    let def = def_of(node, "user");
    let mut names: Vec<_> = def
        .indexes
        .iter()
        .map(|index| format!("{}{}", index.name, if index.unique { "!" } else { "" }))
        .collect();
    names.sort();
    names.join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_index_serves_both_versions_until_the_contraction_drops_the_former() {
    record!(Old(table = "user", index(name = "pair", fields(mail, tenant))) {
        #[key] id: u8, tenant: u8, #[index] mail: u8, #[index(unique)] nick: u8, #[index(unique)] seat: u8,
    });
    record!(New(table = "user", version = 2, index(name = "pair", fields(tenant, mail))) {
        #[key] id: u8, tenant: u8, #[index(unique)] mail: u8, nick: u8, #[index] seat: u8,
    });
    let old = |id, tenant, mail| Old { id, tenant, mail, nick: id, seat: id };
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    Admin::of(&node).line("index add user tenant");
    let olds = node.table::<Old>().unwrap();
    olds.insert_many([old(1, 1, 2), old(2, 2, 1), old(3, 3, 1)]).await.unwrap();
    says(node.create_table::<New>().await.unwrap_err(), &["mail", "unique"]);
    assert_eq!(def_of(&node, "user").shape.version, 1);

    olds.delete(3).await.unwrap();
    node.create_table::<New>().await.unwrap();
    let news = node.table::<New>().unwrap();
    assert_eq!(indexes(&node), "mail mail.v2! nick! pair pair.v2 seat! tenant");
    assert_eq!(olds.by(Old::indexes().pair).first_of((1,)).unwrap().unwrap().id, 2);
    drop(olds);
    for _ in ["expanded", "contracted"] {
        assert_eq!(news.by(New::indexes().pair).first_of((1,)).unwrap().unwrap().id, 1);
        assert_eq!(news.query().by(New::indexes().pair, (1,)).first().unwrap().unwrap().id, 1);
        says(
            news.insert(&New { id: 4, tenant: 4, mail: 1, nick: 4, seat: 4 }).await.unwrap_err(),
            &["is taken"],
        );
        node.contract::<New>().await.unwrap();
    }
    assert_eq!(indexes(&node), "mail! pair seat tenant");
    news.insert(&New { id: 4, tenant: 4, mail: 4, nick: 1, seat: 1 }).await.unwrap();
}

#[tokio::test]
async fn none_in_an_added_field_of_a_unique_pair_is_a_value_from_the_contraction_on() {
    record!(Old(table = "user") { #[key] id: u8, tenant: Option<u8> });
    record!(New(table = "user", version = 2, index(name = "pair", fields(tenant, handle), unique)) {
        #[key] id: u8, tenant: Option<u8>, handle: Option<u8>,
    });
    record!(Removed(table = "user", version = 3) { #[key] id: u8, tenant: Option<u8> });
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    node.create_table::<New>().await.unwrap();
    node.table::<Old>().unwrap().insert_many([1, 2].map(|id| Old { id, tenant: None })).await.unwrap();
    says(node.contract::<New>().await.unwrap_err(), &["pair", "null"]);
    let news = node.table::<New>().unwrap();
    let new = |id, handle| New { id, tenant: None, handle };
    news.insert(&new(2, Some(5))).await.unwrap();
    says(news.insert(&new(3, Some(5))).await.unwrap_err(), &["is taken"]);
    node.contract::<New>().await.unwrap();
    says(news.insert(&new(3, None)).await.unwrap_err(), &["is taken"]);
    says(node.create_table::<Removed>().await.unwrap_err(), &["`handle`", "drop the index"]);
}

#[tokio::test]
async fn an_index_answers_while_an_expansion_rebuilds_it() {
    record!(Old(table = "user") { #[key] id: u32, #[index] mail: u32 });
    record!(New(table = "user", version = 2) { #[key] id: u32, #[index] mail: Option<u32> });
    let node = node().await;
    node.create_table::<Old>().await.unwrap();
    let olds = node.table::<Old>().unwrap();
    olds.insert_many((0..10_000).map(|id| Old { id, mail: id })).await.unwrap();
    node.create_table::<New>().await.unwrap();
    let found = node.transaction(|tx| Ok(tx.open(&olds)?.by(Old::indexes().mail).get(5)?)).await.unwrap();
    assert_eq!(found, [Old { id: 5, mail: 5 }]);
}
