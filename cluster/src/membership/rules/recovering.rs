//! Decides from which survivor a cluster is recovered, and which tables must come from backups.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use litemap::LiteMap;
use tabularaft_engine::voters::Voters;
use tabularaft_schema::{NodeId, TableId};

use super::cluster_facts::{ClusterFacts, MemberFacts, TableFacts};

/// The tables to take from the backup of each member.
pub(crate) type BackupSources = LiteMap<NodeId, Vec<TableId>>;

/// Prefers the most tables on disk, then the highest term, then the highest index. The index alone could choose a deposed
/// leader, whose long log lacks acknowledged writes. `None`: no running member has a data directory that opens.
pub(crate) fn best_survivor(facts: &ClusterFacts) -> Option<&MemberFacts> {
    let usable = facts.running().filter(|member| member.has_disk != Some(false) && member.fault.is_none());
    usable.max_by_key(|member| {
        let tables_on_disk = facts.tables.values().filter(|table| table.is_on_disk_of(member.node)).count();
        (tables_on_disk, member.last, facts.votes(member.node), Reverse(member.node))
    })
}

/// The running member with the newest records of the table. Of equal copies, a copy on disk comes first.
pub(crate) fn newest_holder<'a>(facts: &'a ClusterFacts, table: &TableFacts) -> Option<&'a MemberFacts> {
    let holders = facts.running().filter(|member| table.is_loaded_at(member.node));
    holders.max_by_key(|member| {
        (member.applied.map(|at| at.index), table.is_on_disk_of(member.node), Reverse(member.node))
    })
}

/// Whether a running member has the table, and has applied as much as each other running member.
pub(crate) fn has_current_holder(facts: &ClusterFacts, table: &TableFacts) -> bool {
    let applied = |member: &MemberFacts| member.applied.map(|at| at.index);
    newest_holder(facts, table)
        .is_some_and(|holder| facts.running().all(|other| applied(other) <= applied(holder)))
}

/// The tables of which a running member has newer records than the disk of the `survivor`.
pub(crate) fn tables_to_restore(facts: &ClusterFacts, survivor: Option<&MemberFacts>) -> BackupSources {
    let mut sources = BackupSources::new();
    for (id, table) in facts.restorable_tables() {
        let Some(holder) = newest_holder(facts, table) else { continue };
        if !survivor
            .is_some_and(|survivor| table.is_on_disk_of(survivor.node) && survivor.last >= holder.applied)
        {
            sources.entry(holder.node).or_default().push(id);
        }
    }
    sources
}

/// Whether the `kept` members can elect a leader, as far as the stopped node `own` can tell.
///
/// A node whose machine has crashed votes only when all voters are present. The only voter is a majority, but has no other
/// way than a recovery to declare that its volume was rolled back.
pub(crate) fn is_needless(
    own: NodeId,
    has_crashed: bool,
    kept: &BTreeSet<NodeId>,
    voters: &BTreeSet<NodeId>,
) -> bool {
    let waits_for_lost_voter = has_crashed && !voters.is_subset(kept);
    let voters = Voters::new(voters.iter().copied());
    voters.has_majority(|voter| kept.contains(&voter)) && !waits_for_lost_voter && !voters.is_only(own)
}
