//! Detects that this node has applied entries which the quorum does not have.
//!
//! Entries of ram tables are acknowledged before they are synced. When all voters lose power, they lose such
//! entries, and the next leader writes others at the same indexes. A node outside the quorum that kept running has
//! already applied the old ones:
//!
//! ```text
//! n1, n2 and n3 vote; n4 does not, and has applied entry 7 of term 1, which no voter has synced
//! -> n1, n2 and n3 lose power, n1 is elected in term 2 and writes another entry 7
//! unsafe: n4 skips 7, since it is committed there -> serves rows that never were, gives copies of them, is promoted
//! safe:   n4 finds that its entry 7 is of another term -> it copies its tables again, under a new id
//! ```
//!
//! openraft assumes that committed entries are the same on all nodes. Index and term identify an entry: votes are
//! synced, so a term has one leader, which writes one entry per index, after the same preceding entries on every
//! node.

use std::cmp::Ordering;
use std::sync::Arc;

use openraft::raft::AppendEntriesRequest;
use tabularaft_store::log::RaftLog;
use tabularaft_store::{Position, Store};

use super::types::{LogId, TypeConfig, Vote, position};
use crate::base::simulation::{self, Mutation};
use crate::findings::Findings;

/// Compares what leaders send with what this node holds.
pub(super) struct DivergenceCheck {
    store: Arc<Store>,
    log: RaftLog,
    findings: Arc<Findings>,
}

impl DivergenceCheck {
    pub(super) fn new(store: Arc<Store>, log: RaftLog, findings: Arc<Findings>) -> Self {
        Self { store, log, findings }
    }

    /// Records the leader's term in the store, before its entries are applied.
    pub(super) fn note_leader(&self, vote: &Vote) {
        self.store.note_leader(vote.leader_id.term);
    }

    /// Whether the entries contradict what this node has applied. If so, `contradicted_by` receives the leader.
    pub(super) fn contradicts_entries(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        // A node with an entry of the leader's term also has every entry that the leader had before it.
        if self.log.bounds().last.is_some_and(|last| last.term >= request.vote.leader_id.term) {
            return false;
        }
        let entries = request.entries.iter().map(|entry| &entry.log_id);
        let contradicts =
            request.prev_log_id.iter().chain(entries).any(|id| self.compare(position(id)).is_ne());
        contradicts && self.note(request.vote.leader_id.voted_for)
    }

    /// As [`DivergenceCheck::contradicts_entries`], for the last entry of a snapshot.
    pub(super) fn contradicts_snapshot(&self, leader: u64, last: Option<&LogId>) -> bool {
        // An own entry of a later term is no contradiction here: the sender may be behind.
        last.is_some_and(|id| self.compare(position(id)).is_lt()) && self.note(leader)
    }

    /// Compares the term of the entry that this node has applied at this index. Equal if no difference is known.
    fn compare(&self, theirs: Position) -> Ordering {
        let applied = self.store.view().applied().max(self.log.committed());
        if applied.is_none_or(|applied| theirs.index > applied.index) {
            return Ordering::Equal;
        }

        match self.log.position_at(theirs.index) {
            Some(own) => own.term.cmp(&theirs.term),
            // A purged entry has the term of the last purged one, or an earlier term.
            None if self.log.bounds().purged.is_some_and(|purged| purged.term < theirs.term) => {
                Ordering::Less
            }
            None => Ordering::Equal,
        }
    }

    fn note(&self, leader: u64) -> bool {
        if simulation::has(Mutation::DivergenceUnchecked) {
            return false;
        }
        simulation::mark!("node that had applied what the quorum forgot");
        self.findings.contradicted_by.send_replace(Some(leader));
        true
    }

    /// Whether the last entry of this node's log is of this term.
    pub(super) fn ends_in(&self, term: u64) -> bool {
        self.log.bounds().last.is_some_and(|last| last.term == term)
    }
}
