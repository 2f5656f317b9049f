//! Tells the node's tasks that entries were applied.

use tabularaft_store::View;
use tokio::sync::watch;

/// Those who follow the system tables read the history of changes. They are also woken after this many bytes of other entries, so
/// that they stay within it.
const UNANNOUNCED_BYTES_MAX: usize = 128 * 1024;

/// The senders. Dropping them says that nothing more is applied.
pub(crate) struct AppliedSignals {
    /// The applied index.
    pub(crate) index: watch::Sender<u64>,
    /// Changes with the members or a system table. A task that waits for it is not woken by each write.
    pub(crate) system: watch::Sender<u64>,
    unannounced_bytes: usize,
}

impl AppliedSignals {
    pub(crate) fn at(index: u64) -> Self {
        Self { index: watch::Sender::new(index), system: watch::Sender::new(0), unannounced_bytes: 0 }
    }

    /// The view was published after entries of this size.
    pub(super) fn send(&mut self, view: &View, bytes: usize) {
        self.unannounced_bytes = self.unannounced_bytes.saturating_add(bytes);
        self.index.send_replace(view.applied_index().0);
        if self.unannounced_bytes > UNANNOUNCED_BYTES_MAX || *self.system.borrow() != view.system_changes() {
            self.unannounced_bytes = 0;
            self.system.send_replace(view.system_changes());
        }
    }

    /// The view does not follow from the one before.
    pub(crate) fn send_all(&mut self, view: &View) {
        self.send(view, usize::MAX);
    }
}
