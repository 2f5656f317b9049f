//! The reports of all observers, and which members are unreachable by them. A pure core.
//!
//! A member is reachable if a chain of answered probes leads to it from this node. So the probes of the other
//! observers are this node's indirect probes. A member is unreachable only when all observers that this node reaches
//! agree, and the report of an unreachable observer counts for nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::NodeId;
use tabularaft_store::Incarnation;

/// How many live members a node watches, and so how many live members watch it.
pub(crate) const SUBJECTS: usize = 9;

/// What one observer says. Wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObserverReport {
    /// The observer's start, and a count of its changes in that incarnation.
    version: (u64, u64),
    /// Whether each subject answers. An observer that is not fit lists itself as answering.
    pub links: BTreeMap<NodeId, bool>,
}

/// The newest known report of each observer. Wire format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matrix {
    pub reports: BTreeMap<NodeId, ObserverReport>,
}

impl Matrix {
    /// Sets this node's links. Returns whether they have changed.
    pub fn report(&mut self, own: Incarnation, mut links: BTreeMap<NodeId, bool>) -> bool {
        if self.is_unfit(own.node) {
            links.insert(own.node, true);
        }
        self.replace(own, links)
    }

    /// Sets whether the quorum can count on this node. Returns whether that has changed.
    pub fn report_fitness(&mut self, own: Incarnation, is_fit: bool) -> bool {
        if self.is_unfit(own.node) != is_fit {
            return false;
        }
        let mut links = self.reports.get(&own.node).map(|report| report.links.clone()).unwrap_or_default();
        if is_fit {
            links.remove(&own.node);
        } else {
            links.insert(own.node, true);
        }
        self.replace(own, links)
    }

    /// Whether the node has reported that the quorum cannot count on it.
    pub fn is_unfit(&self, node: NodeId) -> bool {
        self.link(node, node).is_some()
    }

    /// Whether one of the two does not answer the probes of the other.
    pub fn is_cut(&self, one: NodeId, other: NodeId) -> bool {
        self.link(one, other) == Some(false) || self.link(other, one) == Some(false)
    }

    fn link(&self, observer: NodeId, subject: NodeId) -> Option<bool> {
        self.reports.get(&observer)?.links.get(&subject).copied()
    }

    fn replace(&mut self, own: Incarnation, links: BTreeMap<NodeId, bool>) -> bool {
        let before = self.reports.get(&own.node);
        if before.is_some_and(|before| before.links == links) {
            return false;
        }
        let version = (own.start, before.map_or(0, |before| before.version.1 + 1));
        self.reports.insert(own.node, ObserverReport { version, links });
        true
    }

    /// Takes the newer reports of the observers that `is_wanted` accepts. Returns whether there were any.
    pub fn merge(&mut self, mut other: Self, is_wanted: impl Fn(NodeId) -> bool) -> bool {
        other.reports.retain(|node, report| {
            is_wanted(*node) && self.reports.get(node).is_none_or(|known| known.version < report.version)
        });
        let has_news = !other.reports.is_empty();
        self.reports.append(&mut other.reports);
        has_news
    }

    /// The reports that `earlier` lacks.
    pub fn since(&self, earlier: &Self) -> Self {
        let is_new = |(node, report): &(&NodeId, &ObserverReport)| {
            earlier.reports.get(node).is_none_or(|known| known.version < report.version)
        };
        Self {
            reports: self
                .reports
                .iter()
                .filter(is_new)
                .map(|(node, report)| (*node, report.clone()))
                .lean_collect(),
        }
    }

    /// Equal for matrices with the same reports.
    pub fn digest(&self) -> u64 {
        let words =
            self.reports.iter().flat_map(|(node, report)| [*node, report.version.0, report.version.1]);
        xxhash_rust::xxh3::xxh3_64(&words.flat_map(u64::to_le_bytes).collect::<Vec<_>>())
    }

    /// The observers whose probes this node does not answer.
    pub fn suspecting(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        self.reports
            .iter()
            .filter(move |(_, report)| report.links.get(&node) == Some(&false))
            .map(|(observer, _)| *observer)
    }

    /// The newest member that each of these observers is known to know of. Ids rise with each join.
    pub fn newest_known_to_all(&self, is_wanted: impl Fn(&NodeId) -> bool) -> Option<NodeId> {
        let reports = self.reports.iter().filter(|(observer, _)| is_wanted(observer));
        reports.map(|(observer, report)| *report.links.keys().fold(observer, Ord::max)).min()
    }

    /// True for the nodes that `own` reaches. False for the others, if it or a reachable witness suspects them.
    pub fn reachable(&self, own: NodeId, is_witness: impl Fn(NodeId) -> bool) -> BTreeMap<NodeId, bool> {
        let (mut reached, mut suspected) = (BTreeSet::from([own]), BTreeSet::new());
        let mut observers = vec![own];
        while let Some(observer) = observers.pop() {
            for (&subject, &answers) in
                self.reports.get(&observer).into_iter().flat_map(|report| &report.links)
            {
                if answers && reached.insert(subject) {
                    observers.push(subject);
                } else if !answers && (observer == own || is_witness(observer)) {
                    suspected.insert(subject);
                }
            }
        }
        reached.union(&suspected).map(|node| (*node, reached.contains(node))).collect()
    }
}

/// The members that follow `own` on a ring, up to the ninth that it does not suspect. So each member has observers on
/// both sides of a partition. The ring is hashed, since nodes that joined together often fail together.
pub fn subjects(
    own: NodeId,
    members: impl Iterator<Item = NodeId>,
    is_suspected: impl Fn(NodeId) -> bool,
) -> Vec<NodeId> {
    let hash = |node: NodeId| xxhash_rust::xxh3::xxh3_64(&node.to_le_bytes());
    let mut ring: Vec<NodeId> = members.filter(|node| *node != own).collect();
    ring.lean_sort_by_key(|node| hash(*node).wrapping_sub(hash(own)));
    let last = ring.iter().enumerate().filter(|(_, node)| !is_suspected(**node)).nth(SUBJECTS - 1);
    ring.truncate(last.map_or(usize::MAX, |(at, _)| at + 1));
    ring
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Matrix {
        fn unreachable(&self, own: NodeId, is_witness: impl Fn(NodeId) -> bool) -> BTreeSet<NodeId> {
            self.reachable(own, is_witness)
                .into_iter()
                .filter(|(_, reached)| !reached)
                .map(|(node, _)| node)
                .collect()
        }
    }

    fn matrix(nodes: NodeId, answers: impl Fn(NodeId, NodeId) -> bool) -> Matrix {
        let mut matrix = Matrix::default();
        for node in 1..=nodes {
            let watched = subjects(node, 1..=nodes, |subject| !answers(node, subject));
            let links = watched.into_iter().map(|subject| (subject, answers(node, subject)));
            matrix.report(Incarnation { node, start: 1 }, links.collect());
        }
        matrix
    }

    /// AK-10, ME-3
    #[test]
    fn a_member_is_unreachable_only_when_all_reachable_observers_agree() {
        let unreachable = |matrix: Matrix| Vec::from_iter(matrix.unreachable(1, |_| true));
        assert!(unreachable(matrix(5, |from, to| to != 2 || from == 5)).is_empty(), "one still reaches it");
        assert!(unreachable(matrix(5, |from, _| from != 3)).is_empty(), "one accuses all");
        assert_eq!(unreachable(matrix(5, |_, to| to != 2)), [2]);
        assert_eq!(
            unreachable(matrix(5, |from, to| from > 3 || to <= 3)),
            [4, 5],
            "stale reports of the dead"
        );
        assert_eq!(unreachable(matrix(2, |_, _| false)), [2], "there is no second witness");
    }

    /// ME-6
    #[test]
    fn the_suspicion_of_a_leaving_observer_counts_for_nothing() {
        let mut matrix = matrix(2, |_, _| true);
        matrix.report(Incarnation { node: 2, start: 1 }, BTreeMap::from([(3, false)]));
        assert_eq!(matrix.unreachable(1, |_| true), BTreeSet::from([3]));
        assert!(matrix.unreachable(1, |observer| observer != 2).is_empty());
    }

    #[test]
    fn nine_observers_watch_each_member_and_each_side_of_a_partition_finds_all_of_the_other() {
        let whole = matrix(60, |_, _| true);
        for node in 1..=60 {
            assert_eq!(whole.reports.values().filter(|report| report.links.contains_key(&node)).count(), 9);
        }
        for side in 1..60 {
            let split = matrix(60, |from, to| (from <= side) == (to <= side));
            assert!(split.unreachable(1, |_| true).into_iter().eq(side + 1..=60));
        }
    }
}
