//! Where the copies are, compared with who votes: a voter holds every table, and a disc table is safe only on the
//! disks of a majority of the voters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::base::text::joined;
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::voters::Voters;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeId, NodeName, SchemaChange, Table, TableId, TableName};
use tabularaft_store::View;

use super::advice_report::AdviceReport;
use super::details::{self, Reported};
use crate::node::shared::NodeShared;

const ASK_MS: u64 = 1_000;

/// The name of a member, and the first table that it does not hold.
fn lacked(view: &View, node: NodeId) -> Option<(&NodeName, &Arc<Table>)> {
    let name = &view.system().members.get(&node)?.name;
    let table = view.schema().tables().find(|table| table.mode_on(name).is_none())?;
    (!simulation::has(Mutation::VoteWithoutTables)).then_some((name, table))
}

/// Why the copies of this member rule out a vote, and the way out.
pub(crate) fn why_incomplete(view: &View, node: NodeId) -> Option<String> {
    let (name, table) = lacked(view, node)?;
    Some(format!(
        "a voter holds every table, and {name} lacks {0}; run `store-admin copy-table {0} --to {name} --copy {1}`",
        table.def.name, table.def.copy
    ))
}

/// A warning for each table that is meant to be on disk, and is on the disks of no majority of the voters.
pub(crate) fn on_few_disks(replica: &Replica, reports: &[Reported]) -> BTreeMap<TableName, String> {
    let view = &replica.store.view();
    let known =
        view.system().members.iter().filter(|(node, _)| replica.member_disks.has_disk(**node) == Some(false));
    let reported = reports.iter().filter(|it| it.is_diskless).map(|it| &it.details.name);
    let diskless: BTreeSet<&NodeName> = known.map(|(_, member)| &member.name).chain(reported).lean_collect();
    // A cluster without disks promises nothing about them. But the warning outlasts the silence of all disks.
    let has_silent_disk = reports.iter().flat_map(|it| &it.standing).any(|standing| standing.knows_of_disk);
    if !has_silent_disk && reports.iter().all(|it| it.is_diskless || it.details.version.is_none()) {
        return BTreeMap::new();
    }
    let voters = Voters::applied_in(view);
    let answering: BTreeSet<NodeId> =
        reports.iter().filter_map(|report| Some(report.of?.node)).lean_collect();
    let has_quorum = voters.has_majority(|voter| answering.contains(&voter));
    let can_copy_to = |node: &NodeId| voters.has(*node) && answering.contains(node) && has_quorum;
    let warning = |table: &Arc<Table>| {
        let unsaved = listing(reports, table, |its| &its.unsaved_tables);
        // An ordered copy is no disk yet. While its table waits for a member, the copy may stay empty for hours.
        let arriving = listing(reports, table, |its| &its.arriving_tables);
        let lacks_disk =
            |name: &NodeName| diskless.contains(name) || unsaved.contains(&name) || arriving.contains(&name);
        let with_disk = view.system().members.iter().filter(|(_, member)| !lacks_disk(&member.name));
        let (holders, others): (Vec<_>, Vec<_>) =
            with_disk.partition(|(_, member)| table.mode_on(&member.name).is_some_and(CopyMode::is_on_disk));
        if voters.has_majority(|voter| holders.iter().any(|(id, _)| **id == voter))
            || (holders.is_empty() && unsaved.is_empty() && !table.def.copy.is_on_disk())
        {
            return None;
        }
        let name = &table.def.name;
        let risk = if holders.is_empty() {
            "it does not survive a restart of all nodes".to_owned()
        } else {
            let names = joined(holders.iter().map(|(_, member)| &member.name), " and ");
            format!(
                "if the other nodes restart, it waits for {names}, may lose the writes that are missing there, and \
                 does not survive the loss of that data"
            )
        };
        let remedy = match others.iter().find(|(id, _)| can_copy_to(id)) {
            _ if view.table(table.id).is_some_and(|copy| !copy.is_ready()) => {
                "add a disk once the table is loaded".to_owned()
            }
            _ if !unsaved.is_empty() => format!("free some space on {}", joined(unsaved, " and ")),
            _ if !arriving.is_empty() => {
                format!("the copy on {} is still loading", joined(arriving, " and "))
            }
            Some((_, voter)) => {
                format!("`store-admin copy-table {name} --to {} --copy disc` adds a disk", voter.name)
            }
            None if !voters.all().is_subset(&answering) => "start the voters that do not answer".to_owned(),
            None => "give more voters a data directory".to_owned(),
        };
        let voting = holders.iter().filter(|(id, _)| voters.has(**id)).count();
        let all = voters.all().len();
        Some((
            name.clone(),
            format!("table {name} is on the disks of {voting} of {all} voters: {risk}; {remedy}"),
        ))
    };
    let replicated =
        view.schema().tables().filter(|table| !table.def.options.local_content && !table.def.is_system());
    replicated.filter_map(warning).lean_collect()
}

/// The members whose reports have the table in this list.
fn listing<'r>(
    reports: &'r [Reported],
    table: &Table,
    list: fn(&AdviceReport) -> &[TableId],
) -> Vec<&'r NodeName> {
    let lists_table =
        |report: &&Reported| report.standing.as_ref().is_some_and(|its| list(its).contains(&table.id));
    reports.iter().filter(lists_table).map(|report| &report.details.name).collect()
}

/// A task of the leader. It gives a voter the tables that it lacks, since a stored cluster may have such a voter, and
/// logs the tables that a change has left on few disks.
pub(crate) struct Placement {
    node: Weak<NodeShared>,
    /// The version of the schema and the voters that were checked last.
    checked: (u64, BTreeSet<NodeId>),
    warned: BTreeMap<TableName, String>,
}

impl Placement {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, checked: Default::default(), warned: BTreeMap::new() }
    }
}

impl Reconcile for Placement {
    const PAUSE_MS: u64 = 500;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let view = replica.store.view();
        let present = (view.schema().version(), voters_of(&view).into_keys().lean_collect());
        drop(view);
        let Some(node) = self.node.upgrade().filter(|_| present != self.checked) else {
            return Next::OnChange;
        };
        while let Some(change) = next_repair(replica) {
            tracing::warn!(?change, "a voter lacks a table, and gets a copy of it");
            if replica.write_as_leader(Request::one(Op::Schema(change))).await.is_err() {
                return Next::Soon;
            }
        }
        let reports = details::of_all(&node, replica, ASK_MS).await;
        let warnings = on_few_disks(replica, &reports);
        for (table, why) in warnings.iter().filter(|(table, why)| self.warned.get(*table) != Some(why)) {
            tracing::warn!(%table, why, "a table is on too few disks");
        }
        self.warned = warnings;
        self.checked = present;
        Next::OnChange
    }
}

fn next_repair(replica: &Replica) -> Option<SchemaChange> {
    let view = replica.store.view();
    let (name, table) = voters_of(&view).into_keys().find_map(|voter| lacked(&view, voter))?;
    Some(SchemaChange::SetCopy { table: table.def.name.clone(), node: name.clone(), mode: table.def.copy })
}
