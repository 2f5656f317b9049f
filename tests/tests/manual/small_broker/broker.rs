use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft::CallError::{BadRequest, Remote, TooLarge, WrongVersion};
use tabularaft::calls::Target;
use tabularaft::services::{Offer, Service};
use tabularaft::{Lifecycle, LogIndex, Node, NodeName, Record, Rejection, WriteError};
use tokio::sync::{broadcast, mpsc};
use tokio::time::{Instant, sleep, sleep_until};

type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const SERVICE: &str = "small_broker";
/// A broker publishes only for so long after it has caught up with the log.
const LAG_MAX: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(200);
const MAILBOX_MESSAGES_MAX: usize = 1_000;

#[derive(Record, Serialize, Deserialize)]
#[record(table = "route", kind = "bag", copy = "ram", owned)]
pub struct Route {
    #[key]
    topic: String,
    node: NodeName,
}

/// The version of this record is the epoch of the connection that has the client id.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "claim", kind = "set", copy = "ram", owned)]
pub struct Claim {
    #[key]
    client: String,
    node: NodeName,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Message {
    pub topic: String,
    pub text: String,
    client: String,
    /// The publisher's epoch, and the message's number in that connection.
    place: (u64, u64),
}

tabularaft::interface! {
    struct Peer, version 1 {
        DELIVER: fn deliver(Message) -> Result<(), String>, idempotent;
        AWAIT_INDEX: fn await_index(LogIndex) -> Result<(), String>, idempotent;
    }
}

/// The task of a socket owns this value. When the mailbox ends or a call fails, the task calls `disconnect`.
pub struct Connection {
    pub mailbox: mpsc::Receiver<Message>,
    client: String,
    epoch: u64,
    published: u64,
}

pub struct Broker {
    node: Node,
    local: Mutex<LocalState>,
    /// Keeps the deletion of a route from passing a new subscriber's insert.
    route_writes: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct LocalState {
    /// By epoch, with the client id. Dropping the sender closes the connection.
    mailboxes: BTreeMap<u64, (String, mpsc::Sender<Message>)>,
    /// The epochs of each topic's subscribers.
    subscribers: BTreeMap<String, BTreeSet<u64>>,
    /// The place of each client's last message.
    delivered: BTreeMap<String, (u64, u64)>,
    caught_up_at: Option<Instant>,
}

impl Broker {
    pub async fn open(node: Node) -> Outcome<Arc<Self>> {
        node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        node.create_table::<Route>().await?;
        node.create_table::<Claim>().await?;
        let broker = Arc::new(Self { node, local: Mutex::default(), route_writes: Default::default() });

        let receiver = Arc::clone(&broker);
        let follower = Arc::clone(&broker);
        let service = Service::builder()
            .on(Peer::DELIVER, move |message, _| std::future::ready(receiver.deliver(&message)))
            .on(Peer::AWAIT_INDEX, move |index, _| Arc::clone(&follower).await_index(index));
        broker.node.serve(Offer::group(SERVICE), service.build()).await?.keep();

        // Follow the events before the first owned record is written.
        tokio::spawn(Arc::clone(&broker).close_lost_connections(broker.node.lifecycle()));
        Ok(broker)
    }

    /// Send the CONNACK afterwards.
    pub async fn connect(&self, client: &str) -> Outcome<Connection> {
        let claim = Claim { client: client.into(), node: self.node.name().clone() };
        let claims = self.node.table::<Claim>()?;
        let epoch = loop {
            let former = claims.get_versioned(client)?.map_or(0, |claim| claim.version);
            match claims.compare_and_swap(former, &claim).await {
                // The former connection has just ended, or this node's copy lags.
                Err(WriteError::Rejected(Rejection::VersionDiffers { .. })) => claims.linearize().await?,
                claimed => break claimed?,
            };
        };

        let (sender, mailbox) = mpsc::channel(MAILBOX_MESSAGES_MAX);
        self.local.lock().mailboxes.insert(epoch, (client.into(), sender));
        Ok(Connection { mailbox, client: client.into(), epoch, published: 0 })
    }

    /// Send the SUBACK afterwards.
    pub async fn subscribe(&self, connection: &Connection, topic: &str) -> Outcome<()> {
        let writing = self.route_writes.lock().await;
        self.local.lock().subscribers.entry(topic.into()).or_default().insert(connection.epoch);
        self.node.table()?.insert(&Route { topic: topic.into(), node: self.node.name().clone() }).await?;
        drop(writing);

        // By this time, a broker that does not answer has caught up or has stopped publishing.
        let deadline = Instant::now() + 2 * LAG_MAX;
        let index = self.node.applied();
        for broker in self.node.providers(SERVICE)? {
            if self.peer(&broker.node).await_index(&index).await.is_err() {
                sleep_until(deadline).await;
                break;
            }
        }
        Ok(())
    }

    /// Send the PUBACK afterwards.
    pub async fn publish(&self, connection: &mut Connection, topic: &str, text: &str) -> Outcome<()> {
        self.catch_up().await?;
        if !self.has_claim(&connection.client, connection.epoch) {
            return Err("the connection has lost its client id".into());
        }

        connection.published += 1;
        let place = (connection.epoch, connection.published);
        let message =
            Message { topic: topic.into(), text: text.into(), client: connection.client.clone(), place };
        for route in self.node.table::<Route>()?.get_all(topic)? {
            self.forward(&message, &route.node).await?;
        }
        Ok(())
    }

    /// Releases the routes that no other subscriber needs, and the claim. Repeat the call if it fails.
    pub async fn disconnect(&self, connection: &Connection) -> Outcome<()> {
        let writing = self.route_writes.lock().await;
        let unused = self.local.lock().remove(connection.epoch);
        for topic in unused {
            let route = Route { topic, node: self.node.name().clone() };
            self.node.table()?.delete_object(&route).await?;
            self.local.lock().subscribers.remove(&route.topic);
        }
        drop(writing);

        // The version keeps this call from deleting the claim of a later connection.
        if self.has_claim(&connection.client, connection.epoch) {
            self.node.table::<Claim>()?.compare_and_delete(connection.epoch, &connection.client).await?;
        }
        Ok(())
    }

    /// Repeats the call until the broker answers or its route has gone. A timeout is no reason to give up.
    async fn forward(&self, message: &Message, to: &NodeName) -> Outcome<()> {
        while self.node.table::<Route>()?.get_all(&message.topic)?.iter().any(|route| route.node == *to) {
            match self.peer(to).deliver(message).await {
                Ok(()) => break,
                // No repetition cures these errors.
                Err(error @ (Remote(_) | TooLarge { .. } | WrongVersion { .. } | BadRequest(_))) => {
                    return Err(error.to_string().into());
                }
                Err(_) => sleep(PAUSE).await,
            }
            // This node may be the node that is cut off.
            self.catch_up().await?;
        }
        Ok(())
    }

    fn deliver(&self, message: &Message) -> Result<(), String> {
        let LocalState { mailboxes, subscribers, delivered, .. } = &mut *self.local.lock();
        let last = delivered.entry(message.client.clone()).or_default();
        if message.place <= *last {
            // A repeated call, or a message that a later connection has overtaken.
            return if message.place == *last { Ok(()) } else { Err("the message is outdated".into()) };
        }
        *last = message.place;

        for epoch in subscribers.get(&message.topic).into_iter().flatten() {
            // A full mailbox closes its connection, so that no subscriber has a silent gap.
            if mailboxes.get(epoch).is_some_and(|(_, sender)| sender.try_send(message.clone()).is_err()) {
                mailboxes.remove(epoch);
            }
        }
        Ok(())
    }

    async fn await_index(self: Arc<Self>, index: LogIndex) -> Result<(), String> {
        self.node.wait_applied(index, LAG_MAX).await.map_err(|error| error.to_string())
    }

    async fn catch_up(&self) -> Outcome<()> {
        let asked_at = Instant::now();
        if self.local.lock().caught_up_at.is_none_or(|at| at + LAG_MAX <= asked_at) {
            self.node.table::<Route>()?.linearize().await?;
            self.local.lock().caught_up_at = Some(asked_at);
        }
        Ok(())
    }

    /// Closes a connection after a take-over, and all connections after a purge or without a quorum.
    async fn close_lost_connections(self: Arc<Self>, mut events: broadcast::Receiver<Lifecycle>) {
        loop {
            let event = tokio::time::timeout(PAUSE, events.recv()).await;
            let is_purged = matches!(event, Ok(Ok(Lifecycle::OwnedRecordsDeleted { .. }) | Err(_)));
            let keeps_clients = !is_purged && self.catch_up().await.is_ok();
            self.local
                .lock()
                .mailboxes
                .retain(|epoch, (client, _)| keeps_clients && self.has_claim(client, *epoch));

            match event {
                // The node may have joined a cluster with lower versions.
                Ok(Ok(Lifecycle::Running { .. })) => self.local.lock().delivered.clear(),
                Ok(Err(broadcast::error::RecvError::Closed)) => return,
                _ => {}
            }
        }
    }

    fn has_claim(&self, client: &str, epoch: u64) -> bool {
        let claim = self.node.table::<Claim>().and_then(|claims| claims.get_versioned(client));
        matches!(claim, Ok(Some(claim)) if claim.version == epoch)
    }

    fn peer(&self, node: &NodeName) -> Peer {
        Peer(self.node.proxy(Target::at(node.as_str(), SERVICE)).timeout(LAG_MAX))
    }
}

impl LocalState {
    /// Returns the topics that have no subscriber any more.
    fn remove(&mut self, epoch: u64) -> Vec<String> {
        self.mailboxes.remove(&epoch);
        self.subscribers.values_mut().for_each(|epochs| _ = epochs.remove(&epoch));
        self.subscribers
            .iter()
            .filter(|(_, epochs)| epochs.is_empty())
            .map(|(topic, _)| topic.clone())
            .collect()
    }
}
