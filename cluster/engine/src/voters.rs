//! The voters of a cluster: the only code that counts votes. A pure core.
//!
//! While the voters change, Raft's *joint configuration* has two sets, and every decision needs a majority of each. A majority
//! of their union is neither enough nor needed:
//!
//! ```text
//! {1, 2, 3} to {1, 2, 3, 4, 5}:   3, 4 and 5 are three of five, but commit nothing: they are one of the old three
//! {1, 2, 3} to {1, 2, 4}:         1 and 2 are two of four, and commit
//! ```

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::NodeId;

/// One set of voters, or the old and the new set of a joint configuration.
///
/// The default has no set, like a joiner that has received no membership yet. Nobody is a majority of unknown voters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Voters {
    sets: Vec<BTreeSet<NodeId>>,
}

/// The votes in one set of voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tally {
    pub have: usize,
    pub need: usize,
}

/// The size of the smallest majority in one set of voters.
pub fn majority_of(voters: usize) -> usize {
    voters / 2 + 1
}

impl Voters {
    /// Voters that do not change at present.
    pub fn new(voters: impl IntoIterator<Item = NodeId>) -> Self {
        Self { sets: vec![voters.into_iter().lean_collect()] }
    }

    /// The old set comes first.
    pub fn of_sets(sets: Vec<BTreeSet<NodeId>>) -> Self {
        Self { sets }
    }

    /// The sets in the form in which they are stored and sent.
    pub fn of_addresses(sets: &[BTreeMap<NodeId, String>]) -> Self {
        Self { sets: sets.iter().map(|set| set.keys().copied().lean_collect()).collect() }
    }

    pub fn sets(&self) -> &[BTreeSet<NodeId>] {
        &self.sets
    }

    /// The nodes that vote in any set. Ask these nodes, but count their answers with [`Self::has_majority`].
    pub fn all(&self) -> BTreeSet<NodeId> {
        self.sets.iter().flatten().copied().lean_collect()
    }

    pub fn is_unknown(&self) -> bool {
        self.sets.is_empty()
    }

    pub fn has(&self, node: NodeId) -> bool {
        self.sets.iter().any(|set| set.contains(&node))
    }

    /// Whether the node votes, and no other node does.
    pub fn is_only(&self, node: NodeId) -> bool {
        self.has(node) && self.sets.iter().flatten().all(|voter| *voter == node)
    }

    /// Whether the voters that count are a majority of each set.
    pub fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        self.tally(|set| set.iter().filter(|voter| counts(**voter)).count()).spare().is_some()
    }

    /// The votes in the set that is worst off. `votes_in` counts the votes of one set.
    pub fn tally(&self, votes_in: impl Fn(&BTreeSet<NodeId>) -> usize) -> Tally {
        let tallies = self.sets.iter().map(|set| Tally { have: votes_in(set), need: majority_of(set.len()) });
        let worst = tallies.min_by_key(|tally| tally.have as isize - tally.need as isize);

        worst.unwrap_or(Tally { have: 0, need: majority_of(0) })
    }

    /// The greatest value that a majority of each set has reached, such as a log position. `None` if the voters that have a
    /// value are no majority.
    pub fn reached_by_majority<T: Ord>(&self, value_of: impl Fn(NodeId) -> Option<T>) -> Option<T> {
        let reached = self.sets.iter().map(|set| {
            let mut values: Vec<_> = set.iter().filter_map(|voter| value_of(*voter)).map(Reverse).collect();
            values.lean_sort();
            values.into_iter().nth(majority_of(set.len()) - 1).map(|Reverse(value)| value)
        });

        // `None` is the least, so a set without a majority decides.
        reached.min().flatten()
    }
}

impl Tally {
    /// How many votes the majority can lose. `None`: the votes are no majority.
    pub fn spare(self) -> Option<usize> {
        self.have.checked_sub(self.need)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, btree_set, vec};
    use proptest::prelude::*;

    use super::*;

    const NODES: NodeId = 7;

    fn sets() -> impl Strategy<Value = Vec<BTreeSet<NodeId>>> {
        vec(btree_set(0..NODES, 0..6), 0..=2)
    }

    /// In each set, more voters agree than do not.
    fn outvotes(sets: &[BTreeSet<NodeId>], agreeing: &BTreeSet<NodeId>) -> bool {
        !sets.is_empty() && sets.iter().all(|set| (set & agreeing).len() > (set - agreeing).len())
    }

    fn groups() -> impl Iterator<Item = BTreeSet<NodeId>> {
        (0..1_u32 << NODES).map(|bits| (0..NODES).filter(|node| bits >> node & 1 == 1).collect())
    }

    #[test]
    fn a_majority_of_the_union_is_neither_enough_nor_needed() {
        let growing = Voters::of_sets(vec![[1, 2, 3].into(), [1, 2, 3, 4, 5].into()]);
        assert!(!growing.has_majority(|voter| voter >= 3));
        assert_eq!(growing.tally(|set| set.range(3..).count()), Tally { have: 1, need: 2 });

        let exchanging = Voters::of_sets(vec![[1, 2, 3].into(), [1, 2, 4].into()]);
        assert!(exchanging.has_majority(|voter| voter <= 2));
    }

    proptest! {
        #[test]
        fn a_majority_outvotes_the_rest_of_each_set(sets in sets(), agreeing in btree_set(0..NODES, 0..7)) {
            let voters = Voters::of_sets(sets.clone());
            prop_assert_eq!(voters.has_majority(|voter| agreeing.contains(&voter)), outvotes(&sets, &agreeing));
        }

        #[test]
        fn one_failure_more_than_the_spare_votes_can_end_the_majority(
            sets in sets(),
            running in btree_set(0..NODES, 0..7),
        ) {
            let fatal = groups().filter(|failed| !outvotes(&sets, &(&running - failed)));
            let fewest = fatal.map(|failed| failed.len()).min().unwrap();

            let tally = Voters::of_sets(sets).tally(|set| (set & &running).len());
            prop_assert_eq!(tally.spare(), fewest.checked_sub(1));
        }

        #[test]
        fn the_reached_value_is_the_greatest_that_has_a_majority(
            sets in sets(),
            values in btree_map(0..NODES, 0..5_u8, 0..7),
        ) {
            let at_least = |least: u8| values.iter().filter(|(_, it)| **it >= least).map(|(node, _)| *node).collect();
            let greatest = (0..5).rfind(|value| outvotes(&sets, &at_least(*value)));

            let reached = Voters::of_sets(sets).reached_by_majority(|voter| values.get(&voter).copied());
            prop_assert_eq!(reached, greatest);
        }

        #[test]
        fn the_only_voter_is_the_whole_union(sets in vec(btree_set(0..3_u64, 0..3), 0..=2), node in 0..3_u64) {
            let union: BTreeSet<_> = sets.iter().flatten().copied().collect();
            let voters = Voters::of_sets(sets);

            prop_assert_eq!(voters.is_only(node), union == BTreeSet::from([node]));
            prop_assert_eq!(voters.all(), union);
        }
    }
}
