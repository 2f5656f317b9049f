//! A node's identity in memory, which readers get without waiting for the disk.

use parking_lot::Mutex;
use tabularaft_store::Identity;

/// A change may write a file, or open and compact the database, which takes minutes. Handshakes and health checks read the
/// identity on the threads of a runtime meanwhile, so they get a copy from before the change.
pub(super) struct IdentityCell {
    /// Locked for a whole change, so that changes take turns.
    newest: Mutex<Option<Identity>>,
    /// Never locked during I/O.
    published: Mutex<Option<Identity>>,
}

impl IdentityCell {
    pub(super) fn new(identity: Option<Identity>) -> Self {
        Self { published: Mutex::new(identity.clone()), newest: Mutex::new(identity) }
    }

    /// The identity as the last finished change has left it.
    pub(super) fn get(&self) -> Option<Identity> {
        self.published.lock().clone()
    }

    pub(super) fn set(&self, identity: Option<Identity>) {
        self.change(|newest| *newest = identity);
    }

    /// Publishes the identity also if `change` returns an error, because the file may have changed before the error.
    pub(super) fn change<T>(&self, change: impl FnOnce(&mut Option<Identity>) -> T) -> T {
        let mut newest = self.newest.lock();
        let outcome = change(&mut newest);

        // Before `newest` is unlocked, so that the changes are published in their order.
        self.published.lock().clone_from(&newest);
        outcome
    }
}
