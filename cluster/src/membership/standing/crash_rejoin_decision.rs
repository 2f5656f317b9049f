//! Decides how a node that may have lost acknowledged entries may rejoin, from the reports of its peers: the pure
//! core of `crash_rejoin`.
//!
//! A majority is counted as in Raft: while the voters change, it takes a majority of the old voters and one of the
//! new ones, and either may depend on a crash-recovering node:
//!
//! ```text
//! voters {2, 3} and {2, 3, 4}, 3 is recovering: 2 and 4 are two of three, and yet elect nobody -> start together
//! ```
//!
//! The voters are those that the most up-to-date log names. The crash-recovering node's own log may be older than
//! the present configuration, or newer than the other nodes' logs, which name the voters that elect among them.

use std::collections::BTreeMap;

use litemap::LiteMap;
use tabularaft_engine::rpc::message::{Electorate, Presence};
use tabularaft_engine::voters::Voters;
use tabularaft_schema::NodeId;
use tabularaft_store::Position;

/// What a crash-recovering node may do, according to its peers.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// A majority without lost entries has a leader: rejoin through this member, under a new id.
    Rejoin(String),
    /// All voters are present, and those that have not crashed are no majority: start again together. The most
    /// up-to-date log of the others ends at `others_last`.
    StartTogether {
        others_last: Option<Position>,
    },
    Wait,
}

/// What a crash-recovering node has learned from its peers.
#[derive(Default)]
pub(crate) struct Heard {
    /// The nodes that answered, by the id used to ask them, with their addresses: voters and reported leaders.
    pub(crate) present: LiteMap<NodeId, (String, Presence)>,
    /// What these nodes know of the voters, and what the crash-recovering node itself knows.
    pub(crate) electorates: Vec<Electorate>,
    /// As `electorates`, but only from nodes whose machines have not crashed.
    pub(crate) sound: Vec<Electorate>,
}

impl Heard {
    /// The address and the answer of a node whose log is complete.
    fn uncrashed(&self, node: NodeId) -> Option<&(String, Presence)> {
        self.present.get(&node).filter(|(_, presence)| !presence.crashed)
    }
}

/// If the node of a voter's name has another id, it has rejoined after a crash of its own, before this node
/// learned of it: the voter is gone for good, with everything that it may have acknowledged.
pub(crate) fn as_voter(voter: NodeId, answered: Presence) -> Presence {
    match answered.node == voter {
        true => answered,
        false => Presence { crashed: true, last: None, ..answered },
    }
}

pub(crate) fn verdict(own: NodeId, heard: &Heard) -> Verdict {
    let mut all = heard.present.values();
    if let Some((address, _)) = all.find(|(_, presence)| presence.leads && !presence.crash_recovering) {
        return Verdict::Rejoin(address.clone());
    }
    let (sets, electing) = (newest(&heard.electorates), newest(&heard.sound));
    let is_gone = |voter| heard.electorates.iter().any(|electorate| electorate.gone.contains(&voter));
    let presence = |voter| heard.present.get(&voter).map(|(_, presence)| presence);
    let is_here = |voter| voter == own || presence(voter).is_some() || is_gone(voter);
    // An absent voter elects nobody. A lagging log may name a voter that was removed, and that will never return.
    let is_sound = |voter| voter != own && presence(voter).is_some_and(|voter| !voter.crashed);
    let voters = || sets.iter().flat_map(|set| set.keys().copied());
    if !voters().all(is_here) || Voters::of_addresses(electing).has_majority(is_sound) {
        return Verdict::Wait;
    }
    let others_last = voters().filter_map(|voter| presence(voter)?.last).max();
    Verdict::StartTogether { others_last }
}

/// The voters that have not crashed have a leader, and no majority of them has the leader's last entry.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LaggingMajority {
    /// The leader's address.
    pub(super) leader: String,
    /// The last position that a majority has without the crashed voters.
    pub(super) reached: Option<Position>,
    /// The end of the most up-to-date log of the other voters.
    pub(super) others_last: Option<Position>,
}

pub(super) fn lagging_majority(own: NodeId, heard: &Heard) -> Option<LaggingMajority> {
    let others_last = last_of_other_voters(own, heard);
    let voters = Voters::of_addresses(newest(&heard.electorates));
    if others_last.is_none() || !voters.has(own) {
        return None;
    }

    let mut named = heard.present.values().filter_map(|(_, presence)| presence.leader.as_ref());
    let (address, leader) = named.find_map(|(id, _)| heard.uncrashed(*id))?;

    let end_of_log = |voter| Some(heard.uncrashed(voter)?.1.last);
    let reached = voters.reached_by_majority(end_of_log)?.min(leader.last);
    (reached < leader.last).then(|| LaggingMajority { leader: address.clone(), reached, others_last })
}

/// The end of the most up-to-date log of the other voters. `None` unless all of them answer, because any of their logs may
/// have entries that this voter has lost.
pub(super) fn last_of_other_voters(own: NodeId, heard: &Heard) -> Option<Position> {
    let mut last = None;
    for voter in newest(&heard.electorates).iter().flat_map(BTreeMap::keys).filter(|voter| **voter != own) {
        // A voter may only have moved away from the address at which another node answers.
        let (_, presence) = heard.present.get(voter).filter(|(_, presence)| presence.node == *voter)?;
        last = last.max(presence.last);
    }
    last
}

/// The voters according to the most up-to-date log.
fn newest(electorates: &[Electorate]) -> &[BTreeMap<NodeId, String>] {
    let knowing = electorates.iter().filter(|electorate| !electorate.sets.is_empty());
    knowing.max_by_key(|electorate| electorate.last).map(|newest| newest.sets.as_slice()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const RECOVERING: NodeId = 1;

    /// A voter: (its id, whether its machine crashed, whether it leads a majority, its last log index).
    type Voter = (NodeId, bool, bool, u64);

    fn heard(sets: &[&[NodeId]], others: &[Voter]) -> Heard {
        let present = others.iter().map(|(id, crashed, leads, last)| {
            let presence = Presence {
                node: *id,
                crash_recovering: *crashed,
                crashed: *crashed,
                stopping: false,
                diskless: false,
                leader: leads.then(|| (*id, format!("p{id}"))),
                leads: *leads,
                last: Some(Position::new(1, *last)),
                electorate: Electorate::default(),
            };
            (*id, (format!("p{id}"), presence))
        });
        let electorates = vec![electorate(sets, 7)];
        Heard { present: present.collect(), sound: electorates.clone(), electorates }
    }

    fn electorate(sets: &[&[NodeId]], last: u64) -> Electorate {
        let set = |ids: &&[NodeId]| ids.iter().map(|id| (*id, format!("p{id}"))).collect();
        let (last, sets) = (Some(Position::new(1, last)), sets.iter().map(set).collect());
        Electorate { last, sets, gone: BTreeSet::new() }
    }

    fn start_together(others_last: u64) -> Verdict {
        Verdict::StartTogether { others_last: Some(Position::new(1, others_last)) }
    }

    #[test]
    fn a_crashed_node_comes_back_through_the_member_that_leads() {
        let heard = heard(&[&[1, 2, 3]], &[(2, false, false, 7), (3, false, true, 7)]);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Rejoin("p3".to_owned()));
    }

    #[test]
    fn a_crashed_node_waits_while_a_healthy_majority_has_no_leader_yet() {
        let heard = heard(&[&[1, 2, 3]], &[(2, false, false, 7), (3, false, false, 7)]);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait);
    }

    #[test]
    fn a_majority_lags_only_if_all_voters_answer_and_too_few_of_them_have_the_leaders_last_entry() {
        let lagging =
            |voters: &[NodeId], others: &[Voter]| lagging_majority(RECOVERING, &heard(&[voters], others));
        let others = [(2, false, false, 5), (3, false, true, 9)];
        let expected = LaggingMajority {
            leader: "p3".to_owned(),
            reached: Some(Position::new(1, 5)),
            others_last: Some(Position::new(1, 9)),
        };
        assert_eq!(lagging(&[1, 2, 3], &others), Some(expected));

        assert_eq!(lagging(&[1, 2, 3], &[(2, false, false, 9), (3, false, true, 9)]), None);
        assert_eq!(lagging(&[1, 2, 3], &[(2, false, false, 5), (3, false, false, 9)]), None, "no leader");
        assert_eq!(lagging(&[1, 2, 3], &[(2, true, false, 5), (3, false, true, 9)]), None, "a joint start");
        assert_eq!(lagging(&[2, 3], &others), None, "a learner");
        let others = [(2, false, false, 5), (3, false, true, 9), (4, false, false, 9)];
        assert_eq!(lagging(&[1, 2, 3, 4, 5], &others), None, "a silent voter");

        let mut heard = heard(&[&[1, 2, 3]], &others[..2]);
        heard.present.get_mut(&3).unwrap().1.node = 5;
        assert_eq!(last_of_other_voters(RECOVERING, &heard), None, "another node at a voter's address");
    }

    #[test]
    fn crashed_voters_start_together_once_all_of_them_are_present() {
        let voters: &[&[NodeId]] = &[&[1, 2, 3]];
        assert_eq!(verdict(RECOVERING, &heard(voters, &[(2, true, false, 7)])), Verdict::Wait);
        let both = heard(voters, &[(2, true, false, 7), (3, true, false, 8)]);
        assert_eq!(verdict(RECOVERING, &both), start_together(8));
        let one = heard(voters, &[(2, true, false, 7), (3, false, false, 8)]);
        assert_eq!(verdict(RECOVERING, &one), start_together(8));
        let alone = heard(&[&[1]], &[]);
        assert_eq!(verdict(RECOVERING, &alone), Verdict::StartTogether { others_last: None });
        assert_eq!(verdict(RECOVERING, &heard(&[], &[])), Verdict::StartTogether { others_last: None });
    }

    #[test]
    fn while_the_voters_change_a_majority_of_the_old_and_of_the_new_ones_is_needed() {
        let others = [(2, false, false, 8), (4, false, false, 8)];
        assert_eq!(verdict(RECOVERING, &heard(&[&[1, 2, 4]], &others)), Verdict::Wait);
        assert_eq!(verdict(RECOVERING, &heard(&[&[1, 2], &[1, 2, 4]], &others)), start_together(8));
        assert_eq!(verdict(RECOVERING, &heard(&[&[1, 2], &[1, 2, 4]], &others[..1])), Verdict::Wait);
        let others = [(2, false, false, 8), (3, false, false, 8), (4, false, false, 8)];
        assert_eq!(verdict(RECOVERING, &heard(&[&[1, 2, 3], &[1, 2, 3, 4]], &others)), Verdict::Wait);
    }

    #[test]
    fn the_voters_are_those_of_the_log_that_reaches_furthest() {
        let others = [(2, false, false, 9), (3, false, false, 9), (4, false, false, 9)];
        let mut heard = heard(&[&[1, 2]], &others[..1]);
        assert_eq!(verdict(RECOVERING, &heard), start_together(9));
        heard.electorates.push(electorate(&[&[1, 2, 3, 4]], 9));
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait, "nobody knows of two of them");
        heard.present = self::heard(&[], &others).present;
        heard.sound.clone_from(&heard.electorates);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait, "three of four can continue");
        heard.electorates.extend([electorate(&[&[1, 2]], 8), electorate(&[], 10)]);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait, "that is no news");
    }

    #[test]
    fn the_others_elect_by_the_voters_of_their_own_logs() {
        let mut heard = heard(&[&[1, 3], &[1, 3, 4]], &[(3, false, false, 7), (4, false, false, 7)]);
        heard.electorates.push(electorate(&[&[1, 3, 4]], 8));
        assert_eq!(
            verdict(RECOVERING, &heard),
            start_together(7),
            "only the recovering node knows that the change is over"
        );
    }

    #[test]
    fn a_removed_voter_that_only_a_lagging_log_names_is_not_waited_for() {
        let mut heard = heard(&[&[1, 2, 3]], &[(2, true, false, 7), (3, false, false, 5)]);
        heard.sound = vec![electorate(&[&[2, 3, 4]], 5)];
        heard.electorates.push(electorate(&[&[2, 3, 4]], 5));
        assert_eq!(verdict(RECOVERING, &heard), start_together(7));
    }

    #[test]
    fn a_node_comes_back_through_a_leader_that_was_no_voter_yet_when_it_crashed() {
        let heard = heard(&[&[1, 2, 3]], &[(2, true, false, 7), (3, false, false, 8), (9, false, true, 9)]);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Rejoin("p9".to_owned()));
    }

    #[test]
    fn a_voter_that_lives_on_under_another_id_is_not_waited_for() {
        let mut heard = heard(&[&[1, 2, 3]], &[(2, false, false, 7), (3, false, false, 8)]);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait);
        let (address, answered) = heard.present.remove(&2).unwrap();
        assert_eq!(as_voter(2, answered.clone()), answered);
        heard.present.insert(2, (address, as_voter(2, Presence { node: 5, ..answered })));
        assert_eq!(verdict(RECOVERING, &heard), start_together(8));
    }

    #[test]
    fn a_voter_whose_id_is_lost_is_not_waited_for_unless_it_answers_after_all() {
        let voters: &[&[NodeId]] = &[&[1, 2, 3], &[1, 2, 3, 4]];
        let mut heard = heard(voters, &[(2, false, false, 8), (3, false, false, 8)]);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait);
        let lost = Electorate { gone: BTreeSet::from([4]), ..electorate(voters, 8) };
        heard.electorates.push(lost);
        assert_eq!(verdict(RECOVERING, &heard), start_together(8));
        heard.present.extend(self::heard(&[], &[(4, false, false, 8)]).present);
        assert_eq!(verdict(RECOVERING, &heard), Verdict::Wait);
    }

    #[test]
    fn a_recovering_node_does_not_rejoin_through_another_one() {
        assert_eq!(verdict(RECOVERING, &heard(&[&[1, 2, 3]], &[(2, true, true, 7)])), Verdict::Wait);
    }
}
