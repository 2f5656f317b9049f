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

use std::collections::BTreeSet;

use tabularaft_schema::NodeId;

/// What the leader knows of a member when it decides who votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) node: NodeId,
    /// Whether it may be a voter, as its settings and its operators say.
    pub(crate) may_vote: bool,
    pub(crate) votes: bool,
    /// Of a voter: it answers. Of a learner: it answers at its advertised address, and has the newest log.
    pub(crate) is_able: bool,
    pub(crate) leads: bool,
    /// `None`: it has not told this node yet.
    pub(crate) has_disk: Option<bool>,
}

/// The number of voters among this many candidates.
pub(super) fn number_of_voters(candidates: usize, voters_max: usize) -> usize {
    match candidates.min(voters_max) {
        most @ 0..=2 => most,
        most => most - (most + 1) % 2,
    }
}

/// The voters that the cluster should have. Present voters come first. If there are too many of them, those that do
/// not answer lose their votes first, then diskless voters, and the leader last. A diskless leader may not be among them.
pub(super) fn wanted(candidates: &[Candidate], voters_max: usize) -> BTreeSet<NodeId> {
    let counts = |candidate: &&Candidate| candidate.may_vote && (candidate.votes || candidate.is_able);
    let mut ranked: Vec<&Candidate> = candidates.iter().filter(counts).collect();
    ranked.sort_by_key(|it| (!it.leads, !it.votes, !it.is_able, it.has_disk == Some(false), it.node));
    let number = number_of_voters(ranked.len(), voters_max);

    let can_vote_alone = |candidate: &&Candidate| candidate.has_disk == Some(true) && candidate.is_able;
    if is_mixed_pair(ranked.iter().take(number).map(|candidate| candidate.has_disk))
        && ranked.iter().any(can_vote_alone)
    {
        ranked.retain(can_vote_alone);
    }
    ranked.into_iter().take(number).map(|candidate| candidate.node).collect()
}

/// Whether these are two nodes, of which just one has a disk.
pub(super) fn is_mixed_pair(have_disks: impl IntoIterator<Item = Option<bool>>) -> bool {
    matches!(Vec::from_iter(have_disks).as_slice(), [Some(first), Some(second)] if first != second)
}

/// The voters after the best exchange of a voter for one of the learners: of an absent voter, or else of one whose
/// zone has at least two votes more than the learner's. `None`: no exchange is an improvement.
pub(super) fn with_replacement<'z>(
    voters: &BTreeSet<NodeId>,
    leader: NodeId,
    absent: &BTreeSet<NodeId>,
    learners: &BTreeSet<NodeId>,
    zone: impl Fn(NodeId) -> Option<&'z str>,
) -> Option<BTreeSet<NodeId>> {
    let votes_in_zone = |node| voters.difference(absent).filter(|voter| zone(**voter) == zone(node)).count();
    let coming =
        learners.iter().copied().min_by_key(|learner| (zone(*learner).is_none(), votes_in_zone(*learner)))?;
    let others = voters.iter().copied().filter(|voter| *voter != leader);
    let going = others.max_by_key(|voter| (absent.contains(voter), votes_in_zone(*voter)))?;
    let spreads = zone(coming).is_some() && votes_in_zone(going) > votes_in_zone(coming) + 1;
    (absent.contains(&going) || spreads).then(|| voters ^ &BTreeSet::from([going, coming]))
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
pub(super) fn steps(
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
    let has_majority = |voters: &BTreeSet<NodeId>| voters.intersection(able).count() > voters.len() / 2;
    // If the sets differ by one voter, each majority of the old ones overlaps with each majority of the new ones,
    // so the new ones alone agree to the change.
    let needs_the_old = old.symmetric_difference(new).count() > 1;
    let all = if needs_the_old && !has_majority(old) { old | new } else { new.clone() };
    let is_possible = has_majority(new) && (!needs_the_old || has_majority(old));
    (!is_possible).then(|| &all - able)
}

/// Why a member has no vote, for its operator.
pub(crate) fn why_no_vote(
    candidate: &Candidate,
    voters_have_disks: &[Option<bool>],
    may_vote: usize,
    voters_max: usize,
) -> String {
    if !candidate.may_vote {
        return "it may not vote: `voter = false`, or demoted".to_owned();
    }
    if !candidate.is_able {
        return "it may become a voter once it runs and has the newest log".to_owned();
    }
    let voters = voters_have_disks.len();
    if voters >= number_of_voters(voters_max, voters_max) {
        return format!("{voters} nodes vote, as many as voters_max allows");
    }
    if number_of_voters(may_vote, voters_max) == 2
        && voters_have_disks == [Some(true)]
        && candidate.has_disk == Some(false)
    {
        return "it has no disk, so its crash would stop a cluster of two voters; it can be one of three voters"
            .to_owned();
    }
    if number_of_voters(may_vote, voters_max) <= voters {
        let even = voters + 1;
        return format!(
            "{even} voters tolerate no more failures than {voters}; when one more node joins, both become \
             voters"
        );
    }
    "it is about to become a voter".to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A voter that answers; the first one leads.
    fn voter(node: NodeId) -> Candidate {
        Candidate { node, may_vote: true, votes: true, is_able: true, leads: node == 1, has_disk: Some(true) }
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
    fn a_dead_voter_of_two_is_replaced_by_way_of_three() {
        let (old, new) = (set(&[1, 2]), set(&[1, 3]));
        assert_eq!(steps(&old, &new, &set(&[1, 2, 3])), Ok(vec![new.clone()]));
        assert_eq!(steps(&old, &new, &set(&[1, 3])), Ok(vec![set(&[1, 2, 3]), new.clone()]));
        assert_eq!(steps(&old, &new, &set(&[1])), Err(set(&[2, 3])));
    }

    #[test]
    fn a_learner_learns_why_it_has_no_vote() {
        let why = |candidate, voters, may_vote, max| {
            why_no_vote(&candidate, &vec![Some(true); voters], may_vote, max)
        };
        assert!(why(diskless(learner(2)), 1, 2, 5).contains("no disk"));
        assert!(why(diskless(learner(2)), 1, 3, 5).contains("about to"));
        assert!(why(Candidate { may_vote: false, ..learner(4) }, 3, 3, 5).contains("may not vote"));
        assert!(why(learner(4), 3, 4, 5).contains("when one more node joins"));
        assert!(why(learner(6), 5, 6, 5).contains("voters_max"));
        assert!(why(learner(4), 3, 5, 4).contains("voters_max"), "four of at most four would be even");
        assert!(why(learner(4), 3, 5, 5).contains("about to"));
        assert!(why(dead(learner(4)), 3, 4, 5).contains("once it runs"));
    }
}
