//! Decides what the operator should do next. It names only commands that the other rules accept.
//!
//! The first situation that applies gives the advice: a member's fault, a lost quorum, a table that waits, a missing
//! member. In each situation, a backup comes before every step that may empty the last copy in memory.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use tabularaft_engine::copy_safety::{CopyCommand, CopyRisk};
use tabularaft_engine::replica::awaited_holder::AwaitedHolder;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeId, TableId};

use super::cluster_facts::{Attendance, ClusterFacts, MemberFacts, MemberFault};
use super::recovering::{self, BackupSources};
use super::voting;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Situation {
    MemberFault(MemberFault),
    NoQuorum,
    TableWaits,
    MemberMissing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Read the status at this member, which knows more.
    AskAt(NodeId),
    RemoveCause(NodeId),
    /// Save every table that the member has loaded.
    BackUp(NodeId),
    /// The same at a member that does not answer here, if it runs.
    BackUpIfRunning(NodeId),
    Start(NodeId),
    Stop(NodeId),
    Recover(NodeId),
    /// Start the node without its data, as a new cluster.
    Found(NodeId),
    /// Restore the tables from the backup of `from`, through the member `at`.
    Restore {
        from: NodeId,
        at: NodeId,
        tables: Vec<TableId>,
        only_if_empty: bool,
    },
    Rebuild {
        node: NodeId,
        peer: NodeId,
    },
    PutOnDisk {
        node: NodeId,
        table: TableId,
        mode: CopyMode,
    },
    /// Start a diskless node with `--join`.
    StartJoining {
        node: NodeId,
        peer: NodeId,
    },
    Join {
        node: NodeId,
        peer: NodeId,
    },
    Remove {
        node: NodeId,
        force: bool,
    },
    /// Let another node with a disk vote, in place of this member.
    AddDisk(NodeId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Advice {
    pub(crate) situation: Situation,
    /// The members whose fault or absence is the cause.
    pub(crate) members: Vec<NodeId>,
    /// These steps lose nothing.
    pub(crate) steps: Vec<Step>,
    /// What to do instead if the `members` cannot return. Only the operator knows that.
    pub(crate) last_resort: Vec<Step>,
    /// The tables of which the last resort may give up the newest copy, or the last copy on a disk.
    pub(crate) tables_at_risk: Vec<TableId>,
}

impl Step {
    /// The member that the step concerns.
    pub(crate) fn node(&self) -> NodeId {
        let (Self::AskAt(node)
        | Self::RemoveCause(node)
        | Self::BackUp(node)
        | Self::BackUpIfRunning(node)
        | Self::Start(node)
        | Self::Stop(node)
        | Self::Recover(node)
        | Self::Found(node)
        | Self::Restore { from: node, .. }
        | Self::Rebuild { node, .. }
        | Self::StartJoining { node, .. }
        | Self::Join { node, .. }
        | Self::Remove { node, .. }
        | Self::PutOnDisk { node, .. }
        | Self::AddDisk(node)) = self;
        *node
    }
}

impl Advice {
    fn new(situation: Situation, members: Vec<NodeId>, steps: Vec<Step>) -> Self {
        Self { situation, members, steps, last_resort: Vec::new(), tables_at_risk: Vec::new() }
    }
}

/// `None`: the cluster is sound, or heals by itself.
pub(crate) fn advice(facts: &ClusterFacts) -> Option<Advice> {
    if let Some(advice) = facts.members.iter().find_map(|member| for_fault(facts, member)) {
        return Some(advice);
    }
    if lacks_quorum(facts) {
        return Some(for_lost_quorum(facts));
    }

    let leader = facts.leader?;
    if facts.has_waiting_table {
        return for_waiting_tables(facts, leader);
    }
    // A node that runs without its data takes its former place by itself.
    let missing =
        facts.members.iter().filter(|it| it.is_missing() && it.attendance != Attendance::WithoutData);
    missing.min_by_key(|member| !facts.votes(member.node)).map(|member| for_missing(facts, member, leader))
}

/// Whether there will be no leader without the operator.
pub(crate) fn lacks_quorum(facts: &ClusterFacts) -> bool {
    if facts.leader.is_some() {
        return false;
    }
    if !facts.is_majority(|it| !it.is_missing()) {
        return true;
    }

    let mut voters = facts.members.iter().filter(|it| facts.votes(it.node));
    if facts.has_waiting_table {
        // The holder of the table votes, but takes no entry, so the elected voter may need all other voters.
        return voters.any(|it| !it.is_in_raft);
    }

    // After a crash of their machines, voters wait for every other voter.
    let can_elect = facts.is_majority(|it| it.is_in_raft || it.attendance == Attendance::Starting);
    !can_elect && voters.any(|it| it.is_missing() && it.attendance != Attendance::WithoutData)
}

fn for_fault(facts: &ClusterFacts, member: &MemberFacts) -> Option<Advice> {
    let node = member.node;
    let fault = member.fault?;
    let is_spare = facts.is_majority(|other| other.node != node && other.is_in_raft)
        && !facts.has_waiting_table
        && !takes_vote_of_last_disk(facts, node);
    let peer = facts.running().find(|other| other.node != node && other.is_in_raft).filter(|_| is_spare);

    let mut steps = match (fault, peer) {
        (MemberFault::Passing, _) => vec![Step::RemoveCause(node)],
        // A rebuild needs a quorum, so that comes first.
        _ if lacks_quorum(facts) => return None,
        (_, Some(peer)) => vec![Step::Stop(node), Step::Rebuild { node, peer: peer.node }, Step::Start(node)],
        (MemberFault::MissingFiles, None) => vec![Step::RemoveCause(node)],
        (MemberFault::Damaged, None) => return None,
    };
    if fault == MemberFault::MissingFiles {
        steps.insert(0, Step::BackUp(node));
    }
    Some(Advice::new(Situation::MemberFault(fault), vec![node], steps))
}

fn for_lost_quorum(facts: &ClusterFacts) -> Advice {
    // A learner is named too if it may have a table on disk, because its copy may be the newest that is left.
    let needed = facts.members.iter().filter(|it| facts.votes(it.node) || may_have_disk_copy(facts, it.node));
    let missing: Vec<_> = needed.filter(|it| it.is_missing()).map(|it| it.node).collect();

    // A node that is behind may not know all members and tables.
    let newest = facts
        .running()
        .filter(|it| it.gives_advice)
        .max_by_key(|it| (it.applied.map(|at| at.index), it.node == facts.asked));
    if let Some(newest) = newest.filter(|newest| newest.node != facts.asked) {
        return Advice::new(Situation::NoQuorum, missing, vec![Step::AskAt(newest.node)]);
    }

    // A member that is too far behind for the log gets a snapshot from the returning voters, which empties its memory.
    let in_memory = newest_copies_in_memory(facts);
    let without_files =
        facts.running().filter(|it| it.fault == Some(MemberFault::MissingFiles)).map(|it| it.node);
    let saved: BTreeSet<_> = in_memory.keys().copied().chain(without_files).lean_collect();

    let mut steps: Vec<_> = saved.into_iter().map(Step::BackUp).collect();
    steps.extend(backups_behind_cuts(facts));
    // A diskless member that has restarted has nothing to return with.
    let returning = facts
        .members
        .iter()
        .filter(|it| it.attendance != Attendance::WithoutData || it.has_disk != Some(false));
    steps.extend(returning.map(|it| it.node).filter(|node| missing.contains(node)).map(Step::Start));
    steps.extend(restores(in_memory, facts.asked, true));

    let unloaded =
        facts.restorable_tables().filter(|(_, table)| recovering::newest_holder(facts, table).is_none());
    let mut advice = Advice::new(Situation::NoQuorum, missing, steps);
    // A voter that is still starting may be the best survivor.
    if !facts.members.iter().any(|it| facts.votes(it.node) && it.attendance == Attendance::Starting) {
        advice.last_resort = recovery(facts);
        advice.tables_at_risk = unloaded.map(|(id, _)| id).collect();
    }
    advice
}

fn may_have_disk_copy(facts: &ClusterFacts, node: NodeId) -> bool {
    let mut copies = facts.restorable_tables().flat_map(|(_, table)| &table.copies);
    copies.any(|copy| copy.node == node && copy.may_be_on_disk())
}

fn recovery(facts: &ClusterFacts) -> Vec<Step> {
    let survivor = recovering::best_survivor(facts);
    let first = survivor.map_or(facts.asked, |survivor| survivor.node);
    let sources = recovering::tables_to_restore(facts, survivor);

    // All backups come first, because a stop empties a member's memory.
    let mut steps: Vec<_> = sources.keys().copied().map(Step::BackUp).collect();
    steps.extend(facts.running().map(|member| Step::Stop(member.node)));
    match survivor {
        Some(_) => steps.extend([Step::Recover(first), Step::Start(first)]),
        None => steps.push(Step::Found(first)),
    }
    steps.extend(restores(sources, first, false));

    // The modes of all other members end with their membership.
    if facts.running().any(|member| member.node == first && member.has_disk == Some(true)) {
        let in_memory =
            facts.restorable_tables().filter(|(_, table)| survivor.is_none() || !table.is_on_disk_of(first));
        steps.extend(in_memory.filter_map(|(id, _)| back_on_disk(facts, id, first)));
    }

    for &MemberFacts { node, has_disk, .. } in facts.running().filter(|member| member.node != first) {
        match has_disk {
            Some(false) => steps.push(Step::StartJoining { node, peer: first }),
            _ => steps.extend([Step::Rebuild { node, peer: first }, Step::Start(node)]),
        }
    }
    steps
}

/// Only the leader advises on a table that waits. Another node may have missed that the table was replaced or renamed, and
/// its advice would overwrite a healthy table.
fn for_waiting_tables(facts: &ClusterFacts, leader: NodeId) -> Option<Advice> {
    if leader != facts.asked {
        return Some(Advice::new(Situation::TableWaits, Vec::new(), vec![Step::AskAt(leader)]));
    }

    let waiting = facts.tables.values().filter(|table| table.awaited.is_some());
    let awaited = waiting.min_by_key(|table| Reverse(table.is_restorable))?.awaited?;
    let tables = facts.restorable_tables().filter(|(_, table)| table.awaited == Some(awaited));
    let tables: Vec<_> = tables.map(|(id, _)| id).collect();
    let node = *awaited.member();
    let replacement = Step::Restore { from: node, at: leader, tables: tables.clone(), only_if_empty: false };
    let removal = Step::Remove { node, force: true };

    let mut advice = Advice::new(Situation::TableWaits, vec![node], backups_behind_cuts(facts));
    match awaited {
        AwaitedHolder::Absent(_) => {
            advice.steps.push(Step::Start(node));
            advice.last_resort = vec![removal];
        }
        AwaitedHolder::HalfJoined(_) => {
            advice.steps.push(Step::Start(node));
            advice.last_resort = vec![Step::BackUpIfRunning(node), replacement, removal];
        }
        AwaitedHolder::Outdated(_) if tables.is_empty() => {
            advice.steps.push(Step::BackUp(node));
            advice.last_resort = vec![removal];
        }
        AwaitedHolder::Outdated(_) => {
            // After the replacement the holder takes a snapshot, which empties its other tables in memory.
            let in_memory = facts.restorable_tables().filter(|(id, table)| {
                table.is_loaded_at(node) && !table.is_on_disk_of(node) && !tables.contains(id)
            });
            let mut others = BackupSources::new();
            others.insert(node, in_memory.map(|(id, _)| id).collect());

            advice.steps.push(Step::BackUp(node));
            advice.last_resort = [replacement].into_iter().chain(restores(others, leader, true)).collect();
        }
    }
    advice.tables_at_risk = tables;
    Some(advice)
}

fn for_missing(facts: &ClusterFacts, member: &MemberFacts, leader: NodeId) -> Advice {
    let node = member.node;
    let first_step = match member.attendance {
        Attendance::InOtherCluster => Step::Join { node, peer: leader },
        _ => Step::Start(node),
    };
    let mut advice = Advice::new(Situation::MemberMissing, vec![node], vec![first_step]);

    let departure = CopyCommand::Depart(node);
    let risks: Vec<_> =
        facts.restorable_tables().map(|(id, table)| (id, departure.risk(&table.copies))).collect();
    let worst = risks.iter().map(|(_, risk)| *risk).max().unwrap_or(CopyRisk::Safe);

    if worst == CopyRisk::LastCopy {
        // The table is about to be reported as waiting.
    } else if departure.is_refused_at(worst) || takes_vote_of_last_disk(facts, node) {
        advice.last_resort = vec![Step::AddDisk(node)];
    } else {
        advice.last_resort = vec![Step::Remove { node, force: false }];
        advice.tables_at_risk =
            risks.iter().filter(|(_, risk)| *risk >= CopyRisk::OnNoDisk).map(|(id, _)| *id).collect();

        let disks = facts.running().filter(|other| other.is_in_raft && other.has_disk == Some(true));
        if let Some(disk) = disks.min_by_key(|other| !facts.votes(other.node)) {
            let copies = advice.tables_at_risk.iter().filter_map(|id| back_on_disk(facts, *id, disk.node));
            advice.last_resort.splice(..0, copies);
        }
    }
    advice
}

/// `None`: the table has been on no disk.
fn back_on_disk(facts: &ClusterFacts, table: TableId, node: NodeId) -> Option<Step> {
    let mode = facts.tables.get(&table)?.copies.iter().find(|copy| copy.may_be_on_disk())?.mode?;
    Some(Step::PutOnDisk { node, table, mode })
}

fn takes_vote_of_last_disk(facts: &ClusterFacts, going: NodeId) -> bool {
    let mut candidates = facts.candidates();
    candidates.iter_mut().for_each(|candidate| candidate.may_vote &= candidate.node != going);

    let wanted = voting::wanted(&candidates, facts.voters_max);
    let running = facts.running().map(|member| member.node).lean_collect();
    let disks = voting::last_disks_going(&candidates, &wanted, &running);
    facts.votes(going) && disks.into_iter().any(|node| may_have_disk_copy(facts, node))
}

/// The tables whose newest records among the running members are on no disk.
fn newest_copies_in_memory(facts: &ClusterFacts) -> BackupSources {
    let mut sources = BackupSources::new();
    for (id, table) in facts.restorable_tables() {
        if let Some(holder) =
            recovering::newest_holder(facts, table).filter(|it| !table.is_on_disk_of(it.node))
        {
            sources.entry(holder.node).or_default().push(id);
        }
    }
    sources
}

/// A member that is only cut off may have the last copy of a table in memory, which the asked node lacks.
fn backups_behind_cuts(facts: &ClusterFacts) -> Vec<Step> {
    let lacking = facts.restorable_tables().filter(|(_, table)| !table.is_loaded_at(facts.asked));
    let copies = lacking.flat_map(|(_, table)| &table.copies);
    let holders: BTreeSet<_> = copies
        .filter(|copy| copy.mode.is_some() && !copy.may_be_on_disk())
        .map(|copy| copy.node)
        .lean_collect();

    let cut_off = facts.members.iter().filter(|member| member.attendance == Attendance::Unreachable);
    cut_off.filter(|member| holders.contains(&member.node)).map(|it| Step::BackUpIfRunning(it.node)).collect()
}

fn restores(sources: BackupSources, at: NodeId, only_if_empty: bool) -> impl Iterator<Item = Step> {
    let sources = sources.into_iter().filter(|(_, tables)| !tables.is_empty());
    sources.map(move |(from, tables)| Step::Restore { from, at, tables, only_if_empty })
}
