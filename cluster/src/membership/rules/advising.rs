//! Decides what the operator should do next. It names only commands that the other rules accept.
//!
//! The first situation that applies gives the advice: the asked node's old files, a member's fault, a lost quorum, a member's
//! old files, a table that waits, a lack of room, a missing member. In each situation, a backup comes before every step that may
//! empty the last copy in memory.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::awaited_holder::AwaitedHolder;
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::RemovalReason;

use super::advice_steps::{Advice, LiveRecords, Situation, Step};
use super::cluster_facts::{Attendance, ClusterFacts, MemberFacts, MemberFault};
use super::recovering::{self, BackupSources};
use super::removal::{Decision, Departure, Refusal};
use super::removal_forecast::{predict, tables_given_up_with};

/// `None`: the cluster is sound, or heals by itself.
pub(crate) fn advice(facts: &ClusterFacts) -> Option<Advice> {
    if facts.is_on_old_files {
        return Some(for_old_files(facts.asked, None));
    }

    // A node that runs without its data takes its former place by itself.
    let needs_operator = |it: &&MemberFacts| it.attendance != Attendance::WithoutData && !it.is_disposable;
    let missing = facts.members.iter().filter(|it| it.is_missing()).filter(needs_operator);
    // A silent leader comes first, because only its report tells whether the other members are missing.
    // A voter that may answer the leader comes before other voters, because their removal would count on that voter.
    let missing = missing.min_by_key(|&&MemberFacts { node, may_answer_leader, .. }| {
        (facts.is_stuck(node), facts.leader != Some(node), !facts.votes(node), !may_answer_leader)
    });
    // A missing voter comes before a learner that is stuck or lacks room.
    let lacks_voter = missing.is_some_and(|member| facts.votes(member.node));
    let urgent = facts.members.iter().filter(|it| {
        !lacks_voter || facts.votes(it.node) || it.fault.is_some_and(|fault| fault != MemberFault::Stuck)
    });

    // No repair of a learner brings a quorum back.
    let needs_quorum = lacks_quorum(facts);
    let mut repairable = urgent.clone().filter(|it| !needs_quorum || facts.votes(it.node));
    if let Some(advice) = repairable.find_map(|member| for_fault(facts, member)) {
        return Some(advice);
    }
    if needs_quorum {
        return Some(for_lost_quorum(facts));
    }

    let leader = facts.leader?;
    // The join also ends the wait for the member's ram tables, whose records belong to the other history.
    let mut on_old_files = facts.members.iter().filter(|it| it.attendance == Attendance::OnOldFiles);
    if let Some(member) = on_old_files.find(|it| !may_have_last_disk_copy(facts, it.node)) {
        return Some(for_old_files(member.node, Some(leader)));
    }
    if facts.has_waiting_table {
        return for_waiting_tables(facts, leader);
    }
    let cramped: Vec<_> =
        urgent.filter(|member| member.runs() && member.lacks_room).map(|member| member.node).collect();
    if !cramped.is_empty() {
        let steps = cramped.iter().copied().map(Step::FreeSpace).collect();
        return Some(Advice::new(Situation::LacksRoom, cramped, steps));
    }

    missing.map(|member| for_missing(facts, member, leader))
}

/// Whether there will be no leader without the operator.
pub(crate) fn lacks_quorum(facts: &ClusterFacts) -> bool {
    if facts.leader.is_some() {
        return false;
    }
    if facts.stays_leaderless
        || !facts.is_majority(|it| !it.is_missing() && it.fault != Some(MemberFault::Stuck))
    {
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

/// The cluster's history stays. The other choice gives up that history, so only the node's error describes that choice.
fn for_old_files(node: NodeId, peer: Option<NodeId>) -> Advice {
    Advice::new(
        Situation::OldFiles,
        vec![node],
        vec![Step::BackUp(node), Step::JoinFromOldFiles { node, peer }],
    )
}

fn may_have_last_disk_copy(facts: &ClusterFacts, node: NodeId) -> bool {
    let lacking =
        facts.restorable_tables().filter(|(_, table)| recovering::newest_holder(facts, table).is_none());
    lacking.flat_map(|(_, table)| &table.copies).any(|copy| copy.node == node && copy.may_be_on_disk())
}

fn for_fault(facts: &ClusterFacts, member: &MemberFacts) -> Option<Advice> {
    let node = member.node;
    let fault = member.fault?;
    let is_spare = facts.is_majority(|other| other.node != node && other.takes_entries())
        && !facts.has_waiting_table
        && !predict(facts, node, Departure::Demotion).refuses(Refusal::is_for_disk);
    let peer = facts.running().find(|other| other.node != node && other.is_in_raft).filter(|_| is_spare);

    let mut steps = match (fault, peer) {
        (MemberFault::Passing, _) => vec![Step::RemoveCause(node)],
        // A rebuild needs a quorum, so that comes first.
        _ if lacks_quorum(facts) => return None,
        (MemberFault::Stuck, _) => vec![Step::RemoveCause(node)],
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
    // Those members may serve well, and the usual steps would restart them one by one, which ends the ram tables.
    if let Some(&other) = facts.of_other_protocol.iter().find(|node| facts.votes(**node)) {
        return Advice::new(
            Situation::NoQuorum,
            facts.of_other_protocol.clone(),
            vec![Step::RemoveCause(other)],
        );
    }

    // A learner is named too if it may have a table on disk, because its copy may be the newest that is left.
    let needed = facts.members.iter().filter(|it| facts.votes(it.node) || facts.may_have_disk_copy(it.node));
    let missing: Vec<_> =
        needed.filter(|it| it.is_missing() || facts.is_stuck(it.node)).map(|it| it.node).collect();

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
    // A majority that refuses this node may work well, and its restart would end the ram tables. So this node comes first.
    if facts.is_majority(|it| it.attendance == Attendance::Unreachable && facts.is_stuck(it.node)) {
        steps.push(Step::AdoptSettings(facts.asked));
    }

    // The restores below, and those of the last resort, need that room.
    let cramped = facts.running().filter(|it| it.lacks_room && !facts.is_stuck(it.node));
    steps.extend(cramped.map(|it| Step::FreeSpace(it.node)));

    steps.extend(backups_behind_cuts(facts));
    // A diskless member that has restarted has nothing to return with.
    let returning = facts
        .members
        .iter()
        .filter(|it| it.attendance != Attendance::WithoutData || it.has_disk != Some(false));
    let returning = returning.map(|it| it.node).filter(|node| missing.contains(node));
    steps.extend(
        returning.map(|node| if facts.is_stuck(node) { Step::RemoveCause(node) } else { Step::Start(node) }),
    );
    if missing.is_empty() && facts.stays_leaderless {
        steps.push(Step::RemoveCause(facts.asked));
    }
    steps.extend(refills(facts, &in_memory));

    let mut advice = Advice::new(Situation::NoQuorum, missing, steps);
    add_last_resort_for_quorum(facts, &mut advice);
    advice
}

fn add_last_resort_for_quorum(facts: &ClusterFacts, advice: &mut Advice) {
    // Voters that all answer and still elect nobody may have different histories.
    let is_unexplained = advice.members.is_empty() && facts.stays_leaderless;
    // A majority that is gone may have acknowledged writes to any table which no running member has received.
    // A voter that awaits a newer log may have lost such writes too.
    let may_lack_writes = is_unexplained || facts.is_majority(|it| !it.is_in_raft || it.awaits_newer_log);
    let at_risk = facts
        .restorable_tables()
        .filter(|(_, table)| may_lack_writes || !recovering::has_current_holder(facts, table));

    // A voter that is still starting may be the best survivor, and so may a stuck member that runs.
    let awaits_survivor = facts.members.iter().any(|it| {
        (facts.votes(it.node) && it.attendance == Attendance::Starting)
            || (it.runs() && facts.is_stuck(it.node) && advice.members.contains(&it.node))
    });
    advice.last_resort = if facts.is_majority(|it| it.is_in_raft && it.awaits_newer_log) {
        restart_of_waiting_voters(facts)
    } else if awaits_survivor {
        return;
    } else {
        recovery(facts, is_unexplained)
    };
    advice.tables_at_risk = at_risk.map(|(id, _)| id).collect();
}

/// A shorter log wins then, and a member that has applied more rejoins, which empties its memory.
fn restart_of_waiting_voters(facts: &ClusterFacts) -> Vec<Step> {
    let in_memory = newest_copies_in_memory(facts);
    let waiting = facts.running().filter(|it| it.awaits_newer_log);

    let mut steps: Vec<_> = in_memory.keys().copied().map(Step::BackUp).collect();
    steps.extend(waiting.flat_map(|it| [Step::Stop(it.node), Step::Start(it.node)]));
    steps.extend(refills(facts, &in_memory));
    steps
}

/// Restores the saved tables that have restarted empty by then.
fn refills(facts: &ClusterFacts, saved: &BackupSources) -> Vec<Step> {
    let restores = saved.iter().flat_map(|(&from, tables)| {
        // Only a node with a copy can tell which records are absent.
        let at = if can_merge_restore(facts, from) { from } else { facts.asked };
        restores_if_empty(facts, from, at, tables.clone())
    });
    restores.collect()
}

/// With `saves_other_voters`, each voter that is rebuilt is saved too, because it may have writes that the survivor lacks.
fn recovery(facts: &ClusterFacts, saves_other_voters: bool) -> Vec<Step> {
    let survivor = recovering::best_survivor(facts);
    let first = survivor.map_or(facts.asked, |survivor| survivor.node);
    let sources = recovering::tables_to_restore(facts, survivor);

    // All backups come first, because a stop empties a member's memory.
    let voters =
        facts.running().map(|it| it.node).filter(|it| saves_other_voters && facts.votes(*it) && *it != first);
    let saved: BTreeSet<_> = sources.keys().copied().chain(voters).lean_collect();
    let mut steps: Vec<_> = saved.into_iter().map(Step::BackUp).collect();
    steps.extend(facts.running().map(|member| Step::Stop(member.node)));
    match survivor {
        Some(_) => steps.extend([Step::Recover(first), Step::Start(first)]),
        None => steps.push(Step::Found(first)),
    }
    for (from, tables) in sources {
        let (emptied, outdated) = tables
            .into_iter()
            .partition(|id| survivor.is_some_and(|survivor| restarts_empty(facts, *id, survivor, from)));
        steps.extend(restore(from, first, emptied, LiveRecords::Kept));
        steps.extend(restore(from, first, outdated, LiveRecords::Replaced));
    }
    let mut steps = with_stopped_clients(steps, first);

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
    let replacement = Step::Restore {
        from: node,
        at: leader,
        tables: tables.clone(),
        only_if_empty: false,
        live_records: LiveRecords::Replaced,
    };
    let removal = Step::Remove { node, force: true };

    // Afterwards the holder takes a snapshot or is no member, and either ends its other tables in memory.
    let in_memory = facts
        .restorable_tables()
        .filter(|(id, table)| table.is_loaded_at(node) && !table.is_on_disk_of(node) && !tables.contains(id));
    let others = restores_if_empty(facts, node, leader, in_memory.map(|(id, _)| id).collect());

    let (first_step, mut last_resort) = match awaited {
        AwaitedHolder::Absent(_) => (Step::Start(node), vec![removal.clone()]),
        AwaitedHolder::HalfJoined(_) => {
            (Step::Start(node), vec![Step::BackUpIfRunning(node), replacement, removal.clone()])
        }
        AwaitedHolder::Outdated(_) if tables.is_empty() => (Step::BackUp(node), vec![removal.clone()]),
        AwaitedHolder::Outdated(_) => (Step::BackUp(node), vec![replacement]),
    };
    if first_step == Step::BackUp(node) {
        last_resort.extend(others);
    }

    let mut advice = Advice::new(Situation::TableWaits, vec![node], backups_behind_cuts(facts));
    advice.steps.push(first_step);
    advice.tables_at_risk = tables;
    if last_resort.contains(&removal) {
        // The member may also have the newest copy of a table that first waits for another member.
        let mut further = tables_given_up_with(facts, node);
        further.retain(|id| !advice.tables_at_risk.contains(id));
        advice.tables_at_risk.extend(further);
    }
    advice.last_resort = with_stopped_clients(last_resort, leader);
    Some(advice)
}

fn for_missing(facts: &ClusterFacts, member: &MemberFacts, leader: NodeId) -> Advice {
    let node = member.node;
    let first_step = match member.attendance {
        Attendance::InOtherCluster => Step::Join { node, peer: leader },
        _ => Step::Start(node),
    };
    let mut advice = Advice::new(Situation::MemberMissing, vec![node], vec![first_step]);

    let decision =
        predict(facts, node, Departure::Removal(RemovalReason::Operator, RemoveOptions::default()));
    if decision.refuses(|why| matches!(why, Refusal::LastCopy { .. })) {
        // The table is about to be reported as waiting.
    } else if decision.refuses(|why| *why == Refusal::Running) {
        advice.steps.push(Step::AskAt(leader));
    } else if decision.refuses(Refusal::is_for_disk) {
        advice.last_resort = vec![Step::AddDisk(node)];
    } else if let Decision::Granted(grant) = decision {
        advice.last_resort = vec![Step::Remove { node, force: false }];
        advice.tables_at_risk = grant.tables_at_risk;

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

/// Whether the recovered `survivor` is known to have the table without records, and with the definition that `holder` has.
fn restarts_empty(facts: &ClusterFacts, id: TableId, survivor: &MemberFacts, holder: NodeId) -> bool {
    facts.tables.get(&id).is_some_and(|table| !table.is_on_disk_of(survivor.node) && !table.is_read_only)
        && facts.running().any(|member| member.node == holder && member.applied <= survivor.last)
        && survivor.can_merge_restore
        && !simulation::has(Mutation::ReplacementAdvised)
}

fn can_merge_restore(facts: &ClusterFacts, node: NodeId) -> bool {
    facts.running().any(|member| member.node == node && member.can_merge_restore)
}

fn restore(from: NodeId, at: NodeId, tables: Vec<TableId>, live_records: LiveRecords) -> Option<Step> {
    (!tables.is_empty()).then_some(Step::Restore { from, at, tables, only_if_empty: false, live_records })
}

fn restores_if_empty(
    facts: &ClusterFacts,
    from: NodeId,
    at: NodeId,
    tables: Vec<TableId>,
) -> impl Iterator<Item = Step> {
    let (merged, others): (Vec<_>, _) = tables.into_iter().partition(|id| {
        can_merge_restore(facts, from) && facts.tables.get(id).is_some_and(|table| !table.is_read_only)
    });
    let groups = [(merged, LiveRecords::Kept), (others, LiveRecords::Refused)]
        .into_iter()
        .filter(|(tables, _)| !tables.is_empty());
    groups.map(move |(tables, live_records)| Step::Restore {
        from,
        at,
        tables,
        only_if_empty: true,
        live_records,
    })
}

/// A replacement discards what clients have written since its backup, so the clients stop before all other steps.
fn with_stopped_clients(steps: Vec<Step>, at: NodeId) -> Vec<Step> {
    let replaces = steps.iter().any(|step| matches!(step, Step::Restore { live_records: LiveRecords::Replaced, tables, .. } if !tables.is_empty()));
    if !replaces || simulation::has(Mutation::ReplacementAdvised) {
        return steps;
    }
    [vec![Step::StopClients(at)], steps, vec![Step::StartClients(at)]].concat()
}
