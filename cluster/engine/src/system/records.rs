//! The records of the system tables. Persistent: the order of the fields is the format.
//!
//! Times of day are for people. Only a job's schedule depends on one.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{FieldShape, FieldType, NodeName, Record, TableName};
use tabularaft_store::Incarnation;

/// What an offer says about itself, or what a need asks of it. Keys and values have at most 4,096 bytes together.
pub type Metadata = BTreeMap<String, String>;

/// A name that one node offers, in table `tabularaft_service`.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(
    table = "tabularaft_service",
    kind = "ordered-set",
    copy = "ram",
    owned,
    read_only,
    crate = "tabularaft_schema"
)]
#[non_exhaustive]
pub struct ServiceRecord {
    /// The name.
    #[key]
    pub name: String,
    /// The node.
    #[key]
    pub node: NodeName,
    /// Distinguishes this registration from earlier and later ones of the node.
    pub registration: u64,
    /// True: no other node has this name. False: the name is a group.
    pub unique: bool,
    /// Whether a service answers calls to it.
    pub callable: bool,
    /// The number of the fencing token, if a singleton has registered it.
    pub token: Option<u64>,
    /// When it was registered, in milliseconds since 1970.
    pub since_unix_ms: u64,
    /// What the node says about it.
    pub metadata: Metadata,
}

/// What a part of one node's application offers and needs, in table `tabularaft_component`.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(
    table = "tabularaft_component",
    kind = "ordered-set",
    copy = "ram",
    owned,
    read_only,
    crate = "tabularaft_schema"
)]
#[non_exhaustive]
pub struct ComponentRecord {
    /// The component.
    #[key]
    pub name: String,
    /// The node.
    #[key]
    pub node: NodeName,
    /// The names that it registers once its needs are satisfied.
    pub offers: Vec<String>,
    /// How many providers it needs of each name.
    pub needs: BTreeMap<String, u32>,
    /// The metadata that the providers of a name must have.
    pub conditions: BTreeMap<String, Metadata>,
}

/// The session under which one incarnation holds all its locks, in table `tabularaft_session`.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(table = "tabularaft_session", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[non_exhaustive]
pub struct SessionRecord {
    /// Drawn at random.
    #[key]
    pub id: u64,
    /// The node.
    pub node: NodeName,
    /// Its node id.
    pub node_id: u64,
    /// The number of its incarnation.
    pub start: u64,
    /// How long it may stay suspended before it expires.
    pub grace_ms: u64,
    /// The leader has lost contact with the node. Its tokens are still valid.
    pub suspended: bool,
    /// Its tokens are invalid for good. The record is deleted once its locks are passed on.
    pub expired: bool,
}

impl SessionRecord {
    #[doc(hidden)]
    pub fn incarnation(&self) -> Incarnation {
        Incarnation { node: self.node_id, start: self.start }
    }
}

/// A lock that is held, in table `tabularaft_lock`. A free lock has no record.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(table = "tabularaft_lock", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[non_exhaustive]
pub struct LockRecord {
    /// The lock.
    #[key]
    pub name: String,
    /// The number of the holder's fencing token: the version with which its grant was written.
    pub token: u64,
    /// When it was granted, in milliseconds since 1970.
    pub since_unix_ms: u64,
    /// The request that holds it.
    pub holder: LockTicket,
    /// The requests that wait, in the order of their arrival.
    pub waiters: Vec<LockTicket>,
}

/// One request for a lock. It is stored as a list of its three numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Vec<u64>", try_from = "Vec<u64>")]
pub struct LockTicket {
    /// The id of its session.
    pub session: u64,
    /// Counts the requests of that session.
    pub number: u64,
    /// How long the lock stays blocked if the session expires while it holds it.
    pub delay_ms: u64,
}

impl FieldShape for LockTicket {
    fn field_type() -> FieldType {
        Vec::<u64>::field_type()
    }
}

impl From<LockTicket> for Vec<u64> {
    fn from(ticket: LockTicket) -> Self {
        vec![ticket.session, ticket.number, ticket.delay_ms]
    }
}

impl TryFrom<Vec<u64>> for LockTicket {
    type Error = &'static str;

    fn try_from(numbers: Vec<u64>) -> Result<Self, Self::Error> {
        let [session, number, delay_ms] = numbers.try_into().map_err(|_| "a ticket has three numbers")?;
        Ok(Self { session, number, delay_ms })
    }
}

/// A node that has the task of a singleton, in table `tabularaft_singleton`.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(
    table = "tabularaft_singleton",
    kind = "ordered-set",
    copy = "ram",
    owned,
    read_only,
    crate = "tabularaft_schema"
)]
#[non_exhaustive]
pub struct SingletonRecord {
    /// The singleton.
    #[key]
    pub name: String,
    /// The node.
    #[key]
    pub node: NodeName,
    /// The role that the node must have to run it.
    pub role: Option<String>,
    /// Whether it runs where the leader is.
    pub on_leader: bool,
    /// The node's services are stopped: it drains, is down, or shuts down.
    pub paused: bool,
}

/// The node to which an operator has moved a singleton, in table `tabularaft_pin`.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(table = "tabularaft_pin", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[non_exhaustive]
pub struct PinRecord {
    /// The singleton.
    #[key]
    pub name: String,
    /// It runs there whenever that node is eligible.
    pub node: NodeName,
}

/// How far a periodic job has come, in table `tabularaft_job`.
#[derive(Debug, Clone, PartialEq, Eq, Record, Serialize, Deserialize)]
#[record(table = "tabularaft_job", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[non_exhaustive]
pub struct JobRecord {
    /// The job.
    #[key]
    pub name: String,
    /// No run that was due at or before this time begins any more. Milliseconds since 1970.
    pub done_unix_ms: u64,
}

/// The name of the lock that the running instance of a singleton holds.
pub fn singleton_lock(name: &str) -> String {
    format!("{}singleton/{name}", TableName::RESERVED_PREFIX)
}
