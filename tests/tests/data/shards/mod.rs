//! Sharded tables on clusters of one node. The simulation has the faults.

mod alarms;
mod backups;
mod basics;
mod captured_handles;
mod concurrent_changes;
mod fleet;
mod lost_home;
mod lost_shards;
mod migrations;
mod move_checks;
mod move_proof;
mod moving;
mod old_backups;
mod refills;
mod restored_parts;

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record};
use tabularaft_shards::Shards;
use tabularaft_tests::PATIENCE;

#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[record(table = "shard_seat", copy = "ram", index(name = "guest", unique, fields(room, guest)))]
struct Seat {
    #[key]
    room: u64,
    #[key]
    number: u64,
    guest: u64,
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "shard_room", copy = "disc")]
struct Room {
    #[key]
    id: u64,
    swaps: u64,
}

fn seeds(node: &Node) -> Vec<String> {
    vec![node.listen_address().to_string()]
}

/// The home, and the shards `a` and `b`, of which `a` holds all slots. No mover runs.
async fn start() -> ([Node; 3], Shards) {
    let node = async || Node::builder("n@localhost").diskless().listen("127.0.0.1:0").start().await.unwrap();
    let nodes = [node().await, node().await, node().await];
    let shards =
        Shards::create(&nodes[0].client().with_timeout(PATIENCE), [("a", seeds(&nodes[1]))]).await.unwrap();
    shards.create_table::<Seat>(&["room"]).await.unwrap();
    shards.create_table::<Room>(&["id"]).await.unwrap();
    shards.add("b", seeds(&nodes[2])).await.unwrap();
    (nodes, shards)
}
