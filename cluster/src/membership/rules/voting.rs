//! Decides which nodes vote: the pure core of the leader's changes of voters, and of the status report on them.
//!
//! An even number of voters tolerates no more failures than one voter fewer, and makes each write wait for one more
//! node. So the number is odd, and at most `voters_max`. Two voters are the exception: with one, the loss of the
//! founder would be the loss of the data.
//!
//! ```text
//! nodes that may vote   1  2  3  4  5  6  7     (voters_max 5)
//! voters                1  2  3  3  5  5  5
//! ```
//!
//! If just one of two nodes has a disk, that node votes alone. Two voters need each other, and a diskless node never
//! restarts under its id, so its first crash would end the cluster.
//!
//! Beside a member with a disk, no diskless node gets a vote that leaves the diskless nodes with a majority: they would acknowledge
//! synced writes on no disk. So fewer nodes may vote. Only an operator's `promote` gives such a vote, and present voters stay.
//!
//! [`Rank`] says which members get those votes. A change of their number happens at once. An exchange of a voter for a
//! learner waits until the learner is stable, and a voter counts as absent only after `replace_voter_after_ms`.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashSet};

use tabularaft_engine::voters::majority_of;
use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::NodeId;

/// What the leader knows of a member when it decides who votes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) node: NodeId,
    /// Whether it may be a voter, as its settings and its operators say.
    pub(crate) may_vote: bool,
    pub(crate) votes: bool,
    /// Of a voter: it answers. Of a learner: it answers at its advertised address, and has the newest log.
    pub(crate) is_able: bool,
    /// Of a voter: it has been silent, or its disk has hung, for `replace_voter_after_ms`.
    pub(crate) is_absent: bool,
    /// Of a learner: it has answered for `stabilization_ms`, and does not drain.
    pub(crate) is_stable: bool,
    pub(crate) leads: bool,
    /// An operator is asking for its vote right now.
    pub(crate) is_promoted: bool,
    /// `None`: it has not told this node yet.
    pub(crate) has_disk: Option<bool>,
    /// Members of one zone have the same number.
    pub(crate) zone: Option<usize>,
}

/// The number of voters among this many candidates.
fn number_of_voters(candidates: usize, voters_max: usize) -> usize {
    match candidates.min(voters_max) {
        most @ 0..=2 => most,
        most => most - (most + 1) % 2,
    }
}

/// How good a set of voters is. A lower rank is better, and an earlier field outweighs all later fields.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_unreachable: bool,
    lets_diskless_decide: bool,
    /// Absent voters count, or each absence would let a vote drift to a diskless node.
    disks_up_to_majority: Reverse<usize>,
    absent_voters: usize,
    /// Before the zones: a leader that handed over for its zone could get the leadership back for its `leader_zone`.
    lacks_leader: bool,
    newcomers_without_zone: usize,
    /// The pairs of voters that share a zone.
    crowding: usize,
    newcomers: usize,
    silent_voters: usize,
    disks: Reverse<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Chooses who gains a free vote, or who loses a spare vote.
    Resize,
    /// Exchanges voters for stable learners.
    Exchange,
}

/// The search for the best voters.
struct VoterChoice {
    /// The members that can keep or get a vote.
    pool: Vec<Candidate>,
    present_voters: BTreeSet<NodeId>,
    able: BTreeSet<NodeId>,
}

/// The voters that the cluster should have. A diskless leader may not be among them.
pub(crate) fn wanted(candidates: &[Candidate], voters_max: usize) -> BTreeSet<NodeId> {
    let choice = VoterChoice::among(candidates);
    let mut chosen = choice.best(number_of_voters(choice.pool.len(), voters_max));
    while choice.lets_diskless_decide(&chosen) && chosen.len() > 1 {
        chosen = choice.best(number_of_voters(chosen.len() - 1, voters_max));
    }

    if !is_mixed_pair(&chosen) {
        return ids(&chosen);
    }

    // A disk that is about to stop can still agree to a change, so the pair is refused also without a running disk.
    let running_disks = ids(choice.pool.iter().filter(|it| it.has_disk == Some(true) && it.is_able).take(2));
    if running_disks.is_empty() {
        ids(chosen.iter().filter(|it| it.has_disk == Some(true)))
    } else {
        running_disks
    }
}

impl VoterChoice {
    fn among(candidates: &[Candidate]) -> Self {
        let mut pool = candidates.to_vec();
        pool.retain(|it| it.may_vote && (it.votes || it.is_able));
        pool.lean_sort_by_key(|it| (!it.leads, !it.votes, !it.is_able, !it.is_promoted, it.node));

        Self {
            pool,
            present_voters: ids(candidates.iter().filter(|it| it.votes)),
            able: ids(candidates.iter().filter(|it| it.is_able)),
        }
    }

    fn best(&self, number: usize) -> Vec<Candidate> {
        let mut chosen: Vec<Candidate> = self.pool.iter().copied().take(number).collect();
        for phase in [Phase::Resize, Phase::Exchange] {
            while let Some(better) = self.best_swap(&chosen, phase) {
                chosen = better;
            }
        }
        chosen
    }

    /// Whether a diskless node would get a vote unasked, and belong to a diskless majority beside a member with a disk.
    fn lets_diskless_decide(&self, voters: &[Candidate]) -> bool {
        let mut diskless = voters.iter().filter(|it| it.has_disk == Some(false));
        diskless.clone().count() >= majority_of(voters.len())
            && !diskless.clone().any(|it| it.is_promoted && !it.votes)
            && diskless.any(|it| !it.votes)
            && self.pool.iter().any(|it| it.has_disk == Some(true))
    }

    /// The best set that differs from `chosen` in one member, if that set is better.
    fn best_swap(&self, chosen: &[Candidate], phase: Phase) -> Option<Vec<Candidate>> {
        let mut best: Option<(Rank, Vec<Candidate>)> = None;
        // Of learners that are alike only the first is tried, because a cluster may have hundreds.
        let mut tried = HashSet::new();

        for coming in self.pool.iter().filter(|it| !chosen.contains(it)) {
            if !coming.votes && !tried.insert((coming.has_disk, coming.zone, coming.is_stable)) {
                continue;
            }
            for going in chosen.iter().rev().filter(|going| phase.allows(going, coming)) {
                let swapped: Vec<_> =
                    chosen.iter().filter(|it| *it != going).chain([coming]).copied().collect();
                let rank = self.rank(&swapped, phase);
                if best.as_ref().is_none_or(|(best_rank, _)| rank < *best_rank) {
                    best = Some((rank, swapped));
                }
            }
        }

        best.filter(|(rank, _)| *rank < self.rank(chosen, phase)).map(|(_, swapped)| swapped)
    }

    fn rank(&self, voters: &[Candidate], phase: Phase) -> Rank {
        let disks = voters.iter().filter(|it| it.has_disk == Some(true)).count();
        let present = voters.iter().filter(|it| !phase.counts_as_absent(it));
        let neighbours =
            present.clone().map(|voter| present.clone().filter(|it| it.zone == voter.zone).count());

        Rank {
            is_unreachable: steps(&self.present_voters, &ids(voters), &self.able).is_err(),
            lets_diskless_decide: self.lets_diskless_decide(voters),
            disks_up_to_majority: Reverse(disks.min(majority_of(voters.len()))),
            absent_voters: voters.len() - present.clone().count(),
            lacks_leader: !voters.iter().any(|it| it.leads),
            newcomers_without_zone: voters.iter().filter(|it| !it.votes && it.zone.is_none()).count(),
            crowding: neighbours.sum(),
            newcomers: voters.iter().filter(|it| !it.votes).count(),
            silent_voters: voters.iter().filter(|it| !it.is_able).count(),
            disks: Reverse(disks),
        }
    }
}

impl Phase {
    fn allows(self, going: &Candidate, coming: &Candidate) -> bool {
        match self {
            Self::Resize => going.votes == coming.votes,
            Self::Exchange => !coming.votes && coming.is_stable,
        }
    }

    fn counts_as_absent(self, voter: &Candidate) -> bool {
        voter.is_absent || (self == Self::Resize && !voter.is_able)
    }
}

fn ids<'a>(candidates: impl IntoIterator<Item = &'a Candidate>) -> BTreeSet<NodeId> {
    candidates.into_iter().map(|candidate| candidate.node).lean_collect()
}

/// Whether these are two nodes, of which just one has a disk.
fn is_mixed_pair(voters: &[Candidate]) -> bool {
    matches!(voters, [first, second] if first.has_disk.zip(second.has_disk).is_some_and(|(one, other)| one != other))
}

/// The voters with a disk that lose their votes, if no new voter runs with a disk. Writes would then reach no disk.
pub(crate) fn last_disks_going(
    candidates: &[Candidate],
    new: &BTreeSet<NodeId>,
    running: &BTreeSet<NodeId>,
) -> BTreeSet<NodeId> {
    let disks = candidates.iter().filter(|it| it.has_disk == Some(true));
    if disks.clone().any(|it| new.contains(&it.node) && running.contains(&it.node)) {
        return BTreeSet::new();
    }
    ids(disks.filter(|it| it.votes && !new.contains(&it.node)))
}

/// The successive sets of voters that lead from the old ones to the new ones: directly, or by way of the union of
/// both, which may be the only way if a voter is dead.
///
/// ```text
/// {1, 2} to {1, 3}, 2 is dead: both together need a majority of {1, 2};  {1, 2, 3} needs 1 and 3, and so does {1, 3}
/// ```
///
/// # Errors
///
/// The missing voters, if neither way can be agreed to.
pub(crate) fn steps(
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
    able: &BTreeSet<NodeId>,
) -> Result<Vec<BTreeSet<NodeId>>, BTreeSet<NodeId>> {
    let Some(missing) = missing_for(old, new, able) else { return Ok(vec![new.clone()]) };
    let both = old | new;
    let is_possible = missing_for(old, &both, able).is_none() && missing_for(&both, new, able).is_none();
    if is_possible { Ok(vec![both, new.clone()]) } else { Err(missing) }
}

/// The voters that are missing for this change: those that are not able, if the able ones are no majority. `None`:
/// the change can be agreed to.
fn missing_for(
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
    able: &BTreeSet<NodeId>,
) -> Option<BTreeSet<NodeId>> {
    let has_majority = |voters: &BTreeSet<NodeId>| is_majority_of(voters, able);
    // If the sets differ by one voter, each majority of the old ones overlaps with each majority of the new ones,
    // so the new ones alone agree to the change.
    let needs_the_old = old.symmetric_difference(new).count() > 1;
    let all = if needs_the_old && !has_majority(old) { old | new } else { new.clone() };
    let is_possible = has_majority(new) && (!needs_the_old || has_majority(old));
    (!is_possible).then(|| &all - able)
}

/// For one set, such as the voters before or after a step.
pub(crate) fn is_majority_of(voters: &BTreeSet<NodeId>, able: &BTreeSet<NodeId>) -> bool {
    voters.intersection(able).count() >= majority_of(voters.len())
}

/// Why [`wanted`] has given this learner no vote, for its operator.
pub(crate) fn why_no_vote(learner: &Candidate, candidates: &[Candidate], voters_max: usize) -> String {
    let wanted = wanted(candidates, voters_max);
    let voters = wanted.len();

    if !learner.may_vote {
        "it may not vote: `voter = false`, or demoted".to_owned()
    } else if !learner.is_able {
        "it may become a voter once it runs and has the newest log".to_owned()
    } else if wanted.contains(&learner.node) {
        "it is about to become a voter".to_owned()
    } else if voters >= number_of_voters(voters_max, voters_max) {
        format!("{voters} nodes vote, as many as voters_max allows")
    } else if voters < number_of_voters(VoterChoice::among(candidates).pool.len(), voters_max) {
        "more votes would give nodes without a disk the power to acknowledge writes or to stop them; add a node with a disk".to_owned()
    } else {
        let even = voters + 1;
        format!(
            "{even} voters tolerate no more failures than {voters}; when one more node joins, both become voters"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A voter that answers; the first one leads.
    fn voter(node: NodeId) -> Candidate {
        Candidate {
            node,
            may_vote: true,
            votes: true,
            is_able: true,
            leads: node == 1,
            has_disk: Some(true),
            ..Candidate::default()
        }
    }

    fn learner(node: NodeId) -> Candidate {
        Candidate { votes: false, ..voter(node) }
    }

    fn dead(candidate: Candidate) -> Candidate {
        Candidate { is_able: false, ..candidate }
    }

    fn diskless(candidate: Candidate) -> Candidate {
        Candidate { has_disk: Some(false), ..candidate }
    }

    fn set(nodes: &[NodeId]) -> BTreeSet<NodeId> {
        nodes.iter().copied().collect()
    }

    #[test]
    fn the_number_of_voters_is_odd_except_for_two_and_has_a_limit() {
        let of = |max| (1..=10).map(|nodes| number_of_voters(nodes, max)).collect::<Vec<_>>();
        assert_eq!(of(5), [1, 2, 3, 3, 5, 5, 5, 5, 5, 5]);
        assert_eq!(of(9), [1, 2, 3, 3, 5, 5, 7, 7, 9, 9]);
        assert_eq!((of(4)[9], of(3)[9], of(2)[9], of(1)[9]), (3, 3, 2, 1));
    }

    #[test]
    fn a_newcomer_that_would_make_the_number_even_waits_for_a_second_one() {
        let mut nodes = vec![voter(1)];
        nodes.push(learner(2));
        assert_eq!(wanted(&nodes, 5), set(&[1, 2]));
        let mut nodes: Vec<_> = (1..=3).map(voter).collect();
        nodes.push(learner(4));
        assert_eq!(wanted(&nodes, 5), set(&[1, 2, 3]));
        nodes.push(dead(learner(5)));
        assert_eq!(wanted(&nodes, 5), set(&[1, 2, 3]), "one that is not fit makes no pair");
        nodes.push(learner(6));
        assert_eq!(wanted(&nodes, 5), set(&[1, 2, 3, 4, 6]));
        assert_eq!(wanted(&nodes, 3), set(&[1, 2, 3]));
    }

    #[test]
    fn a_voter_that_goes_is_replaced_by_a_fit_learner_at_once() {
        let nodes = [voter(1), voter(2), learner(4), learner(5), learner(6)];
        assert_eq!(wanted(&nodes, 3), set(&[1, 2, 4]));
        assert_eq!(wanted(&nodes[1..], 3), set(&[2, 4, 5]), "also the leader");
        assert_eq!(wanted(&[learner(4)], 3), set(&[4]), "also the last voter");
        assert_eq!(wanted(&[dead(learner(4))], 3), set(&[]));
    }

    #[test]
    fn when_the_number_shrinks_those_go_first_that_do_not_answer_and_the_leader_stays() {
        let nodes = [voter(1), voter(2), dead(voter(3)), voter(4)];
        assert_eq!(wanted(&nodes, 5), set(&[1, 2, 4]));
        let leads = |candidate: Candidate| Candidate { leads: candidate.node == 5, ..candidate };
        let nodes = [2, 3, 4, 5].map(voter).map(leads);
        assert_eq!(wanted(&nodes, 5), set(&[2, 3, 5]));
        let forbidden = Candidate { may_vote: false, ..voter(2) };
        assert_eq!(wanted(&[voter(1), forbidden, learner(3)], 5), set(&[1, 3]));
    }

    #[test]
    fn of_two_nodes_with_one_disk_only_the_node_with_the_disk_votes() {
        assert_eq!(wanted(&[voter(1), diskless(learner(2))], 5), set(&[1]));
        assert_eq!(wanted(&[voter(1), diskless(voter(2))], 5), set(&[1]));
        assert_eq!(wanted(&[diskless(voter(1)), learner(2)], 5), set(&[2]), "also if the other leads");
        assert_eq!(wanted(&[diskless(voter(1)), dead(learner(2))], 5), set(&[1]));
        assert_eq!(wanted(&[diskless(voter(1)), diskless(learner(2))], 5), set(&[1, 2]));

        let demoted = Candidate { may_vote: false, ..voter(3) };
        assert_eq!(
            wanted(&[diskless(voter(1)), dead(voter(2)), demoted], 5),
            set(&[2]),
            "also if the disk stops"
        );

        let three = [voter(1), diskless(learner(2)), learner(3)];
        assert_eq!(wanted(&three, 5), set(&[1, 2, 3]));
        assert_eq!(wanted(&three, 2), set(&[1, 3]));
    }

    #[test]
    fn a_change_is_possible_when_the_able_voters_of_the_new_configuration_are_a_majority_of_it() {
        let missing =
            |old: &[NodeId], new: &[NodeId], able: &[NodeId]| missing_for(&set(old), &set(new), &set(able));
        assert_eq!(missing(&[1, 2, 3], &[1, 3], &[1, 2]), Some(set(&[3])), "leave with one of three dead");
        assert_eq!(missing(&[1, 2, 3], &[1, 2], &[1, 2]), None, "the dead one goes");
        assert_eq!(missing(&[1], &[1, 2], &[1]), Some(set(&[2])), "a joiner that nobody reaches");
        assert_eq!(missing(&[1, 2], &[1], &[1]), None, "the new one alone agrees");
        assert_eq!(missing(&[1, 2, 3], &[1, 2, 4], &[1, 4]), Some(set(&[2, 3])), "the old ones must agree");
        assert_eq!(missing(&[1, 2, 3], &[1, 2, 3, 4, 5], &[1, 2]), Some(set(&[3, 4, 5])));
        assert_eq!(missing(&[1, 2, 3], &[1, 2, 3, 4, 5], &[1, 2, 4]), None);
    }

    #[test]
    fn an_exchange_waits_for_a_stable_learner_and_an_absent_voter() {
        let stable = Candidate { is_stable: true, ..learner(4) };
        let absent = Candidate { is_absent: true, ..dead(voter(3)) };

        assert_eq!(wanted(&[voter(1), voter(2), dead(voter(3)), stable], 5), set(&[1, 2, 3]));
        assert_eq!(wanted(&[voter(1), voter(2), absent, learner(4)], 5), set(&[1, 2, 3]));
        assert_eq!(wanted(&[voter(1), voter(2), absent, stable], 5), set(&[1, 2, 4]));
    }

    #[test]
    fn a_dead_voter_of_two_is_replaced_by_way_of_three() {
        let (old, new) = (set(&[1, 2]), set(&[1, 3]));
        assert_eq!(steps(&old, &new, &set(&[1, 2, 3])), Ok(vec![new.clone()]));
        assert_eq!(steps(&old, &new, &set(&[1, 3])), Ok(vec![set(&[1, 2, 3]), new.clone()]));
        assert_eq!(steps(&old, &new, &set(&[1])), Err(set(&[2, 3])));
    }

    #[test]
    fn a_learner_learns_why_it_has_no_vote() {
        let why = |candidate: Candidate, voters: u64, may_vote: u64, max| {
            let learners = (voters + 1..may_vote).map(|node| learner(node + 10));
            let all: Vec<_> = (1..=voters).map(voter).chain([candidate]).chain(learners).collect();
            why_no_vote(&candidate, &all, max)
        };
        assert!(why(diskless(learner(2)), 1, 2, 5).contains("without a disk"));
        assert!(why(diskless(learner(2)), 1, 3, 5).contains("about to"));
        assert!(why(Candidate { may_vote: false, ..learner(4) }, 3, 3, 5).contains("may not vote"));
        assert!(why(learner(4), 3, 4, 5).contains("when one more node joins"));
        assert!(why(learner(6), 5, 6, 5).contains("voters_max"));
        assert!(why(learner(4), 3, 5, 4).contains("voters_max"), "four of at most four would be even");
        assert!(why(learner(4), 3, 5, 5).contains("about to"));
        assert!(why(dead(learner(4)), 3, 4, 5).contains("once it runs"));
    }
}
