//! The calls between brokers.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft::{LogIndex, NodeName};

use crate::clients::jobs::{Job, LoanId};
use crate::mqtt::message::{Message, Terms};
use crate::mqtt::stamp::Stamp;
use crate::mqtt::topic::{Filter, Interest};
use crate::store::tables::Channel;

/// The group in which each broker registers.
pub(crate) const SERVICE: &str = "mqtt_broker";
/// The key of a broker's address for clients in its registration.
pub(crate) const SERVER_REFERENCE: &str = "server_reference";

tabularaft::interface! {
    pub(crate) struct Peer, version 2 {
        /// Hands messages to the broker's clients.
        DELIVER: fn deliver(Shipment) -> Result<Delivered, String>, idempotent;
        /// Answers when the broker has applied this index.
        AWAIT_INDEX: fn await_index(LogIndex) -> Result<(), String>, idempotent;
        /// Answers when these broadcasts have ended, with an index that has what they have queued.
        AWAIT_BROADCASTS: fn await_broadcasts(Vec<u64>) -> Result<LogIndex, String>, idempotent;
        /// Answers when the named broker has all messages that were routed to it before this call.
        AWAIT_BACKLOG: fn await_backlog(NodeName) -> Result<(), String>, idempotent;
        /// Closes a connection. Answers whether it was there, once it has released its client id.
        EVICT: fn evict(Channel) -> Result<bool, String>, idempotent;
    }
}

/// A link has one batch in flight, so its `number` is enough to recognise one that is sent again.
#[derive(Serialize, Deserialize)]
pub(crate) struct Shipment {
    pub(crate) link: u64,
    pub(crate) number: u64,
    #[serde(with = "packed")]
    pub(crate) parcels: Vec<Parcel>,
    /// The sender has kept parcels without waiting for the receiver. Other brokers may have done so too.
    pub(crate) is_late: bool,
    /// How often this link has dropped messages.
    pub(crate) gaps: u64,
}

/// Parcels travel without the names of their fields, which are longer than a usual message. So a change of [`Parcel`] needs
/// a new version of [`Peer`].
mod packed {
    use bytes::Bytes;
    use serde::{Deserialize as _, Deserializer, Serializer, de, ser};

    use super::Parcel;

    pub(super) fn serialize<S: Serializer>(parcels: &[Parcel], serializer: S) -> Result<S::Ok, S::Error> {
        let room = Vec::with_capacity(parcels.iter().map(Parcel::bytes).sum());
        serializer.serialize_bytes(&postcard::to_io(parcels, room).map_err(ser::Error::custom)?)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Parcel>, D::Error> {
        postcard::from_bytes(&Bytes::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Parcel {
    pub(crate) message: Arc<Message>,
    pub(crate) to: Recipients,
    /// It follows the queued messages of its sessions below this logical time.
    pub(crate) after: u64,
    /// The shared subscription of a job.
    pub(crate) share: Option<Arc<Filter>>,
    /// `None` without a quorum, and if no client has just sent the message.
    pub(crate) stamp: Option<Stamp>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Delivered {
    /// For each parcel.
    pub(crate) taken: Vec<bool>,
    /// The jobs of this link that need no copy any more.
    pub(crate) ended_loans: Vec<LoanId>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Recipients {
    /// All whose subscriptions the node's routes stand for.
    Subscribers,
    /// One member of a shared subscription.
    Member(Interest),
    /// Durable sessions, at QoS 0.
    Sessions(Vec<(u64, Terms)>),
}

impl Parcel {
    pub(crate) fn new(message: &Arc<Message>, to: Recipients) -> Self {
        Self { message: Arc::clone(message), to, after: 0, share: None, stamp: None }
    }

    pub(crate) fn job(&self) -> Option<Job> {
        Some(Job::new(Arc::clone(&self.message), self.share.clone()?, None))
    }

    /// Whether the sender keeps a copy until the member has acknowledged it.
    pub(crate) fn is_lent(&self) -> bool {
        self.share.is_some() && self.message.qos > 0
    }

    pub(crate) fn bytes(&self) -> usize {
        let share = |share: &Filter| share.pattern.len() + share.group.as_ref().map_or(0, String::len);
        self.message.bytes()
            + self.share.as_deref().map_or(0, share)
            + match &self.to {
                Recipients::Subscribers => 0,
                Recipients::Member(route) => route.bytes(),
                Recipients::Sessions(sessions) => size_of_val(sessions.as_slice()),
            }
    }
}
