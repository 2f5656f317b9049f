//! Which followers have accepted this leader since a linearizable read began.
//!
//! openraft credits an answer to every append that ends at the same entry, also to one that was sent after it:
//!
//! ```text
//! unsafe: n2 answers entry 7 -> n1 is paused, and deposed -> a read begins -> n1 sends its commit index -> the answer counts
//! safe:   ... -> n1 sends its commit index -> the answer is to an append from before the read, and does not count
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tabularaft_schema::NodeId;

/// When an append was sent, or a read began.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stamp {
    pub(super) term: u64,
    /// How many reads had begun.
    pub(super) round: u64,
}

#[derive(Default)]
pub(super) struct Confirmations {
    round: AtomicU64,
    /// The latest append that each follower has answered without a higher vote.
    accepted: Mutex<BTreeMap<NodeId, Stamp>>,
}

impl Confirmations {
    /// The round of a read that begins now.
    pub(super) fn begin_read(&self) -> u64 {
        self.round.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// For an append that is sent after this call.
    pub(super) fn stamp(&self, term: u64) -> Stamp {
        Stamp { term, round: self.round.load(Ordering::SeqCst) }
    }

    pub(super) fn note(&self, follower: NodeId, sent: Stamp) {
        let mut accepted = self.accepted.lock();
        let latest = accepted.entry(follower).or_insert(sent);
        *latest = sent.max(*latest);
    }

    /// Whether a majority of each set of voters has accepted the leader since the read began.
    pub(super) fn confirm(&self, read: Stamp, leader: NodeId, voters: &[BTreeSet<NodeId>]) -> bool {
        let accepted = self.accepted.lock();
        let is_since = |sent: &Stamp| sent.term == read.term && sent.round >= read.round;
        let confirms = |voter: &&NodeId| **voter == leader || accepted.get(voter).is_some_and(is_since);
        voters.iter().all(|set| set.iter().filter(confirms).count() > set.len() / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_later_appends_of_the_same_term_to_a_majority_of_each_set_confirm_a_read() {
        let all = Confirmations::default();
        let voters = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4])];
        let earlier = all.stamp(5);
        let read = Stamp { term: 5, round: all.begin_read() };
        for (follower, sent) in
            [(3, earlier), (3, all.stamp(6)), (9, all.stamp(5)), (2, all.stamp(5)), (2, earlier)]
        {
            all.note(follower, sent);
            assert!(!all.confirm(read, 1, &voters));
        }
        all.note(4, all.stamp(5));
        assert!(all.confirm(read, 1, &voters));
    }
}
