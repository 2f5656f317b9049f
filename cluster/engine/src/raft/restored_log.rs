//! Detects at each message of a leader that this node has acknowledged more entries than the node knows of.
//!
//! The node then runs on restored files, or its machine has returned to a snapshot with its memory (`rollback/mod.rs`). A start
//! asks the members for the first case (`membership/standing/incarnation_check.rs`). But only the leader knows what the node has
//! acknowledged, and the leader may answer too late, or have joined after the copy was made.

use parking_lot::Mutex;
use tabularaft_store::Position;

/// Compares what this node knows of its acknowledgements with what a leader knows of them.
pub(super) struct RestoredLogCheck {
    /// Leaders of earlier terms are not checked.
    from_term: u64,
    /// The end of the log at the start, or the newest entry that this node has acknowledged since.
    acknowledged: Mutex<Option<Position>>,
}

impl RestoredLogCheck {
    /// `complete_until` is the end of the log, unless the log is empty or is known to have lost entries. `voted_term` is the
    /// term of the saved vote.
    pub(super) fn new(complete_until: Option<Position>, voted_term: u64) -> Self {
        let from_term = match complete_until {
            // The leader of the voted term may have truncated the entries of earlier leaders.
            Some(_) => voted_term,
            // A vote is synced before the first acknowledgement, so only later leaders know of no lost entry.
            None => voted_term.saturating_add(1),
        };
        Self { from_term, acknowledged: Mutex::new(complete_until) }
    }

    /// To be called before the acknowledgement leaves.
    pub(super) fn note_acknowledged(&self, entry: Option<Position>) {
        let mut acknowledged = self.acknowledged.lock();
        *acknowledged = entry.max(*acknowledged);
    }

    /// Whether the leader of this term names an acknowledgement that this node has forgotten.
    pub(super) fn has_forgotten(&self, term: u64, acknowledged: Option<Position>) -> bool {
        term >= self.from_term && acknowledged > *self.acknowledged.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64) -> Option<Position> {
        Some(Position::new(2, index))
    }

    #[test]
    fn each_message_of_a_leader_counts_unless_the_leader_was_deposed_before_the_start() {
        let check = RestoredLogCheck::new(entry(5), 3);
        assert!(check.has_forgotten(3, entry(6)) && check.has_forgotten(4, entry(6)));
        assert!(!check.has_forgotten(3, entry(5)));
        assert!(!check.has_forgotten(2, entry(9)), "the next leader has truncated the log");

        check.note_acknowledged(entry(9));
        check.note_acknowledged(entry(7));
        assert!(!check.has_forgotten(3, entry(9)), "acknowledged since the start");
        assert!(check.has_forgotten(3, entry(10)));
    }

    #[test]
    fn after_a_crash_only_the_leaders_of_later_terms_count() {
        let check = RestoredLogCheck::new(None, 3);
        assert!(!check.has_forgotten(3, entry(9)));
        assert!(!check.has_forgotten(4, None));
        assert!(check.has_forgotten(4, entry(9)));
    }
}
