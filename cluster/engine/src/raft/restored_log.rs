//! Detects at the first message of a leader that this node's log was restored from an older copy.
//!
//! A start asks the members for that (`membership/standing/incarnation_check.rs`). But only the leader knows what the node has
//! acknowledged, and it may answer too late, or have joined after the copy was made.

use parking_lot::Mutex;
use tabularaft_store::Position;

use crate::base::simulation::{self, Mutation};

/// Compares the log that this node started with to what it has acknowledged before.
pub(super) struct RestoredLogCheck {
    /// The end of the log at the start. `None`: the log is empty, or is known to have lost entries.
    last: Option<Position>,
    verdict: Mutex<Verdict>,
}

#[derive(Clone, Copy)]
enum Verdict {
    /// Leaders of earlier terms are not checked: the node may have acknowledged more to them since its start, or a
    /// later leader may have truncated their entries.
    Open { from_term: u64 },
    /// The leader of this term has shown that entries are missing.
    Outdated { term: u64 },
}

impl RestoredLogCheck {
    /// `voted_term` is the term of the saved vote.
    pub(super) fn new(last: Option<Position>, voted_term: u64) -> Self {
        let last = last.filter(|_| !simulation::has(Mutation::CopiesTrusted));
        Self { last, verdict: Mutex::new(Verdict::Open { from_term: voted_term }) }
    }

    /// Call it before the node acknowledges anything to this leader.
    pub(super) fn note_leader(&self, term: u64, acknowledged: Option<Position>) {
        let mut verdict = self.verdict.lock();
        if matches!(*verdict, Verdict::Open { from_term } if term >= from_term) {
            *verdict = match self.last.is_some() && self.last < acknowledged {
                true => Verdict::Outdated { term },
                false => Verdict::Open { from_term: term.saturating_add(1) },
            };
        }
    }

    /// The term of the leader that has shown that entries are missing.
    pub(super) fn outdated_in(&self) -> Option<u64> {
        match *self.verdict.lock() {
            Verdict::Open { .. } => None,
            Verdict::Outdated { term } => Some(term),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The node voted in term 3, and its log ends at index 5 of term 2. Each message has the term of its leader and
    /// the acknowledged index.
    fn after(messages: &[(u64, u64)]) -> Option<u64> {
        let check = RestoredLogCheck::new(Some(Position::new(2, 5)), 3);
        for (term, index) in messages {
            check.note_leader(*term, Some(Position::new(2, *index)));
        }
        check.outdated_in()
    }

    #[test]
    fn the_first_message_of_each_leader_counts_unless_it_was_deposed_before_the_start() {
        assert_eq!(after(&[(3, 6)]), Some(3));
        assert_eq!(after(&[(3, 5), (3, 9)]), None, "acknowledged since the start");
        assert_eq!(after(&[(2, 9)]), None, "the next leader has truncated the log");
        assert_eq!(after(&[(3, 5), (4, 9)]), Some(4), "a stale leader came first");
        assert_eq!(after(&[(3, 6), (4, 1)]), Some(3), "the verdict is final");
    }
}
