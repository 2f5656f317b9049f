//! Which entries a history has, in a few positions.
//!
//! A term has one leader, and each log has that leader's entries from the first entry on. So the ends of the terms tell
//! where two logs part:
//!
//! ```text
//! the cluster   term 1: 1..=7    term 2: 8..=9
//! a learner     term 1: 1..=10                    -> both have entry 7, and the cluster lacks the learner's 8 to 10
//! ```

use serde::{Deserialize, Serialize};
use tabularaft_store::Position;
use tabularaft_store::log::RaftLog;

/// More elections than that rarely lie between the loss of entries and the rejoin.
const TERMS_MAX: usize = 16;

/// The first and the last entry that a log has of each of its last terms.
///
/// Wire format, as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct TermBounds(Vec<Position>);

impl TermBounds {
    /// Of the entries up to this index. Reads no disk.
    pub(crate) fn of(log: &RaftLog, upto: u64) -> Self {
        Self::of_positions(|index| log.position_at(index), upto)
    }

    fn of_positions(position_at: impl Fn(u64) -> Option<Position>, upto: u64) -> Self {
        let mut bounds = Vec::new();
        let mut next = position_at(upto);

        while let Some(last) = next.filter(|_| bounds.len() < 2 * TERMS_MAX) {
            let (mut low, mut first) = (0, last.index);
            while low < first {
                let middle = low.midpoint(first);
                match position_at(middle) {
                    Some(position) if position.term == last.term => first = middle,
                    _ => low = middle + 1,
                }
            }

            bounds.extend([last, Position::new(last.term, first)]);
            next = first.checked_sub(1).and_then(&position_at);
        }
        Self(bounds)
    }

    /// Whether this history is known to have another entry at that index.
    pub(crate) fn contradicts(&self, entry: Position) -> bool {
        self.0.iter().any(|own| {
            (own.term > entry.term && own.index <= entry.index)
                || (own.term < entry.term && own.index >= entry.index)
        })
    }

    /// The highest index up to which both histories are known to be the same.
    pub(crate) fn last_common_index(&self, other: &Self) -> Option<u64> {
        let pairs = self.terms().flat_map(|own| other.terms().map(move |theirs| (own, theirs)));

        // Voters that were rolled back together use a term again, at other indexes.
        let common =
            pairs.filter(|((_, own), (_, theirs))| own.term == theirs.term).filter_map(|(own, theirs)| {
                let last = own.1.index.min(theirs.1.index);
                (own.0.max(theirs.0) <= last).then_some(last)
            });
        common.max()
    }

    /// The first index and the last entry of each term. The oldest term may have begun before the log's first entry.
    fn terms(&self) -> impl Iterator<Item = (u64, Position)> + Clone {
        let count = self.0.len() / 2;
        let pairs = self.0.iter().step_by(2).zip(self.0.iter().skip(1).step_by(2)).enumerate();
        pairs.map(move |(age, (last, first))| (if age + 1 == count { 0 } else { first.index }, *last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is the term of one entry, or a dot for an entry that is purged.
    fn bounds(log: &str) -> TermBounds {
        let position_at = |index: u64| {
            let term = log.chars().nth(index as usize)?.to_digit(10)?;
            Some(Position::new(term.into(), index))
        };
        TermBounds::of_positions(position_at, log.len() as u64 - 1)
    }

    #[test]
    fn the_ends_of_the_terms_show_where_two_logs_part() {
        for (cluster, learner, common, is_contradicted) in [
            ("111122", "111", Some(2), false),
            ("111122", "1111", Some(3), false),
            ("111122", "11111", Some(3), true),
            ("111122", "11111111", Some(3), true),
            ("111133", "11122", Some(2), true),
            ("111113", "112", Some(1), true),
            ("111", "11111", Some(2), false),
            ("...122", ".....111", Some(3), true),
            ("....22", "111111", None, true),
            ("....22", "111", None, false),
            ("1144555", "1133344", Some(1), true),
        ] {
            let last = bounds(learner).0[0];
            let found =
                (bounds(cluster).last_common_index(&bounds(learner)), bounds(cluster).contradicts(last));
            assert_eq!(found, (common, is_contradicted), "{cluster} and {learner}");
        }
    }
}
