//! A connection's messages of QoS 0 that are still on their way to other brokers.
//!
//! A link keeps its order, so the connection need not wait for them. It does wait before anything could pass them on another way:
//! a copy in a queue, its will, or the messages of the client's next connection.

use parking_lot::Mutex;
use tabularaft::NodeName;

use crate::routing::forwarder::Receipt;

/// The receipt of the last message to each broker.
#[derive(Default)]
pub(crate) struct UnconfirmedMessages(Mutex<Vec<(NodeName, Receipt)>>);

impl UnconfirmedMessages {
    pub(super) fn note(&self, to: &NodeName, receipt: Receipt) {
        let mut receipts = self.0.lock();
        if let Some((_, last)) = receipts.iter_mut().find(|(node, _)| node == to) {
            *last = receipt;
            return;
        }

        // Brokers come and go during a long connection. A receipt is empty until it has its outcome.
        receipts.retain(|(_, receipt)| receipt.is_empty());
        receipts.push((to.clone(), receipt));
    }

    /// Waits until each broker has the messages, or is unreachable.
    pub(crate) async fn until_confirmed(&self) {
        let receipts = std::mem::take(&mut *self.0.lock());
        for (_, receipt) in receipts {
            let _ = receipt.await;
        }
    }
}
