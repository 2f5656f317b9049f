//! A connection's messages of QoS 0 that are still on their way to other brokers.
//!
//! A link keeps its order, so the connection need not wait for them. It does wait before anything could pass them on another way:
//! a copy in a queue, its will, or the messages of the client's next connection.

use parking_lot::Mutex;
use tabularaft::NodeName;

use crate::routing::forwarder::{Forwarder, Receipt};

#[derive(Default)]
pub(crate) struct UnconfirmedMessages {
    /// Of the last message to each broker.
    receipts: Mutex<Vec<(NodeName, Receipt)>>,
    /// The broker to which the last batch has found the least room.
    pub(super) fullest_link: Mutex<Option<NodeName>>,
}

impl UnconfirmedMessages {
    pub(super) fn note(&self, to: &NodeName, receipt: Receipt) {
        let mut receipts = self.receipts.lock();
        if let Some((_, last)) = receipts.iter_mut().find(|(node, _)| node == to) {
            *last = receipt;
            return;
        }

        // Brokers come and go during a long connection. A receipt is empty until it has its outcome.
        receipts.retain(|(_, receipt)| receipt.is_empty());
        receipts.push((to.clone(), receipt));
    }

    /// How much the connection's links can take now, if its next messages go where the last ones went.
    pub(crate) fn room_bytes(&self, forwarder: &Forwarder) -> usize {
        self.fullest_link.lock().as_ref().map_or(usize::MAX, |to| forwarder.room_bytes(to))
    }

    /// Waits until each broker has the messages, or is unreachable.
    pub(crate) async fn until_confirmed(&self) {
        let receipts = std::mem::take(&mut *self.receipts.lock());
        for (_, receipt) in receipts {
            let _ = receipt.await;
        }
    }
}
