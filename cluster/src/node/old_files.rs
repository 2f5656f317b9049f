//! Files whose history differs from the cluster's. They may have the only copy of acknowledged writes, so a join keeps them.

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_store::{Removal, Retired};

use super::shared::NodeShared;
use super::storage::NodeStorage;

/// Persistent: the beginning of the reason in the identity file. Older releases take such a node for a removed node.
pub(crate) const STOPPED_FOR_OLD_FILES: &str = "stopped for its old files";

/// Persistent: the same for the second of two nodes on copies of one data directory.
pub(crate) const REFUSED_AS_COPY: &str = "refused, because";

/// Whether the node has only yielded to another node. No cluster has removed it, so an operator may choose its history.
pub(crate) fn has_yielded(removal: &Removal) -> bool {
    is_for_old_files(removal) || removal.reason.starts_with(REFUSED_AS_COPY)
}

fn is_for_old_files(removal: &Removal) -> bool {
    removal.reason.starts_with(STOPPED_FOR_OLD_FILES)
}

impl NodeStorage {
    /// The text names both sides, and the commands.
    pub(crate) fn why_stopped_for_old_files(&self) -> Option<String> {
        self.identity()?.removed.filter(is_for_old_files).map(|removal| removal.reason)
    }

    /// As [`NodeStorage::discard`], but only an operator deletes the files.
    pub(crate) fn keep_old_files(&self, retired: Option<&Retired>) -> Result<(), StartError> {
        let Some((dir, retired)) = self.dir().zip(retired) else { return Ok(()) };

        dir.keep_old_files(retired, runtime::unix_ms())?;
        self.sweep_discarded();
        Ok(())
    }
}

impl NodeShared {
    /// Whether a peer has shown that this node's files are restored, or contradict the leader's log.
    pub(crate) fn has_old_files(&self) -> bool {
        self.storage.why_stopped_for_old_files().is_some()
            || self.storage.identity().is_some_and(|identity| identity.outdated.is_some())
            || self.replica().is_some_and(|replica| replica.contradicted_by.borrow().is_some())
    }
}
