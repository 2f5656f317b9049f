//! Finds the elections that nobody has won.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The terms of a run, as the nodes have shown them.
#[derive(Default)]
pub(super) struct SplitVotes {
    /// When several nodes were first in each term. A leader that is cut off enters a term alone, without an election.
    shared_terms: BTreeMap<u64, u64>,
    led_terms: BTreeSet<u64>,
}

impl SplitVotes {
    /// Takes the term of each running node, and whether the node leads in that term.
    pub(super) fn observe(&mut self, now: u64, nodes: &[(u64, bool)]) {
        for &(term, leads) in nodes {
            if leads {
                self.led_terms.insert(term);
            }
            if term > 0 && nodes.iter().filter(|(other, _)| *other == term).count() > 1 {
                self.shared_terms.entry(term).or_insert(now);
            }
        }
    }

    /// Counts the terms that several nodes have entered in the period, and that have had no leader.
    pub(super) fn within(&self, period: &Range<u64>) -> u64 {
        let entered = self.shared_terms.iter().filter(|(_, since)| period.contains(since));
        entered.filter(|(term, _)| !self.led_terms.contains(term)).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shared_term_without_a_leader_is_a_split_vote() {
        let mut votes = SplitVotes::default();
        votes.observe(1, &[(1, false), (1, false), (0, false)]);
        votes.observe(2, &[(1, true), (1, false), (1, false)]);
        votes.observe(3, &[(2, false), (3, true), (3, false)]);
        assert_eq!(votes.within(&(0..10)), 0);

        votes.observe(4, &[(4, false), (4, false)]);
        assert_eq!(votes.within(&(0..10)), 1);
    }

    #[test]
    fn a_split_vote_counts_only_for_the_period_in_which_it_began() {
        let mut votes = SplitVotes::default();
        for (now, term) in [(10, 4), (20, 4), (21, 6), (22, 7)] {
            votes.observe(now, &[(term, false), (term, false)]);
        }

        assert_eq!([0..10, 10..20, 20..30].map(|period| votes.within(&period)), [0, 1, 2]);
    }
}
