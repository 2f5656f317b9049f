//! An operator who follows the advice literally, and knows only which machines cannot return.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;
use tabularaft_engine::replica::awaited_holder::AwaitedHolder;
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_engine::voters::Voters;
use tabularaft_schema::TableId;
use tabularaft_store::Position;

use super::model::{Cluster, Machine, Process, Records, VOTERS_MAX};
use crate::membership::rules::advice_steps::{Advice, LiveRecords, Situation, Step};
use crate::membership::rules::advising::advice;
use crate::membership::rules::cluster_facts::{Attendance, ClusterFacts, MemberFacts, TableFacts};
use crate::membership::rules::recovering::is_needless;

const ROUNDS_MAX: usize = 16;

struct Operator {
    cluster: Cluster,
    backups: BTreeMap<u64, Records>,
    /// The newest backup that is to be restored if the table starts empty.
    kept_for_empty_table: Records,
    has_stopped_clients: bool,
}

pub(super) fn follow_advice(cluster: &Cluster) -> Result<(), &'static str> {
    let mut operator = Operator {
        cluster: cluster.clone(),
        backups: BTreeMap::new(),
        kept_for_empty_table: Records::Absent,
        has_stopped_clients: false,
    };
    if !cluster.0.iter().any(Machine::runs) {
        return Ok(());
    }

    for _ in 0..ROUNDS_MAX {
        match operator.read_status()? {
            Some(advice) => operator.follow(&advice)?,
            None if !operator.cluster.takes_writes() => {
                return Err("writes have stopped, and there is no advice");
            }
            None if operator.cluster.loadable() < cluster.newest() => {
                return Err("the advice has lost the newest copy");
            }
            None if is_on_disk(cluster) && !is_on_disk(&operator.cluster) => {
                return Err("the advice has left the table on no disk");
            }
            None => return Ok(()),
        }
    }
    Err("the advice goes in a circle")
}

fn is_on_disk(cluster: &Cluster) -> bool {
    cluster.0.iter().any(Machine::has_records_on_disk)
}

impl Operator {
    fn read_status(&self) -> Result<Option<Advice>, &'static str> {
        let mut asked = *self.cluster.ids(Machine::runs).first().ok_or("the advice has stopped all nodes")?;
        for _ in 0..2 {
            let advice = advice(&facts(&self.cluster, asked));
            match advice.as_ref().and_then(|advice| advice.steps.first()) {
                Some(Step::AskAt(other)) => asked = *other,
                _ => return Ok(advice),
            }
        }
        Err("the members refer to each other")
    }

    fn follow(&mut self, advice: &Advice) -> Result<(), &'static str> {
        let can_return =
            advice.members.iter().any(|id| self.cluster.0[*id as usize].process == Process::Stopped);
        advice.steps.iter().try_for_each(|step| self.take(step))?;

        if !can_return && advice.situation == Situation::NoQuorum {
            self.recover(&advice.last_resort)?;
        } else if !can_return {
            advice.last_resort.iter().try_for_each(|step| self.take(step))?;
        }

        if self.cluster.takes_writes() && self.cluster.loadable() == Records::Empty {
            self.cluster.commit(self.kept_for_empty_table.max(Records::Empty));
        }
        Ok(())
    }

    fn take(&mut self, step: &Step) -> Result<(), &'static str> {
        match *step {
            Step::BackUp(node) => _ = self.backups.insert(node, self.cluster.0[node as usize].records),
            Step::Stop(node) => self.cluster.0[node as usize].stop(),
            Step::Start(node) if self.cluster.0[node as usize].process == Process::Lost => {}
            Step::Start(node) => self.cluster.0[node as usize].process = Process::Running,
            Step::PutOnDisk { node, .. } => self.cluster.0[node as usize].has_disc_mode = Some(true),
            Step::AddDisk(_) => self.cluster.0.push(Machine::joiner(true)),
            Step::Restore { from, only_if_empty: true, .. } => {
                self.kept_for_empty_table = self.kept_for_empty_table.max(self.backup_of(from)?);
            }
            Step::StopClients(_) => self.has_stopped_clients = true,
            Step::StartClients(_) => self.has_stopped_clients = false,
            Step::Restore { live_records: LiveRecords::Replaced, .. } if !self.has_stopped_clients => {
                return Err("a table is replaced while clients write");
            }
            Step::Restore { live_records: LiveRecords::Kept, .. }
                if self.cluster.loadable() == Records::Stale =>
            {
                return Err("a merge keeps outdated records");
            }
            Step::Restore { from, .. } => {
                self.cluster.leader().ok_or("an advised restore finds no leader")?;
                self.cluster.commit(self.backup_of(from)?);
            }
            Step::Remove { node, force } => {
                if !self.cluster.remove(node as usize, RemoveOptions { live: force, force }) {
                    return Err("an advised removal is refused");
                }
            }
            _ => return Err("the advice has a step that does not fit the state"),
        }
        self.cluster.settle();
        Ok(())
    }

    fn backup_of(&self, node: u64) -> Result<Records, &'static str> {
        self.backups
            .get(&node)
            .copied()
            .filter(|it| *it != Records::Absent)
            .ok_or("an advised restore has no backup")
    }

    fn recover(&mut self, steps: &[Step]) -> Result<(), &'static str> {
        for step in steps {
            match *step {
                Step::Recover(node) | Step::Found(node) => self.continue_with(node)?,
                // The recovered node runs, and the other members return as new members.
                Step::Start(_) => {}
                Step::PutOnDisk { .. } => self.cluster.0[0].has_disc_mode = Some(true),
                // In the worst case, the default mode of the table is ram.
                Step::Rebuild { .. } => {
                    self.cluster.0.push(Machine { has_disc_mode: Some(false), ..Machine::joiner(true) })
                }
                Step::StartJoining { .. } => self.cluster.0.push(Machine::joiner(false)),
                _ => self.take(step)?,
            }
            self.cluster.settle();
        }
        Ok(())
    }

    fn continue_with(&mut self, node: u64) -> Result<(), &'static str> {
        let survivor = self.cluster.0[node as usize];
        let voters = self.cluster.ids(|machine| machine.votes);
        if survivor.runs() || is_needless(node, survivor.has_lost_power, &BTreeSet::from([node]), &voters) {
            return Err("an advised recovery is refused");
        }

        self.cluster = Cluster(vec![Machine {
            votes: true,
            records: survivor.records,
            has_disc_mode: survivor.has_disc_mode.or(Some(false)),
            ..Machine::joiner(survivor.has_disk)
        }]);
        Ok(())
    }
}

/// What the status at this member gathers.
pub(super) fn facts(cluster: &Cluster, asked: u64) -> ClusterFacts {
    let members = (0..).zip(&cluster.0).map(|(node, machine)| MemberFacts {
        node,
        attendance: if machine.runs() { Attendance::Running } else { Attendance::Stopped },
        may_vote: machine.has_disc_mode.is_some(),
        is_disposable: false,
        is_in_raft: machine.is_in_raft(),
        has_disk: Some(machine.has_disk),
        last: machine.runs().then(|| machine.last()),
        applied: machine.runs().then(|| if machine.is_behind { Position::new(1, 3) } else { machine.last() }),
        fault: None,
        gives_advice: true,
        can_merge_restore: true,
        may_answer_leader: false,
        awaits_disk: false,
        lacks_room: false,
        awaits_newer_log: false,
    });

    let absent = cluster.ids(|it| !it.runs() && it.writes_to_disk()).pop_first().map(AwaitedHolder::Absent);
    let outdated =
        cluster.ids(|it| it.runs() && it.records != Records::Absent).pop_first().map(AwaitedHolder::Outdated);
    let awaited =
        absent.or(outdated).filter(|_| cluster.elected().is_some() && cluster.loadable() == Records::Absent);

    ClusterFacts {
        asked,
        is_on_old_files: false,
        of_other_protocol: Vec::new(),
        leader: cluster.leader().map(|leader| leader as u64),
        voters: Voters::new(cluster.ids(|machine| machine.votes)),
        voters_max: VOTERS_MAX,
        members: members.collect(),
        tables: LiteMap::from_iter([(
            TableId(1),
            TableFacts { copies: cluster.copies(), is_restorable: true, is_read_only: false, awaited },
        )]),
        has_waiting_table: awaited.is_some(),
        stays_leaderless: false,
    }
}
