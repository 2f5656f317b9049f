//! The votes alone, with zones, and with disks that the leader does not know of.

use std::collections::BTreeSet;

use super::{Outcomes, explore};
use crate::membership::rules::voting::{Candidate, steps, wanted};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Seat {
    leads: bool,
    votes: bool,
    runs: bool,
    has_disk: bool,
    /// A leader has not heard from a member that stopped before the leader started.
    is_disk_unknown: bool,
    zone: usize,
}

/// The seats are sorted, which merges symmetric states.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Seating {
    seats: Vec<Seat>,
    voters_max: usize,
}

pub(super) fn check(nodes_max: usize) -> usize {
    let founders = newcomers().map(|seat| Seat { leads: true, votes: true, ..seat });
    let first =
        founders.flat_map(|seat| [1, 2, 3, 5].map(|voters_max| Seating { seats: vec![seat], voters_max }));
    explore(first.collect(), |seating| seating.outcomes(nodes_max))
}

fn newcomers() -> impl Iterator<Item = Seat> {
    let kinds = [(false, 0), (false, 1), (true, 0), (true, 1)].into_iter();
    kinds.map(|(has_disk, zone)| Seat {
        leads: false,
        votes: false,
        runs: true,
        has_disk,
        is_disk_unknown: false,
        zone,
    })
}

impl Seating {
    fn outcomes(&self, nodes_max: usize) -> Outcomes<Self> {
        let mut outcomes = vec![self.decided(None, false), self.at_rest()];
        if self.seats.len() < nodes_max {
            outcomes.extend(newcomers().map(|seat| Ok(self.changed(|seats| seats.push(seat)))));
        }

        for (index, seat) in self.seats.iter().enumerate().filter(|(_, seat)| !seat.leads) {
            for is_disk_unknown in [false, seat.runs && seat.votes] {
                outcomes.push(Ok(
                    self.changed(|seats| seats[index] = Seat { runs: !seat.runs, is_disk_unknown, ..*seat })
                ));
            }
            if seat.votes && seat.runs {
                outcomes.push(Ok(self.changed(|seats| elect(seats, index))));
            }
            if !seat.votes {
                outcomes.push(self.ordered(None, Some(index), false));
            }
            outcomes.push(match seat.votes {
                true => self.decided(Some(index), false),
                false => Ok(self.changed(|seats| seats.drain(index..=index).for_each(drop))),
            });
        }

        // Nothing is decided without a quorum.
        outcomes.retain(|next| next.as_ref().map_or(true, |next| next.has_majority(|seat| seat.runs)));
        outcomes
    }

    fn changed(&self, change: impl FnOnce(&mut Vec<Seat>)) -> Self {
        let mut next = self.clone();
        change(&mut next.seats);
        next.seats.sort();
        next
    }

    fn ids(&self, counts: impl Fn(&Seat) -> bool) -> BTreeSet<u64> {
        (0..).zip(&self.seats).filter(|(_, seat)| counts(seat)).map(|(id, _)| id).collect()
    }

    fn count(&self, counts: impl Fn(&Seat) -> bool) -> usize {
        self.seats.iter().filter(|seat| counts(seat)).count()
    }

    fn has_majority(&self, counts: impl Fn(&Seat) -> bool) -> bool {
        2 * self.count(|seat| seat.votes && counts(seat)) > self.count(|seat| seat.votes)
    }

    /// One decision of the leader, before or after its delays.
    fn decided(&self, demoted: Option<usize>, has_waited: bool) -> Result<Self, &'static str> {
        self.ordered(demoted, None, has_waited)
    }

    fn ordered(
        &self,
        demoted: Option<usize>,
        promoted: Option<usize>,
        has_waited: bool,
    ) -> Result<Self, &'static str> {
        let candidates = self.seats.iter().enumerate().map(|(index, seat)| Candidate {
            node: index as u64,
            may_vote: demoted != Some(index),
            votes: seat.votes,
            is_able: seat.runs,
            is_absent: has_waited && !seat.runs,
            is_stable: has_waited && seat.runs,
            leads: seat.leads,
            is_promoted: promoted == Some(index),
            has_disk: (!seat.is_disk_unknown).then_some(seat.has_disk),
            zone: Some(seat.zone),
        });
        let old = self.ids(|seat| seat.votes);
        let new = wanted(&candidates.collect::<Vec<_>>(), self.voters_max);
        // Also if `steps` refuses the change here: a voter that is about to stop would agree to it.
        let disks = self.ids(has_known_disk);
        let diskless = self.ids(|seat| !seat.has_disk && !seat.is_disk_unknown);
        if new.len() == 2 && !new.is_disjoint(&disks) && !new.is_disjoint(&diskless) {
            return Err("a disk would depend on a diskless voter");
        }
        let may_vote = |id: &u64| demoted != Some(*id as usize);
        let has_disk_to_offer =
            self.ids(|seat| has_known_disk(seat) && (seat.votes || seat.runs)).iter().any(may_vote);
        let gives_diskless_vote = !(&new - &old).is_disjoint(&diskless);
        if promoted.is_none()
            && has_disk_to_offer
            && gives_diskless_vote
            && 2 * (&new & &diskless).len() > new.len()
        {
            return Err("the leader gives the diskless nodes a majority");
        }
        if new == old || steps(&old, &new, &self.ids(|seat| seat.runs)).is_err() {
            return Ok(self.clone());
        }

        let next = self.changed(|seats| {
            for (id, seat) in (0..).zip(seats.iter_mut()) {
                seat.votes = new.contains(&id);
                seat.is_disk_unknown &= seat.votes;
            }
            let leader = (0..seats.len())
                .max_by_key(|&index| (seats[index].votes, seats[index].runs, seats[index].leads));
            elect(seats, leader.unwrap());
        });
        let is_exchange = demoted.is_none() && new.len() == old.len();
        if is_exchange && self.has_majority(has_known_disk) && !next.has_majority(has_known_disk) {
            return Err("an exchange has cost the disks their majority");
        }
        Ok(next)
    }

    fn at_rest(&self) -> Result<Self, &'static str> {
        let mut state = self.clone();
        for _ in 0..10 {
            let next = state.decided(None, true)?;
            if next == state {
                return state.check_rest().map(|()| state);
            }
            state = next;
        }
        Err("the votes come to no rest")
    }

    fn check_rest(&self) -> Result<(), &'static str> {
        let available = self.count(|seat| seat.votes || seat.runs);
        let disks = self.count(|seat| (seat.votes || seat.runs) && has_known_disk(seat));
        let documented = match [0, 1, 2, 3, 3, 5][available.min(self.voters_max)] {
            2 if disks == 1 => 1,
            number => number,
        };
        // The disks may be too few for that many voters. Then only the present diskless voters stay.
        let voters = self.count(|seat| seat.votes);
        let is_held_back = disks > 0 && 2 * disks < documented;
        if is_held_back && (2 * disks - 1..=documented).contains(&voters) {
            return Ok(());
        }
        if voters != documented {
            return Err("the number of voters is not the documented one");
        }
        if 2 * disks > documented && !self.has_majority(has_known_disk) {
            return Err("the votes rest on too few disks");
        }

        for spare in self.seats.iter().filter(|seat| seat.runs && !seat.votes) {
            let replaceable =
                self.seats.iter().filter(|it| it.votes && !it.leads && (spare.has_disk || !it.has_disk));
            for voter in replaceable {
                if !voter.runs {
                    return Err("an absent voter keeps its vote without need");
                }
                if self.votes_in(voter.zone) > self.votes_in(spare.zone) + 1 {
                    return Err("the voters crowd in one zone without need");
                }
            }
        }
        Ok(())
    }

    fn votes_in(&self, zone: usize) -> usize {
        self.count(|seat| seat.votes && seat.runs && seat.zone == zone)
    }
}

fn has_known_disk(seat: &Seat) -> bool {
    seat.has_disk && !seat.is_disk_unknown
}

fn elect(seats: &mut [Seat], leader: usize) {
    seats.iter_mut().enumerate().for_each(|(index, seat)| seat.leads = index == leader);
}
