//! Refuses a copy whose source has applied entries that the quorum has lost; see `raft/divergence.rs`.
//!
//! A learner in Raft knows when it may be such a source. A member outside Raft, as after a failed sync, cannot know.
//! So the receiver looks for the source's last applied entry in its own log.

use tabularaft_store::log::RaftLog;
use tabularaft_store::{CatchUp, Position};

use super::Replica;
use crate::base::simulation::{self, Mutation};
use crate::transfer::{CopyError, OpenedCopy};

/// Returns the source, or closes its view.
pub(super) async fn check(replica: &Replica, source: OpenedCopy) -> Result<OpenedCopy, CopyError> {
    let refusal = match CatchUp::position_of(&source.meta) {
        Ok(Some(applied)) if !may_be_in_history(&replica.log, applied, replica.term()) => CopyError::Failed {
            address: source.address.clone(),
            why: format!(
                "its last entry, {} of term {}, is not in this node's log: its data may differ from that of the voters",
                applied.index, applied.term
            ),
        },
        Ok(_) => return Ok(source),
        Err(error) => error.into(),
    };

    source.close().await;
    Err(refusal)
}

fn may_be_in_history(log: &RaftLog, applied: Position, leaders_term: u64) -> bool {
    if applied.term >= leaders_term || simulation::has(Mutation::SourceHistoryUnchecked) {
        return true;
    }

    // Only a log with an entry of the leader is sure to have all earlier entries of the leader, and no other entries.
    let bounds = log.bounds();
    if bounds.last.is_none_or(|last| last.term < leaders_term) {
        return false;
    }

    match log.position_at(applied.index) {
        Some(own) => own == applied,
        // The holder of a last copy may have been away for longer than the log is kept.
        None => {
            bounds.purged.is_some_and(|purged| purged.index > applied.index && purged.term >= applied.term)
        }
    }
}
