//! The record types and the nodes of these tests.

use serde::{Deserialize, Serialize};
use tabularaft::remote::Client;
use tabularaft::{Node, NodeBuilder, Record};

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "remote_player", copy = "ram")]
pub(super) struct Player {
    #[key]
    pub(super) id: u64,
    #[index]
    pub(super) team: u8,
    pub(super) score: u32,
}

/// A later version, with a field in the middle.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "remote_player", copy = "ram", version = 2)]
pub(super) struct NamedPlayer {
    #[key]
    pub(super) id: u64,
    pub(super) name: Option<String>,
    #[index]
    pub(super) team: u8,
    pub(super) score: u32,
}

pub(super) fn builder(name: &str) -> NodeBuilder {
    Node::builder(format!("{name}@localhost")).diskless().listen("127.0.0.1:0")
}

/// A node with the table of [`Player`], which its client has created.
pub(super) async fn served() -> (Node, Client) {
    let node = builder("n1").start().await.unwrap();
    let client = Client::connect([node.listen_address()], None).await.unwrap();
    client.create_table::<Player>().await.unwrap();
    (node, client)
}
