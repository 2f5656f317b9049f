//! Whether the messages of the other brokers reach this broker.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tabularaft::NodeName;

#[derive(Default)]
pub(crate) struct IncomingLinks {
    /// The brokers from which new messages have come since the last look.
    heard: Mutex<BTreeSet<NodeName>>,
    broken: Mutex<Option<NodeName>>,
}

impl IncomingLinks {
    pub(crate) fn note_messages_from(&self, sender: &NodeName) {
        let mut heard = self.heard.lock();
        if !heard.contains(sender) {
            heard.insert(sender.clone());
        }
    }

    pub(crate) fn take_heard(&self) -> BTreeSet<NodeName> {
        std::mem::take(&mut self.heard.lock())
    }

    /// A broker that serves its publishers, and whose backlog for this broker does not arrive.
    pub(crate) fn broken(&self) -> Option<NodeName> {
        self.broken.lock().clone()
    }

    pub(crate) fn set_broken(&self, sender: Option<NodeName>) {
        *self.broken.lock() = sender;
    }
}
