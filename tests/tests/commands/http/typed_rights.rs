//! What the handles of a typed client do with a token. `cluster/src/remote/server/tests` tries each request with each token.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use tabularaft::admin::TokenRole;
use tabularaft::admin::protocol::TokenScope;
use tabularaft::remote::Client;
use tabularaft::{Durability, Node, ReadError, Record, RemoteError, SubscribeError};
use tabularaft_tests::PATIENCE;
use tabularaft_tests::tables::DiscWord;

use super::support::{admin, one_node};

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Default)]
#[record(table = "cart", copy = "ram")]
struct Cart {
    #[key]
    id: u32,
    #[index]
    items: u16,
    prices: HashMap<String, u32>,
}

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "cart", copy = "ram", version = 2)]
struct NotedCart {
    #[key]
    id: u32,
    #[index]
    items: u16,
    prices: HashMap<String, u32>,
    note: Option<String>,
}

/// A node with the table `cart`, and a client whose token `shop` may write only that table.
async fn shop() -> (Node, Client) {
    let (node, http) = one_node().await;
    node.create_table::<Cart>().await.unwrap();
    let mut scope = TokenScope::default();
    scope.tables.push("cart".parse().unwrap());
    let token = admin(&node).await.create_scoped_token("shop", TokenRole::Write, scope).await.unwrap();
    let client = tabularaft_http::connect(&http.url(), Some(&token)).await.unwrap();
    (node, client.with_timeout(PATIENCE))
}

/// Writes in each way that a handle has, and leaves the table empty.
async fn write_in_each_way(client: &Client) {
    client.create_table::<Cart>().await.unwrap();
    let carts = &client.table::<Cart>().await.unwrap();
    let prices = (0..9).map(|price| (format!("item {price}"), price)).collect();
    let cart = Cart { id: 1, items: 9, prices };
    let version = carts.insert_new(&cart).await.unwrap();
    carts.with_durability(Durability::Written).compare_and_swap(version, &cart).await.unwrap();
    carts.replace(&cart, &cart).await.unwrap();
    assert!(carts.delete_object(&cart).await.unwrap());
    carts.update(1, Cart::fields().items.plus(1), Some(&cart)).await.unwrap();

    // A large request is decoded and validated on another thread.
    let many = (2..400).map(|id| Cart { id, items: 0, ..cart.clone() });
    carts.insert_many(many).await.unwrap();
    let emptied = client.transaction(|tx| async move {
        let carts = tx.open(carts)?;
        carts.insert(&Cart::default()).await?;
        let empty = carts.query().filter(Cart::fields().items.eq(0)).count().await?;
        for id in 0..400 {
            carts.delete(id).await?;
        }
        Ok(empty)
    });
    assert_eq!(emptied.await.unwrap(), 399);
    assert_eq!(carts.count().await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_validation_accepts_all_that_a_handle_sends_also_for_a_newer_table() {
    let (node, client) = shop().await;
    write_in_each_way(&client).await;
    node.create_table::<NotedCart>().await.unwrap();
    write_in_each_way(&client).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_names_the_missing_right() {
    let (_node, client) = shop().await;
    let other = client.table::<DiscWord>().await.unwrap_err().to_string();
    assert!(other.contains("token shop is only for the tables cart, not for disc_word"), "{other}");
    let expansion = client.create_table::<NotedCart>().await.unwrap_err().to_string();
    assert!(expansion.contains("this needs the role admin"), "{expansion}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_ends_when_its_token_is_revoked() {
    let (node, client) = shop().await;
    let (_, mut changes) = client.table::<Cart>().await.unwrap().subscribe().await.unwrap();
    let revoking = async {
        admin(&node).await.revoke_token("shop").await.unwrap();
        node.table::<Cart>().unwrap().insert(&Cart::default()).await.unwrap();
    };
    let (next, ()) = tokio::join!(changes.next(), revoking);
    let error = next.unwrap_err();
    assert!(matches!(error, SubscribeError::Read(ReadError::Remote(RemoteError::Forbidden(_)))), "{error:?}");
}
