//! A cluster with one table, and what that cluster does by itself.
//!
//! The model takes the worst case for the log: a member that has missed a write needs a snapshot.

use std::collections::BTreeSet;

use tabularaft_engine::copy_safety::{CopyContent, MemberCopy};
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_engine::rpc::message::{Electorate, Presence};
use tabularaft_engine::voters::Voters;
use tabularaft_schema::{CopyMode, TableId};
use tabularaft_store::{Position, RemovalReason};

use crate::membership::rules::removal::{
    Decision, Departure, RemovalFacts, Seat, TableCopies, VoteFacts, decide, vote_refusals,
};
use crate::membership::rules::voting::{Candidate, wanted};
use crate::membership::standing::crash_rejoin_decision::{Heard, Verdict, verdict};

pub(super) const VOTERS_MAX: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Records {
    Absent,
    /// The table has started again without records.
    Empty,
    Stale,
    Current,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Process {
    Running,
    Stopped,
    /// The member cannot return: its disk is lost, or it had none.
    Lost,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Machine {
    pub(super) has_disk: bool,
    pub(super) votes: bool,
    pub(super) process: Process,
    pub(super) has_lost_power: bool,
    pub(super) records: Records,
    pub(super) is_behind: bool,
    /// `None`: the member holds no copy.
    pub(super) has_disc_mode: Option<bool>,
}

/// The members. A member's index is its id.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Cluster(pub(super) Vec<Machine>);

impl Machine {
    pub(super) fn joiner(has_disk: bool) -> Self {
        Self {
            has_disk,
            votes: false,
            process: Process::Running,
            has_lost_power: false,
            records: Records::Absent,
            is_behind: false,
            has_disc_mode: Some(has_disk),
        }
    }

    pub(super) fn runs(&self) -> bool {
        self.process == Process::Running
    }

    pub(super) fn is_in_raft(&self) -> bool {
        self.runs() && !self.has_lost_power
    }

    pub(super) fn writes_to_disk(&self) -> bool {
        self.has_disk && self.has_disc_mode == Some(true)
    }

    pub(super) fn has_records_on_disk(&self) -> bool {
        self.writes_to_disk() && self.records != Records::Absent
    }

    /// A member that is behind is a deposed leader, whose log is longer.
    pub(super) fn last(&self) -> Position {
        if self.is_behind { Position::new(1, 9) } else { Position::new(2, 5) }
    }

    pub(super) fn stop(&mut self) {
        self.process = Process::Stopped;
        if !self.has_disk {
            self.lose();
        } else if !self.writes_to_disk() {
            self.records = Records::Absent;
        }
    }

    pub(super) fn lose(&mut self) {
        *self = Self {
            process: Process::Lost,
            has_lost_power: false,
            records: Records::Absent,
            is_behind: true,
            ..*self
        };
    }
}

impl Cluster {
    pub(super) fn ids(&self, counts: impl Fn(&Machine) -> bool) -> BTreeSet<u64> {
        (0..).zip(&self.0).filter(|(_, machine)| counts(machine)).map(|(id, _)| id).collect()
    }

    fn is_majority(&self, counts: impl Fn(&Machine) -> bool) -> bool {
        let voters = self.0.iter().filter(|machine| machine.votes);
        2 * voters.clone().filter(|machine| counts(machine)).count() > voters.count()
    }

    /// The voter that wins an election, although it may be unable to commit.
    pub(super) fn elected(&self) -> Option<usize> {
        let winner = self.0.iter().position(|it| it.votes && it.is_in_raft() && !it.is_behind);
        winner.filter(|_| self.is_majority(Machine::is_in_raft))
    }

    pub(super) fn leader(&self) -> Option<usize> {
        self.elected().filter(|_| self.is_majority(|it| it.is_in_raft() && !it.is_behind))
    }

    /// The records that other members can load.
    pub(super) fn loadable(&self) -> Records {
        let sources = self.0.iter().filter(|it| it.runs() && !it.is_behind);
        sources.map(|it| it.records).max().unwrap_or(Records::Absent)
    }

    pub(super) fn newest(&self) -> Records {
        self.0.iter().map(|it| it.records).max().unwrap_or(Records::Absent)
    }

    pub(super) fn takes_writes(&self) -> bool {
        self.leader().is_some() && self.loadable() != Records::Absent
    }

    /// A write, a restore, or the restart of the table.
    pub(super) fn commit(&mut self, records: Records) {
        for machine in &mut self.0 {
            machine.is_behind = !machine.is_in_raft();
            if machine.is_behind {
                machine.records = machine.records.min(Records::Stale);
            } else if machine.has_disc_mode.is_some() {
                machine.records = records;
            }
        }
    }

    pub(super) fn copies(&self) -> Vec<MemberCopy> {
        let copies = (0..).zip(&self.0).map(|(node, machine)| MemberCopy {
            node,
            mode: machine.has_disc_mode.map(mode),
            has_disk: Some(machine.has_disk),
            votes: machine.votes,
            content: match machine.records {
                _ if !machine.runs() => CopyContent::Unknown,
                Records::Absent => CopyContent::Unloaded,
                _ if machine.is_behind => CopyContent::Outdated,
                _ => CopyContent::Current,
            },
        });
        copies.collect()
    }

    /// Everything that happens without an operator and without a long delay.
    pub(super) fn settle(&mut self) {
        loop {
            let before = self.clone();
            self.replicate();
            self.end_crash_recovery();
            self.change_votes(false);
            if *self == before {
                return;
            }
        }
    }

    fn replicate(&mut self) {
        if self.elected().is_none() {
            return;
        }

        let loadable = self.loadable();
        for machine in self.0.iter_mut().filter(|machine| machine.is_in_raft()) {
            // A member refuses a snapshot that lacks a table of its disk.
            if loadable != Records::Absent || !machine.has_records_on_disk() {
                machine.is_behind = false;
                machine.records = machine.has_disc_mode.map_or(Records::Absent, |_| loadable);
            }
        }

        let is_awaited = self
            .0
            .iter()
            .any(|it| if it.runs() { it.records != Records::Absent } else { it.writes_to_disk() });
        if !is_awaited && self.leader().is_some() {
            self.commit(Records::Empty);
        }
    }

    fn end_crash_recovery(&mut self) {
        let crashed = self.ids(|machine| machine.runs() && machine.has_lost_power);
        let verdicts: Vec<_> = crashed.into_iter().map(|id| (id, verdict(id, &self.heard_by(id)))).collect();
        let is_loadable = self.loadable() != Records::Absent;

        for (id, verdict) in verdicts {
            let machine = &mut self.0[id as usize];
            machine.has_lost_power = match verdict {
                Verdict::StartTogether { .. } => false,
                Verdict::Rejoin(_) => machine.has_records_on_disk() && !is_loadable,
                Verdict::Wait => true,
            };
        }
    }

    fn heard_by(&self, own: u64) -> Heard {
        let voters = self.ids(|machine| machine.votes).into_iter().map(|id| (id, String::new())).collect();
        let electorate = Electorate { sets: vec![voters], ..Electorate::default() };
        let mut heard =
            Heard { electorates: vec![electorate.clone()], sound: vec![electorate], ..Heard::default() };

        for (node, machine) in (0..).zip(&self.0).filter(|(node, it)| *node != own && it.votes && it.runs()) {
            let presence = Presence {
                node,
                crash_recovering: machine.has_lost_power,
                crashed: machine.has_lost_power,
                stopping: false,
                diskless: !machine.has_disk,
                leader: None,
                leads: self.leader() == Some(node as usize),
                last: Some(machine.last()),
                electorate: Electorate::default(),
            };
            heard.present.insert(node, (String::new(), presence));
        }
        heard
    }

    /// What the leader knows about the votes.
    fn vote_facts(&self, leader: usize, has_waited: bool) -> VoteFacts {
        let able =
            self.ids(|it| it.is_in_raft() && !it.is_behind && (it.votes || it.records != Records::Absent));
        let candidates = (0..).zip(&self.0).map(|(node, machine)| Candidate {
            is_promoted: false,
            node,
            may_vote: true,
            votes: machine.votes,
            is_able: able.contains(&node),
            is_absent: has_waited && !machine.is_in_raft(),
            is_stable: has_waited,
            leads: node as usize == leader,
            has_disk: Some(machine.has_disk),
            zone: None,
        });
        VoteFacts {
            voters: Voters::new(self.ids(|machine| machine.votes)),
            candidates: candidates.collect(),
            voters_max: VOTERS_MAX,
            agreeing: able.clone(),
            running: able,
            disc_holders: self.ids(Machine::writes_to_disk),
        }
    }

    fn set_voters(&mut self, new: &BTreeSet<u64>) {
        (0..).zip(&mut self.0).for_each(|(id, machine)| machine.votes = new.contains(&id));
    }

    /// The change of the voters that the leader makes unasked.
    pub(super) fn change_votes(&mut self, has_waited: bool) {
        let Some(votes) = self.leader().map(|leader| self.vote_facts(leader, has_waited)) else { return };
        let new = wanted(&votes.candidates, VOTERS_MAX);
        if vote_refusals(&votes, &new, false).is_empty() {
            self.set_voters(&new);
        }
    }

    /// Returns false if the removal is refused. A leader that goes has handed over, so its successor decides.
    pub(super) fn remove(&mut self, member: usize, options: RemoveOptions) -> bool {
        let Some(leader) = self.leader() else { return false };
        let machine = self.0[member];
        let facts = RemovalFacts {
            runs: Some(machine.runs()),
            tables: Some(vec![TableCopies { table: TableId(1), is_system: false, copies: self.copies() }]),
            seat: Some(if machine.votes {
                Seat::Voter(self.vote_facts(leader, false))
            } else {
                Seat::Learner
            }),
            ..RemovalFacts::new(member as u64, Departure::Removal(RemovalReason::Operator, options))
        };

        let Decision::Granted(grant) = decide(&facts) else { return false };
        if let Some(new) = &grant.new_voters {
            self.set_voters(new);
        }
        self.0.remove(member);
        true
    }
}

pub(super) fn mode(is_disc: bool) -> CopyMode {
    if is_disc { CopyMode::Disc } else { CopyMode::Ram }
}
