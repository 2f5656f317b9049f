//! What a node notes in its identity about its place in the cluster.

use tabularaft_engine::base::runtime;
use tabularaft_store::{Identity, IdentityError, Removal};

use super::NodeStorage;

impl NodeStorage {
    /// Notes that the data of this node is an older copy, which lacks entries that the node acknowledged. The next
    /// start gets a higher number than every start that the asked member knows of.
    pub(crate) fn note_outdated(&self, newest_start: u64, term: u64) {
        self.change(|identity| {
            identity.start = identity.start.max(newest_start);
            identity.crash_pending = true;
            identity.outdated = identity.outdated.max(Some(term));
        });
    }

    /// Notes that the cluster which this node founded when it left is meant to serve.
    pub(crate) fn clear_left(&self) {
        self.change(|identity| identity.left = false);
    }

    /// Notes that no other cluster's member list shows that this node has lost its data. A node that was stopped stays so.
    pub(crate) fn forget_unasked_founding(&self) {
        if self.identity().is_some_and(|identity| identity.founded_unasked && identity.removed.is_none()) {
            self.change(|identity| identity.founded_unasked = false);
        }
    }

    pub(crate) fn mark_removed(&self, reason: String) {
        let removal = Removal { at_unix_ms: runtime::unix_ms(), reason };
        self.change(|identity| identity.removed = Some(removal));
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Identity)) {
        if let Err(error) = self.try_change(change) {
            tracing::error!(%error, "the identity file was not written");
        }
    }

    /// Changes the identity on disk, if there is one, and only after that in memory.
    pub(super) fn try_change(&self, change: impl FnOnce(&mut Identity)) -> Result<(), IdentityError> {
        let dir = self.dir();
        self.identity.change(|identity| match (dir, identity) {
            (Some(dir), Some(identity)) => identity.change(&dir, change),
            (None, Some(identity)) if self.diskless => {
                change(identity);
                Ok(())
            }
            _ => Ok(()),
        })
    }
}
