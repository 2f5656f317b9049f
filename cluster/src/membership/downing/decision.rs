//! Which side of a partition continues, and when that is decided. A pure core.
//!
//! Nodes that reach each other only through a third one are on the same side: a broken link downs nobody.
//!
//! The sides may have different views: a side with a quorum continues to change the members, and the other one does not learn of
//! it. So a side continues only if no view that the other side may have lets that one continue; see decision 0039.

use std::time::{Duration, Instant};

use tabularaft_engine::config::downing::{DowningConfig, DowningStrategy};
use tabularaft_engine::voters::majority_of;
use tabularaft_schema::NodeName;

/// A member, as one node sees it.
#[derive(Debug, Clone)]
pub(super) struct Participant {
    pub(super) name: NodeName,
    pub(super) votes: bool,
    pub(super) change: VoterChange,
    /// Whether its services may run. A member that is down counts only as a voter.
    pub(super) is_active: bool,
    /// Whether it has the role of the settings.
    pub(super) has_role: bool,
    pub(super) is_reachable: bool,
    /// Whether no process listens at its address.
    pub(super) is_gone: bool,
    /// Whether it may have joined after the unreachable members were cut off.
    pub(super) is_new: bool,
}

/// What a joint configuration does to a voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum VoterChange {
    None,
    Comes,
    Goes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Keep,
    Down,
    AskLease { is_majority: bool },
}

/// The members that may be on another side of a partition.
pub(super) fn other_side(members: &[Participant]) -> Vec<NodeName> {
    let unreachable = members.iter().filter(|member| !member.is_reachable);
    // Voters that were stopped may have returned, and need no contact with this side to do so if they are a majority.
    let may_be_back = may_be_majority_of_voters(members, |member| !member.is_reachable && !member.is_gone);
    unreachable.filter(|member| member.is_active || may_be_back).map(|member| member.name.clone()).collect()
}

/// Whether the members that count certainly have a quorum.
pub(super) fn is_majority_of_voters(members: &[Participant], counts: impl Fn(&Participant) -> bool) -> bool {
    majorities(members, counts) == [true, true]
}

/// Whether they may have a quorum. They may have completed or undone a change of the voters, unknown to this node.
pub(super) fn may_be_majority_of_voters(
    members: &[Participant],
    counts: impl Fn(&Participant) -> bool,
) -> bool {
    majorities(members, counts).contains(&true)
}

/// Among the old voters, and among the new voters.
fn majorities(members: &[Participant], counts: impl Fn(&Participant) -> bool) -> [bool; 2] {
    [VoterChange::Comes, VoterChange::Goes].map(|outside| {
        let voters = members.iter().filter(|member| member.votes && member.change != outside);
        voters.clone().filter(|member| counts(member)).count() >= majority_of(voters.count())
    })
}

/// Decides for the side of the reachable members. `members` are ordered by age, oldest first.
pub(super) fn decide(strategy: &DowningStrategy, members: &[Participant]) -> Decision {
    if other_side(members).is_empty() {
        return Decision::Keep;
    }
    let wins_as = |change: fn(&mut Participant)| {
        let mut members = members.to_vec();
        members.iter_mut().for_each(change);
        judge(strategy, &members) == Decision::Keep
    };
    // Without a quorum this side would not know if members that are down had returned.
    let is_certain = is_majority_of_voters(members, |member| member.is_reachable)
        || wins_as(|member| member.is_active |= !member.is_reachable);
    // The other side decides in the same way, and without the members that it does not know.
    let other_side_wins = wins_as(|member| {
        member.is_active = (member.is_active || member.is_reachable) && !member.is_new;
        member.is_reachable = !member.is_reachable;
    });
    match judge(strategy, members) {
        Decision::Keep if !is_certain || other_side_wins => Decision::Down,
        decision => decision,
    }
}

/// What the strategy says in one view.
fn judge(strategy: &DowningStrategy, members: &[Participant]) -> Decision {
    let those = |counts: fn(&Participant) -> bool| {
        let counted = members.iter().filter(|member| counts(member));
        Some(counted.map(|member| member.is_reachable).collect::<Vec<_>>()).filter(|those| !those.is_empty())
    };
    let with_role = those(|member| member.is_active && member.has_role);
    let counted = with_role.clone().or_else(|| those(|member| member.is_active)).unwrap_or_default();
    // Both sides must count alike, whatever their releases, so this count takes the union of a joint configuration.
    let is_majority =
        is_larger(with_role.or_else(|| those(|member| member.votes)).as_ref().unwrap_or(&counted));
    let (here, there) = sides(&counted);
    let keeps = match strategy {
        DowningStrategy::KeepMajority => is_majority,
        DowningStrategy::StaticQuorum { size } => here >= *size as usize && is_larger(&counted),
        DowningStrategy::KeepOldest { down_if_alone } => {
            let is_oldest_here = counted.first() == Some(&true);
            let (with_oldest, others) = if is_oldest_here { (here, there) } else { (there, here) };
            is_oldest_here != (*down_if_alone && with_oldest == 1 && others >= 2)
        }
        DowningStrategy::KeepReferee { name } => members
            .iter()
            .find(|member| member.is_active && member.name == *name)
            .map_or(is_majority, |referee| referee.is_reachable),
        DowningStrategy::LeaseMajority => return Decision::AskLease { is_majority },
        DowningStrategy::DownAll => false,
    };
    if keeps { Decision::Keep } else { Decision::Down }
}

fn sides(reachable: &[bool]) -> (usize, usize) {
    let here = reachable.iter().filter(|is_reachable| **is_reachable).count();
    (here, reachable.len() - here)
}

fn is_larger(reachable: &[bool]) -> bool {
    let (here, there) = sides(reachable);
    here > there || (here == there && reachable.first() == Some(&true))
}

/// Tracks for how long the unreachable members have been the same.
#[derive(Default)]
pub(super) struct Stability {
    unreachable: Vec<NodeName>,
    /// When they began to change, and when they last did.
    changes: Option<(Instant, Instant)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Partition {
    None,
    Changing,
    /// For so long after `stable_after_ms`.
    Stable(Duration),
    ChangingTooLong,
}

impl Stability {
    pub(super) fn observe(
        &mut self,
        config: &DowningConfig,
        now: Instant,
        unreachable: Vec<NodeName>,
    ) -> Partition {
        if unreachable.is_empty() {
            *self = Self::default();
            return Partition::None;
        }
        let stable_after = Duration::from_millis(config.stable_after_ms);
        let (first, last) = self.changes.get_or_insert((now, now));
        if unreachable != self.unreachable {
            if now - *last >= stable_after {
                *first = now;
            }
            (self.unreachable, *last) = (unreachable, now);
        }
        let is_too_long = |ms| now - *first >= stable_after + Duration::from_millis(ms);
        match (now - *last).checked_sub(stable_after) {
            Some(since) => Partition::Stable(since),
            None if config.down_all_when_unstable_ms.is_some_and(is_too_long) => Partition::ChangingTooLong,
            None => Partition::Changing,
        }
    }
}

#[cfg(test)]
mod tests {
    use DowningStrategy::*;

    use super::*;

    fn name(number: usize) -> NodeName {
        format!("n{number}@h").parse().unwrap()
    }

    /// A letter for each member: a voter, a voter that is down, a learner, one with the role. Capitals are reachable. `d` has no
    /// process, and `s` is down and silent. `N` and `M` are new learners, and `N` has the role.
    fn keeps(strategy: &DowningStrategy, members: &str) -> bool {
        let member = |(at, letter): (usize, char)| Participant {
            name: name(at),
            votes: "vVdDs".contains(letter),
            change: VoterChange::None,
            is_active: !"dDs".contains(letter),
            has_role: "rRN".contains(letter),
            is_reachable: letter.is_uppercase(),
            is_gone: letter == 'd',
            is_new: "NM".contains(letter),
        };
        decide(strategy, &members.char_indices().map(member).collect::<Vec<_>>()) == Decision::Keep
    }

    /// The side with the quorum has seen voters return and members join. The other one has the view from before.
    #[test]
    fn while_the_voters_change_a_quorum_needs_both_sets_and_either_set_may_have_one() {
        let voters = |changes: &[VoterChange], reachable: &[usize]| {
            let members = changes.iter().enumerate().map(|(index, change)| Participant {
                name: format!("n{index}@host").parse().unwrap(),
                votes: true,
                change: *change,
                is_active: true,
                has_role: false,
                is_reachable: reachable.contains(&index),
                is_gone: false,
                is_new: false,
            });
            let members: Vec<_> = members.collect();
            let is_here = |member: &Participant| member.is_reachable;
            (is_majority_of_voters(&members, is_here), may_be_majority_of_voters(&members, is_here))
        };
        use VoterChange::{Comes, Goes, None};

        assert_eq!(voters(&[None, None, Goes, Comes], &[0, 1]), (true, true));
        assert_eq!(voters(&[None, None, Goes, Comes], &[2, 3]), (false, false));
        assert_eq!(voters(&[None, None, None, Comes, Comes], &[2, 3, 4]), (false, true));
    }

    #[test]
    fn at_most_one_side_continues_whatever_the_side_with_the_quorum_has_changed() {
        let mut strategies = vec![KeepMajority, DownAll];
        strategies.extend([true, false].map(|down_if_alone| KeepOldest { down_if_alone }));
        strategies.extend((0..3).map(|at| KeepReferee { name: name(at) }));
        strategies.extend((1..4).map(|size| StaticQuorum { size }));
        // Each member as the side with the quorum sees it, and as the other side does.
        let kinds = [
            ('V', 'v'),
            ('V', 's'),
            ('s', 'v'),
            ('s', 's'),
            ('v', 'V'),
            ('L', 'l'),
            ('l', 'L'),
            ('R', 'r'),
            ('r', 'R'),
        ];
        for count in 2..=4 {
            for number in 0..kinds.len().pow(count) {
                let members = (0..count).map(|at| kinds[number / kinds.len().pow(at) % kinds.len()]);
                let (newer, older): (String, String) = members.unzip();
                let has_quorum = newer.matches('V').count() > newer.matches(['v', 's']).count();
                if !has_quorum || !older.contains(char::is_uppercase) {
                    continue;
                }
                for (strategy, joined) in
                    strategies.iter().flat_map(|strategy| ["", "NNN", "MMM"].map(|joined| (strategy, joined)))
                {
                    let newer = newer.clone() + joined;
                    assert!(
                        !(keeps(strategy, &newer) && keeps(strategy, &older)),
                        "{strategy}: {newer} and {older}"
                    );
                }
            }
        }
        assert!(
            keeps(&KeepOldest { down_if_alone: true }, "VvV")
                && !keeps(&KeepOldest { down_if_alone: true }, "sVv")
        );
        assert!(keeps(&StaticQuorum { size: 3 }, "VVvM"), "a new member counts if the other side cannot win");
    }

    /// SB-1
    #[test]
    fn exactly_one_side_of_every_partition_in_two_continues() {
        let oldest = |down_if_alone| KeepOldest { down_if_alone };
        for strategy in [
            KeepMajority,
            oldest(true),
            oldest(false),
            KeepReferee { name: name(3) },
            StaticQuorum { size: 1 },
        ] {
            for members in ["vv", "vvv", "lvvv", "vvvv", "vvvrr", "vvvvvll", "vvvvvvv"] {
                for side in 1..(1_u32 << members.len()) - 1 {
                    let seen_by = |side: u32| {
                        let letter = |(at, letter): (usize, char)| {
                            if side >> at & 1 == 1 { letter.to_ascii_uppercase() } else { letter }
                        };
                        keeps(&strategy, &members.char_indices().map(letter).collect::<String>())
                    };
                    assert_ne!(seen_by(side), seen_by(!side), "{strategy} {members} {side:b}");
                }
            }
        }
    }

    /// SB-2, SB-3, SB-4
    #[test]
    fn each_strategy_keeps_the_side_that_it_names() {
        for (strategy, kept, downed) in [
            (KeepMajority, "vVVlll Vv vvvR vVD Vdd", "VvvLLL vV VVVr Vvd"),
            (StaticQuorum { size: 3 }, "vvVLL VV", "VVv VVVllll"),
            (KeepOldest { down_if_alone: false }, "Vvvvv vRr", "vVVVV"),
            (KeepOldest { down_if_alone: true }, "VVvvv vVV Vv", "Vvv vvVVV"),
            (KeepReferee { name: name(3) }, "vvvL vVV", "VVVl"),
            (DownAll, "VVV", "VVv Vvv"),
        ] {
            assert!(kept.split(' ').all(|members| keeps(&strategy, members)), "{strategy}");
            assert!(!downed.split(' ').any(|members| keeps(&strategy, members)), "{strategy}");
        }
    }

    /// SB-0
    #[test]
    fn a_partition_is_decided_once_it_is_stable_and_an_unstable_one_downs_all_only_if_chosen() {
        for (down_all_when_unstable_ms, late) in
            [(None, Partition::Changing), (Some(15_000), Partition::ChangingTooLong)]
        {
            let config = DowningConfig { down_all_when_unstable_ms, ..DowningConfig::default() };
            let (mut stability, start) = (Stability::default(), tabularaft_engine::base::runtime::now());
            let mut at = |s, dead| {
                stability.observe(&config, start + Duration::from_secs(s), (0..dead).map(name).collect())
            };
            assert_eq!([at(0, 1), at(19, 2), at(34, 1)], [Partition::Changing; 3]);
            assert_eq!(at(35, 1), late);
            assert_eq!(at(54, 1), Partition::Stable(Duration::ZERO));
            assert_eq!([at(99, 2), at(100, 0)], [Partition::Changing, Partition::None]);
        }
    }
}
