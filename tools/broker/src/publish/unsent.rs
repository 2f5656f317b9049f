//! Retained messages that may be stored, although their connection has failed before all subscribers had them.
//!
//! For example, the leader commits a message, and the publisher's broker is cut off before it learns of the commit. Nobody
//! repeats a message of QoS 0, so its subscribers would keep the value before it.

use std::sync::Arc;

use parking_lot::Mutex;

use super::fan_out::{Publication, publish_own};
use crate::broker::Broker;
use crate::mqtt::message::Message;
use crate::routing::service::Stamp;
use crate::status::Quorum;
use crate::store::retained::{self, Broadcast};

/// The messages of one connection's last batch, for each attempt to commit them.
#[derive(Default)]
pub(crate) struct UnsentRetained(Mutex<Vec<(Broadcast, Vec<Arc<Message>>)>>);

impl UnsentRetained {
    pub(super) fn note_commit(&self, broadcast: &Broadcast, messages: &[Arc<Message>]) {
        self.0.lock().push((broadcast.clone(), messages.to_vec()));
    }

    /// From now on some subscribers may have the messages, and only QoS 1 allows a message twice.
    pub(super) fn note_fan_out(&self) {
        self.0.lock().iter_mut().for_each(|(_, messages)| messages.retain(|message| message.qos == 1));
    }

    pub(crate) fn clear(&self) {
        *self.0.lock() = Vec::new();
    }

    /// Publishes the messages that are still retained, except those that the client of a durable session repeats.
    /// The connection must have released its client id, so that no commit of the messages can follow.
    pub(crate) async fn publish(&self, broker: &Broker, is_durable: bool) {
        let attempts = std::mem::take(&mut *self.0.lock());
        for (broadcast, mut messages) in attempts {
            broker.status.until(Quorum::Present).await;
            // The index is read first, so it is below the commit of any message that replaces these messages.
            let stamp = Stamp::at(broker.node.applied(), false);
            messages.retain(|message| {
                (message.qos == 0 || !is_durable)
                    && retained::is_current(&broker.node, &message.topic, &broadcast) == Ok(true)
            });

            let batch = messages.into_iter().map(|message| Publication::new(message, None).stamped(stamp));
            Box::pin(publish_own(broker, batch.collect())).await;
        }
    }
}
