//! The sequence of faults that follows from the seed, each with its end.
//!
//! These faults overlap, and are short. `run/long_absence.rs` has the long ones, and `old_files/` has old snapshots.

use std::collections::{BTreeMap, BTreeSet};

use super::data_dirs::LOSABLE;
use super::fault::Fault;
use super::network::Host;
use super::random::Random;

/// What is known of the machines when a fault is chosen.
pub(super) struct Situation {
    /// Members whose processes run undisturbed, with their tables loaded.
    pub(super) sound: BTreeSet<Host>,
    /// All members.
    pub(super) members: BTreeSet<Host>,
    /// Those of them that vote.
    pub(super) voters: BTreeSet<Host>,
    /// Machines that are no members.
    pub(super) outside: BTreeSet<Host>,
    /// The leader, if it is known.
    pub(super) leader: Option<Host>,
    /// Members that run undisturbed and never vote.
    pub(super) learners: BTreeSet<Host>,
}

/// Chooses faults.
pub(super) struct Faults {
    random: Random,
    /// Ends of faults, and when they are due.
    due: BTreeMap<(u64, u64), Fault>,
    next_ms: u64,
    numbered: u64,
    pause_ms: u64,
    /// When all machines fail at once, in the runs with such an outage.
    outage_ms: Option<u64>,
    /// When the disks of all nodes fill up, in the runs in which they do.
    full_ms: Option<u64>,
    /// The election timeout of the nodes: a cut that is not longer may end before another node leads.
    election_ms: u64,
}

impl Faults {
    /// Faults from `begin_ms` on.
    pub(super) fn new(seed: u64, begin_ms: u64, election_ms: u64) -> Self {
        let mut random = Random::new(seed, "faults");
        let pause_ms = random.between(200, 1_500);
        // Only disc tables survive the loss of all nodes at once, so most runs do without it.
        let outage_ms = random.once_in(4).then(|| begin_ms + random.between(1_000, 10_000));
        let mut disks = Random::new(seed, "disks");
        let full_ms = disks.once_in(4).then(|| begin_ms + disks.between(1_000, 10_000));
        Self {
            random,
            due: BTreeMap::new(),
            next_ms: begin_ms,
            numbered: 0,
            pause_ms,
            outage_ms,
            full_ms,
            election_ms,
        }
    }

    /// The faults to apply now, and the ends that are due.
    pub(super) fn step(&mut self, now_ms: u64, situation: &Situation) -> Vec<Fault> {
        let mut todo = self.ends(now_ms);
        if self.outage_ms.is_some_and(|at| now_ms >= at) {
            self.outage_ms = None;
            todo.extend(self.outage(now_ms, situation));
        }
        if self.full_ms.is_some_and(|at| now_ms >= at) {
            self.full_ms = None;
            todo.extend(self.with_end(now_ms, Fault::FillAll, 300, 4_000, Fault::SpaceForAll));
        }
        if now_ms >= self.next_ms {
            self.next_ms = now_ms + self.random.between(self.pause_ms / 3, self.pause_ms * 2);
            todo.extend(self.choose(now_ms, situation));
        }
        todo
    }

    /// Whether [`Faults::step`] has anything to do.
    pub(super) fn is_due(&self, now_ms: u64) -> bool {
        let next_end = self.due.keys().next().map(|(at, _)| *at);
        [next_end, self.outage_ms, self.full_ms, Some(self.next_ms)]
            .into_iter()
            .flatten()
            .any(|at| now_ms >= at)
    }

    /// What ends by now.
    fn ends(&mut self, now_ms: u64) -> Vec<Fault> {
        let later = self.due.split_off(&(now_ms + 1, 0));
        std::mem::replace(&mut self.due, later).into_values().collect()
    }

    /// Chooses nothing before this time.
    pub(super) fn pause_until(&mut self, until_ms: u64) {
        self.next_ms = self.next_ms.max(until_ms + 1);
    }

    /// The ends of all faults that still last.
    pub(super) fn all_ends(&mut self) -> Vec<Fault> {
        std::mem::take(&mut self.due).into_values().collect()
    }

    /// Schedules the end of a fault.
    pub(super) fn later(&mut self, now_ms: u64, least_ms: u64, most_ms: u64, end: Fault) {
        self.numbered += 1;
        let at = now_ms + self.random.between(least_ms, most_ms);
        self.due.insert((at, self.numbered), end);
    }

    fn choose(&mut self, now_ms: u64, situation: &Situation) -> Vec<Fault> {
        let members: Vec<Host> = situation.members.iter().copied().collect();
        let sound: Vec<Host> = situation.sound.iter().copied().collect();
        // Faults that may cost a node its memory hit only a minority at a time: ram tables are not guaranteed to
        // survive more (failures.md, "Power loss and a stop of all nodes").
        let harmed_voters = situation.voters.difference(&situation.sound).count();
        let may_harm = (members.len() - sound.len()) < members.len().saturating_sub(1) / 2
            && harmed_voters < (situation.voters.len().saturating_sub(1) / 2).max(1);
        let (Some(&any), Some(&other)) = (self.random.pick(&members), self.random.pick(&members)) else {
            return Vec::new();
        };
        let victim = self.random.pick(&sound).copied().filter(|_| may_harm);
        let choice = self.random.below(100);
        match (choice, victim) {
            (0..=41, Some(host)) => self.harm(now_ms, choice, host),
            // A pause costs no memory, so it may also hit a majority, or the only node.
            (24..=31, None) => self.with_end(now_ms, Fault::Stop(any), 100, 5_000, Fault::Resume(any)),
            // The ledger notes it if that was the last copy of a ram table.
            (5..=11, None) if members.len() <= 2 => {
                self.with_end(now_ms, Fault::Kill(any), 50, 4_000, Fault::Restart(any))
            }
            (42..=47, _) => {
                let count = self.random.between(1, members.len() as u64 / 2 + 1) as usize;
                let mut cut = members.clone();
                while cut.len() > count {
                    let gone = self.random.below(cut.len() as u64) as usize;
                    cut.remove(gone);
                }
                self.with_end(now_ms, Fault::Split(cut), 200, 5_000, Fault::Heal)
            }
            (48..=53, _) => self.lose_majority_briefly(now_ms, &members, situation),
            (54..=57, _) if any != other => {
                self.with_end(now_ms, Fault::BlockOneWay(any, other), 200, 5_000, Fault::Heal)
            }
            (54..=57, _) => {
                let client_machine = members.len() + situation.outside.len();
                self.with_end(now_ms, Fault::BlockOneWay(client_machine, any), 200, 5_000, Fault::Heal)
            }
            (58, _) => self.with_end(now_ms, Fault::Star(any), 200, 5_000, Fault::Heal),
            (59..=60, _) if any != other => {
                self.with_end(now_ms, Fault::Part(any, other), 200, 5_000, Fault::Heal)
            }
            (61..=63, _) if any != other => vec![Fault::Break(any, other)],
            (64, Some(of)) => match situation.outside.first() {
                Some(&on) => {
                    self.with_end(now_ms, Fault::CloneData { of, on }, 1_000, 4_000, Fault::EndClone(on))
                }
                None => Vec::new(),
            },
            (65..=69, _) => situation.leader.map_or_else(Vec::new, |leader| self.starve(now_ms, leader)),
            (70..=71, _) if any != other => {
                let (bytes_per_ms, delay_ms) = (self.random.between(10, 1_250), self.random.below(101));
                let narrow = Fault::Narrow { between: (any, other), bytes_per_ms, delay_ms };
                self.with_end(now_ms, narrow, 1_000, 5_000, Fault::Widen)
            }
            (70..=74, _) => {
                let (slow_ms, loses_one_in) = (self.random.below(60), self.random.between(4, 40));
                let calm = Fault::Disturb { slow_ms: 0, loses_one_in: 0 };
                self.with_end(now_ms, Fault::Disturb { slow_ms, loses_one_in }, 500, 4_000, calm)
            }
            (75..=78, _) => {
                let slow_ms = self.random.between(5, 200);
                self.with_end(now_ms, Fault::SlowDisk(any, slow_ms), 500, 4_000, Fault::SlowDisk(any, 0))
            }
            (79..=81, Some(host)) => self.forget(now_ms, any, host),
            (79..=82, _) => vec![Fault::Jump(self.random.below(7_200_000) as i64 - 3_600_000)],
            (83..=88, _) => self.join(now_ms, situation),
            (89..=90, Some(host)) if members.len() > 3 => vec![Fault::Leave(host)],
            (91..=92, Some(host)) if members.len() > 3 => vec![Fault::Remove(host)],
            (93..=95, _) => vec![Fault::Table(self.random.below(3))],
            (96..=99, _) => vec![Fault::Copy(any, self.random.below(6))],
            _ => Vec::new(),
        }
    }

    fn join(&mut self, now_ms: u64, situation: &Situation) -> Vec<Fault> {
        let outside: Vec<Host> = situation.outside.iter().copied().collect();
        let Some(host) = self.random.pick(&outside).copied() else { return Vec::new() };
        if self.random.once_in(3) {
            self.later(now_ms, 20, 250, Fault::KillJoiner(host));
            self.later(now_ms, 300, 4_000, Fault::Restart(host));
        }
        vec![Fault::Join(host)]
    }

    /// A fault of one machine that may cost its node what it has in memory.
    fn harm(&mut self, now_ms: u64, choice: u64, host: Host) -> Vec<Fault> {
        match choice {
            // Both take a voter away for good, and after an outage the voters wait for each other.
            0..=1 if self.outage_ms.is_none() => self.lose_file(now_ms, host),
            2..=4 if self.outage_ms.is_none() => {
                self.with_end(now_ms, Fault::DamagePage(host), 2_000, 6_000, Fault::ReplaceDamagedDisk(host))
            }
            0..=11 => self.kill(now_ms, host),
            12..=13 => self.put_data_back(now_ms, host),
            14..=18 => self.with_end(now_ms, Fault::LosePower(host), 500, 6_000, Fault::Restart(host)),
            19..=23 => self.with_end(now_ms, Fault::LosePowerAtSync(host), 500, 6_000, Fault::Restart(host)),
            24..=31 => self.with_end(now_ms, Fault::Stop(host), 100, 5_000, Fault::Resume(host)),
            32..=33 => vec![Fault::FailSync(host)],
            34 => self.with_end(now_ms, Fault::LoseIdentity(host), 100, 2_000, Fault::Restart(host)),
            35..=36 => self.fail_to_rejoin(now_ms, host),
            _ => self.with_end(now_ms, Fault::FullDisk(host), 300, 4_000, Fault::Space(host)),
        }
    }

    fn lose_file(&mut self, now_ms: u64, host: Host) -> Vec<Fault> {
        let Some(&lost) = self.random.pick(&LOSABLE) else { return Vec::new() };
        self.with_end(now_ms, Fault::LoseFile(host, lost), 100, 2_000, Fault::Restart(host))
    }

    /// A process dies. It may be started again at another address, or advertise a wrong one.
    fn kill(&mut self, now_ms: u64, host: Host) -> Vec<Fault> {
        match self.random.below(12) {
            0 | 1 => self.with_end(now_ms, Fault::Move(host), 50, 4_000, Fault::Restart(host)),
            2 => {
                self.later(now_ms, 50, 1_000, Fault::Restart(host));
                self.with_end(now_ms, Fault::Misadvertise(host), 2_000, 5_000, Fault::Readvertise(host))
            }
            _ => self.with_end(now_ms, Fault::Kill(host), 50, 4_000, Fault::Restart(host)),
        }
    }

    /// Cuts links so briefly that the leader may still lead in the same term afterwards, while Raft has rejected
    /// entries after others that are committed later. Another node may reach the leader all the time, and retries
    /// there.
    fn lose_majority_briefly(&mut self, now_ms: u64, members: &[Host], situation: &Situation) -> Vec<Fault> {
        let others: Vec<Host> =
            members.iter().filter(|host| Some(**host) != situation.leader).copied().collect();
        let beside = situation.learners.first().or_else(|| self.random.pick(&others)).copied();
        let cut = match (situation.leader, beside) {
            (Some(leader), Some(beside)) if members.len() > 3 && self.random.once_in(2) => {
                Fault::Split(vec![leader, beside])
            }
            _ => Fault::CutAll,
        };
        self.with_end(now_ms, cut, self.election_ms / 2, self.election_ms * 5 / 4, Fault::Heal)
    }

    /// A node that has to rejoin cannot retire its data, or restore it.
    fn fail_to_rejoin(&mut self, now_ms: u64, host: Host) -> Vec<Fault> {
        let (after, times) = (self.random.below(16), self.random.between(1, 4));
        self.later(now_ms, 500, 3_000, Fault::Restart(host));
        vec![Fault::FailDataDir { host, after, times }, Fault::LosePower(host)]
    }

    /// A node restarts after a backup, and again with that backup in place of its files.
    fn put_data_back(&mut self, now_ms: u64, host: Host) -> Vec<Fault> {
        self.later(now_ms, 50, 300, Fault::Restart(host));
        self.later(now_ms, 1_500, 3_000, Fault::PutDataBack(host));
        self.later(now_ms, 3_050, 4_000, Fault::Restart(host));
        vec![Fault::CopyData(host), Fault::Kill(host)]
    }

    fn outage(&mut self, now_ms: u64, situation: &Situation) -> Vec<Fault> {
        if !situation.learners.is_empty() && self.random.once_in(2) {
            return self.lose_voters(now_ms, situation);
        }
        for host in &situation.members {
            self.later(now_ms, 500, 3_000, Fault::Restart(*host));
        }
        if self.random.once_in(2) {
            return vec![Fault::Blackout];
        }
        // A second time, perhaps before some have restarted: these lack the entries that were logged in between.
        if self.random.once_in(2) {
            self.later(now_ms, 1_500, 4_000, Fault::KillAll);
            for host in &situation.members {
                self.later(now_ms, 4_000, 6_000, Fault::Restart(*host));
            }
        }
        vec![Fault::KillAll]
    }

    /// Nothing is synced for a while before the voters lose power: entries that were acknowledged meanwhile are then
    /// only on the learners.
    fn lose_voters(&mut self, now_ms: u64, situation: &Situation) -> Vec<Fault> {
        self.later(now_ms, 500, 1_400, Fault::BlackoutOfVoters);
        for host in situation.members.difference(&situation.learners) {
            self.later(now_ms, 1_500, 3_500, Fault::Restart(*host));
        }
        vec![Fault::RamWritesOnly]
    }

    /// A leader is starved while another one is elected. If it is elected again, it proposes in a later term what
    /// it has decided in an earlier one.
    fn starve(&mut self, now_ms: u64, leader: Host) -> Vec<Fault> {
        self.later(now_ms, 900, 1_500, Fault::Heal);
        self.later(now_ms, 1_600, 2_200, Fault::Depose);
        self.later(now_ms, 2_900, 3_600, Fault::Heal);
        self.later(now_ms, 3_200, 4_500, Fault::Feed);
        vec![Fault::Starve(leader), Fault::Depose]
    }

    /// A node drops records from its table copies while another one restarts and needs them.
    fn forget(&mut self, now_ms: u64, source: Host, killed: Host) -> Vec<Fault> {
        self.later(now_ms, 50, 1_000, Fault::Restart(killed));
        self.later(now_ms, 2_000, 5_000, Fault::Remember);
        vec![Fault::Forget(source), Fault::Kill(killed)]
    }

    fn with_end(&mut self, now_ms: u64, fault: Fault, least_ms: u64, most_ms: u64, end: Fault) -> Vec<Fault> {
        self.later(now_ms, least_ms, most_ms, end);
        vec![fault]
    }
}

#[cfg(test)]
mod tests {
    use super::super::event_counts::{EventCounts, FAULTS};
    use super::*;

    #[test]
    fn every_kind_of_fault_is_drawn_within_a_few_seeds() {
        let mut tally = EventCounts::default();
        let situation = Situation {
            sound: (0..4).collect(),
            members: (0..4).collect(),
            voters: (0..3).collect(),
            outside: BTreeSet::from([4]),
            leader: Some(1),
            learners: BTreeSet::from([3]),
        };
        for seed in 0..100 {
            let mut faults = Faults::new(seed, 0, 1_000);
            for now_ms in 0..20_000 {
                let drawn = faults.step(now_ms, &situation);
                drawn.iter().filter_map(Fault::kind).for_each(|kind| tally.count(kind));
            }
        }
        let missing: Vec<_> = tally.missing().filter(|kind| FAULTS.contains(kind)).collect();
        assert!(missing.is_empty(), "never drawn: {missing:?}");
        assert!(tally.unknown().is_empty(), "not on the list of all kinds: {:?}", tally.unknown());
    }
}
