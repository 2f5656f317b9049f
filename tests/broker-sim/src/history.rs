//! All that the oracle knows: what clients have sent and received, the faults, and the changes of the table `retained`.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft_testing::sim::network::Host;

/// A position in [`History::connections`]. A client's later connection has a higher id.
pub(crate) type ConnectionId = usize;
/// A position in [`History::messages`]. The payload is this number between `<<` and `>>`.
pub(crate) type MessageId = usize;

pub(crate) const TOPICS: [&str; 3] = ["t/0", "t/1", "t/2"];
/// The topic of the shared subscription.
pub(crate) const JOB_TOPIC: &str = TOPICS[0];

#[derive(Default)]
pub(crate) struct History {
    pub(crate) connections: Vec<Connection>,
    pub(crate) messages: Vec<Message>,
    /// Each with the version of its record.
    pub(crate) stored: BTreeSet<(u64, MessageId)>,
    /// When each acknowledgement has arrived.
    pub(crate) acknowledged_ms: BTreeMap<MessageId, u64>,
    pub(crate) faults: Vec<Fault>,
    /// When each round of traffic began. All was at rest then.
    pub(crate) rounds_ms: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Device,
    Subscriber,
    /// A member of the shared subscription.
    Worker,
    /// Speaks MQTT 3.1.1, and gives up for good after a refusal, as MQTT.js does.
    Quitter,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Identity {
    pub(crate) role: Role,
    pub(crate) number: usize,
    pub(crate) is_durable: bool,
    /// Of its subscription to each topic.
    pub(crate) qos: [u8; TOPICS.len()],
}

pub(crate) struct Connection {
    pub(crate) id: ConnectionId,
    pub(crate) client: Identity,
    pub(crate) broker: Host,
    pub(crate) dialed_ms: u64,
    pub(crate) connack: Option<Connack>,
    pub(crate) subscribed_ms: Option<u64>,
    pub(crate) has_said_disconnect: bool,
    /// When the client has closed or forgotten the socket. The history still gets the broker's answers.
    pub(crate) left_ms: Option<u64>,
    /// When the broker's side has ended.
    pub(crate) ended_ms: Option<u64>,
    /// Of the broker's DISCONNECT.
    pub(crate) disconnect_code: Option<u8>,
    pub(crate) deliveries: Vec<Delivery>,
}

#[derive(Clone, Copy)]
pub(crate) struct Connack {
    pub(crate) at_ms: u64,
    pub(crate) is_accepted: bool,
    pub(crate) has_session: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Message {
    pub(crate) id: MessageId,
    /// A repetition after a reconnect has a payload of its own. This is the id of the first attempt.
    pub(crate) original: MessageId,
    pub(crate) connection: ConnectionId,
    pub(crate) topic: &'static str,
    pub(crate) qos: u8,
    pub(crate) retain: bool,
    pub(crate) is_will: bool,
    /// Bytes that follow the id in the payload.
    pub(crate) padding: usize,
    pub(crate) sent_ms: u64,
    pub(crate) is_acknowledged: bool,
}

pub(crate) struct Delivery {
    pub(crate) message: MessageId,
    pub(crate) at_ms: u64,
    /// The message has come from the store, for a SUBSCRIBE.
    pub(crate) is_replay: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    pub(crate) broker: Host,
    pub(crate) from_ms: u64,
    pub(crate) lasts_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultKind {
    Stall,
    Kill,
    /// Of links between brokers. Clients still reach each broker.
    Cut,
    /// A long cut between the two followers. The fault's broker has no meaning.
    BrokenLink,
    Lag,
    Drain,
    /// A drain and a clean restart.
    Deployment,
    /// A durable subscriber acknowledges nothing, and queues are short.
    FullQueue,
}

impl History {
    /// The number of the round that has this time.
    pub(crate) fn round(&self, at_ms: u64) -> usize {
        self.rounds_ms.partition_point(|began_ms| *began_ms <= at_ms)
    }

    pub(crate) fn publisher(&self, message: &Message) -> &Connection {
        &self.connections[message.connection]
    }

    pub(crate) fn connections_of(&self, client: Identity) -> impl Iterator<Item = &Connection> {
        self.connections.iter().filter(move |connection| connection.client == client)
    }
}

impl Identity {
    /// The QoS with which the client gets the message.
    pub(crate) fn qos_of(self, message: &Message) -> u8 {
        let topic =
            TOPICS.iter().position(|topic| *topic == message.topic).expect("there are no other topics");
        self.qos[topic].min(message.qos)
    }

    /// Whether the message goes through the queue of a durable session.
    pub(crate) fn gets_queued(self, message: &Message) -> bool {
        self.is_durable && self.qos_of(message) > 0
    }

    pub(crate) fn client_id(self) -> String {
        format!("{:?}{}", self.role, self.number)
    }
}

impl Connection {
    pub(crate) fn is_accepted(&self) -> bool {
        self.connack.is_some_and(|connack| connack.is_accepted)
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.connack.is_some_and(|connack| !connack.is_accepted)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.left_ms.is_none() && self.ended_ms.is_none()
    }
}

impl std::fmt::Display for Connection {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let session = if self.client.is_durable { "durable" } else { "transient" };
        write!(out, "c{} ({session} {} at broker {})", self.id, self.client.client_id(), self.broker)
    }
}

impl Message {
    pub(crate) fn payload(&self) -> String {
        format!("<<{}>>{}", self.id, " ".repeat(self.padding))
    }

    /// Finds a payload, also among other bytes.
    pub(crate) fn id_in(bytes: &[u8]) -> Option<MessageId> {
        String::from_utf8_lossy(bytes).split_once("<<")?.1.split_once(">>")?.0.parse().ok()
    }
}

impl std::fmt::Display for Message {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let retained = if self.retain { "retained " } else { "" };
        let kind = if self.is_will { "will" } else { "message" };
        write!(
            out,
            "m{} ({retained}{kind} of c{}, {}, QoS {})",
            self.id, self.connection, self.topic, self.qos
        )
    }
}
