//! Recognises leaders and candidates that cannot belong to this node's history; see decision 0053.
//!
//! Two histories may have entries of the same term at the same index, so a comparison of logs would not tell them apart.

use openraft::async_runtime::watch::WatchReceiver;

use super::handle::RaftHandle;
use super::types::Vote;
use crate::base::simulation::{self, Mutation};
use crate::voters::Voters;

impl RaftHandle {
    /// A term has one leader, and no other node is elected while this node is the only voter.
    pub(super) fn is_foreign(&self, theirs: &Vote) -> bool {
        let metrics = self.metrics.borrow_watched();
        let own = &metrics.vote;
        // Raft itself refuses an earlier term, and so tells a former leader of its end.
        if theirs.leader_id == own.leader_id || theirs.leader_id.term < own.leader_id.term {
            return false;
        }

        let is_second_leader =
            theirs.leader_id.term == own.leader_id.term && theirs.committed && own.committed;
        let is_only_voter = Voters::of_membership(metrics.membership_config.membership()).is_only(metrics.id);
        (is_second_leader || is_only_voter) && !simulation::has(Mutation::HistoriesUncompared)
    }
}
