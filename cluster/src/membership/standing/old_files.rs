//! Files whose history differs from the cluster's. They may have the only copy of acknowledged writes, so a join keeps them.

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_store::Retired;

use super::history::other_leader::sole_voter;
use super::node_standing::NodeStanding;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;
use crate::node::storage::NodeStorage;

/// Whether a join for this reason keeps the node's present files for an operator. To be asked before the replica stops.
pub(crate) fn are_kept(node: &NodeShared, reason: Reason) -> bool {
    NodeStanding::of(node).has_old_files() || (reason == Reason::Rejoin && sole_voter(node).is_some())
}

/// As [`NodeStorage::discard`], but only an operator deletes the files.
pub(crate) fn keep(storage: &NodeStorage, retired: Option<&Retired>) -> Result<(), StartError> {
    let Some((dir, retired)) = storage.dir().zip(retired) else { return Ok(()) };

    dir.keep_old_files(retired, runtime::unix_ms())?;
    storage.sweep_discarded();
    Ok(())
}
