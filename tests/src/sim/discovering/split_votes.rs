//! Finds the elections that nobody has won.

use std::collections::BTreeSet;

/// The terms of a run, as the nodes have shown them.
#[derive(Default)]
pub(super) struct SplitVotes {
    /// A leader that is cut off enters a term alone, without an election.
    shared_terms: BTreeSet<u64>,
    led_terms: BTreeSet<u64>,
}

impl SplitVotes {
    /// Takes the term of each running node, and whether the node leads in that term.
    pub(super) fn observe(&mut self, nodes: &[(u64, bool)]) {
        for &(term, leads) in nodes {
            if leads {
                self.led_terms.insert(term);
            }
            if term > 0 && nodes.iter().filter(|(other, _)| *other == term).count() > 1 {
                self.shared_terms.insert(term);
            }
        }
    }

    /// The most terms in a row that several nodes have entered, and that have had no leader.
    pub(super) fn most_in_a_row(&self) -> u64 {
        let is_split = |term: &u64| self.shared_terms.contains(term) && !self.led_terms.contains(term);
        let streaks = self.shared_terms.iter().map(|&first| (first..u64::MAX).take_while(is_split).count());
        streaks.max().unwrap_or_default() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shared_term_without_a_leader_is_a_split_vote() {
        let mut votes = SplitVotes::default();
        votes.observe(&[(1, false), (1, false), (0, false)]);
        votes.observe(&[(1, true), (1, false), (1, false)]);
        votes.observe(&[(2, false), (3, true), (3, false)]);
        assert_eq!(votes.most_in_a_row(), 0);

        for term in [4, 6, 7] {
            votes.observe(&[(term, false), (term, false)]);
        }
        assert_eq!(votes.most_in_a_row(), 2);
    }
}
