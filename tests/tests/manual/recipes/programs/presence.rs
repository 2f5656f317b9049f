use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::{Error, Lifecycle, Node, Record, Table};
use tokio::sync::Mutex;
use tokio::sync::broadcast::error::RecvError;

/// The node is a part of the key, so a user can be connected to two nodes, and each node owns its own record.
#[derive(Record, Serialize, Deserialize, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[record(table = "presence", kind = "ordered-set", copy = "ram", owned)]
struct Presence { #[key] room: String, #[key] user: String, #[key] node: String }

#[derive(Clone)]
struct Rooms {
    node: Node,
    table: Table<Presence>,
    /// The users of this node. The lock keeps this set and the table in the same order of changes.
    connected: Arc<Mutex<BTreeSet<Presence>>>,
}

impl Rooms {
    async fn open(node: Node) -> Result<Self, Error> {
        node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        node.create_table::<Presence>().await?;
        let rooms = Self { table: node.table()?, node, connected: Arc::default() };

        let mut events = rooms.node.lifecycle();
        let restorer = rooms.clone();
        tokio::spawn(async move {
            loop {
                match events.recv().await {
                    // A task that lags may have missed the event.
                    Ok(Lifecycle::OwnedRecordsDeleted { .. }) | Err(RecvError::Lagged(_)) => restorer.restore().await,
                    Ok(_) => {}
                    Err(RecvError::Closed) => return,
                }
            }
        });
        Ok(rooms)
    }

    async fn enter(&self, room: &str, user: &str) -> Result<(), Error> {
        let mut connected = self.connected.lock().await;
        let presence = self.presence(room, user);
        self.table.insert(&presence).await?;
        connected.insert(presence);
        Ok(())
    }

    async fn leave(&self, room: &str, user: &str) -> Result<(), Error> {
        let mut connected = self.connected.lock().await;
        let presence = self.presence(room, user);
        self.table.delete_object(&presence).await?;
        connected.remove(&presence);
        Ok(())
    }

    fn users(&self, room: &str) -> Result<BTreeSet<String>, Error> {
        self.table.under((room,))?.map(|presence| Ok(presence?.user)).collect()
    }

    /// Lists this node's users again, after the cluster has taken this node for dead.
    async fn restore(&self) {
        let connected = self.connected.lock().await;
        while self.table.insert_all(connected.iter()).await.is_err() {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    fn presence(&self, room: &str, user: &str) -> Presence {
        Presence { room: room.into(), user: user.into(), node: self.node.name().to_string() }
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    let rooms = Rooms::open(node.clone()).await?;
    rooms.enter("lobby", "ann").await?;
    rooms.enter("lobby", "bob").await?;
    rooms.leave("lobby", "ann").await?;
    assert_eq!(rooms.users("lobby")?, ["bob".to_owned()].into());
    node.shutdown().await;
    Ok(())
}
