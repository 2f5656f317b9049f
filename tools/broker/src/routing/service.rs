//! The calls between brokers.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft::LogIndex;

use crate::mqtt::message::{Message, Terms};
use crate::mqtt::topic::Interest;
use crate::store::tables::Channel;

/// The group in which each broker registers.
pub(crate) const SERVICE: &str = "mqtt_broker";
/// The key of a broker's address for clients in its registration.
pub(crate) const SERVER_REFERENCE: &str = "server_reference";

tabularaft::interface! {
    pub(crate) struct Peer, version 1 {
        /// Answers for each message whether it was taken.
        FORWARD: fn forward(Batch) -> Result<Vec<bool>, String>, idempotent;
        /// Answers when the broker has applied this index.
        AWAIT_INDEX: fn await_index(LogIndex) -> Result<(), String>, idempotent;
        /// Closes a connection. Answers whether it was there, once it has released its client id.
        EVICT: fn evict(Channel) -> Result<bool, String>, idempotent;
    }
}

/// A link has one batch in flight, so its `number` is enough to recognise one that is sent again.
#[derive(Serialize, Deserialize)]
pub(crate) struct Batch {
    pub(crate) link: u64,
    pub(crate) number: u64,
    pub(crate) envelopes: Vec<Envelope>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Envelope {
    pub(crate) message: Arc<Message>,
    pub(crate) to: Recipients,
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

impl Envelope {
    pub(crate) fn bytes(&self) -> usize {
        self.message.bytes()
            + match &self.to {
                Recipients::Subscribers => 0,
                Recipients::Member(route) => route.bytes(),
                Recipients::Sessions(sessions) => size_of_val(sessions.as_slice()),
            }
    }
}
