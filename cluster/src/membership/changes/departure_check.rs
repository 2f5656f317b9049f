//! The leader's refusals that keep a cluster from giving up the last copy of a table, or its last disk. `copy_safety` and
//! `rules::voting` decide. Only a forced removal passes.
//!
//! ```text
//! unsafe: the node with the disk leaves -> a diskless voter acknowledges disc writes -> it restarts -> all is gone
//! safe:   the leave is refused until another node with a disk has joined
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_engine::copy_safety::{CopyCommand, CopyContent, CopyRisk};
use tabularaft_engine::raft::RaftError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::member_survey::{MemberSurvey, learn_disks};
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeId, Table};

use super::able::Able;
use crate::membership::rules::voting::{Candidate, last_disks_going, steps};

/// Refuses new voters of which none runs with a disk, if a node with a disk would lose its vote.
pub(super) fn check_votes(
    replica: &Replica,
    candidates: &[Candidate],
    new: &BTreeSet<NodeId>,
    able: &Able,
) -> Result<(), RaftError> {
    let answering = able.agreeing(true);
    let old = candidates.iter().filter(|it| it.votes).map(|it| it.node).lean_collect();
    // A change that is impossible anyway is refused for that reason, which has another remedy.
    if steps(&old, new, &answering).is_err() {
        return Ok(());
    }

    last_disks_going(candidates, new, &answering)
        .into_iter()
        .try_for_each(|node| refuse(replica, node, " that may vote"))
}

/// Refuses a leave or a removal that would cost a table too much, and logs what an accepted one costs.
pub(super) async fn check_copies(replica: &Replica, node: NodeId, is_forced: bool) -> Result<(), RaftError> {
    let command = if is_forced { CopyCommand::ForceOut(node) } else { CopyCommand::Depart(node) };

    // Usually the leader's own copies are enough, and no silent member has to be waited for.
    let has_all_tables = replica.store.view().tables().all(|copy| copy.is_ready());
    if has_all_tables && risks(replica, &MemberSurvey::default(), command).is_empty() {
        return Ok(());
    }

    let survey = MemberSurvey::of_all(replica).await;
    let risks = risks(replica, &survey, command);
    let name = replica.name_of(node);
    match risks.iter().filter(|(_, risk)| command.is_refused_at(*risk)).max_by_key(|(_, risk)| *risk) {
        Some((table, CopyRisk::LastCopy)) => {
            let placement = survey.placement(replica, table);
            let answers =
                placement.iter().any(|copy| copy.node == node && copy.content != CopyContent::Unknown);
            let live = if answers { " --live" } else { "" };
            Err(RaftError::Failed(format!(
                "it may have the last copy of table {}; let it run until the others have loaded the table, or give \
                 the records up with `store-admin cluster remove {name} --force{live}`",
                table.def.name
            )))
        }
        Some(_) => refuse(replica, node, ""),
        None => {
            for (table, _) in risks.iter().filter(|_| has_disk(replica, node)) {
                tracing::warn!(member = name, table = %table.def.name, "a member goes that may have the last disk copy of a table");
            }
            Ok(())
        }
    }
}

/// The tables that the command may leave on no disk, or without a copy.
fn risks(replica: &Replica, survey: &MemberSurvey, command: CopyCommand) -> Vec<(Arc<Table>, CopyRisk)> {
    let schema = Arc::clone(replica.store.view().schema());
    let replicated = schema.tables().filter(|table| !table.def.options.local_content);
    let risks = replicated.map(|table| (Arc::clone(table), command.risk(&survey.placement(replica, table))));

    // The store's own tables alone keep no disk in the cluster.
    risks
        .filter(|(table, risk)| {
            *risk >= if table.def.is_system() { CopyRisk::LastCopy } else { CopyRisk::OnNoDisk }
        })
        .collect()
}

/// Whether this node's vote could go to the other members without giving up the last disk.
pub(crate) fn may_give_up_vote(replica: &Replica) -> bool {
    let view = replica.store.view();
    let own = replica.node();
    let mut successors =
        view.system().members.iter().filter(|(id, it)| **id != own && it.may_vote && it.status.is_active());
    let needs_disk = has_disk(replica, own) && disc_table(replica, own).is_some();

    successors.any(|(id, _)| !needs_disk || replica.member_disks.has_disk(*id) != Some(false))
}

/// A voter's task: asks the other voters for their disks, since it may lead once they are down.
pub(crate) struct DiskSurvey;

impl Reconcile for DiskSurvey {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        replica.member_disks.forget_former_members(replica.node(), replica.store.view().system());

        let voters = replica.raft().map(|raft| raft.membership().voters).unwrap_or_default();
        if voters.contains(&replica.node()) {
            let mut members = replica.peers.members();
            members.retain(|member| voters.contains(&member.id));
            learn_disks(replica, &members).await;
        }
        Next::OnChange
    }
}

/// False, too, for a member that has not told this node.
fn has_disk(replica: &Replica, node: NodeId) -> bool {
    replica.member_disks.has_disk(node) == Some(true)
}

/// `among` narrows the members of which the node is the last one with a disk.
fn refuse(replica: &Replica, node: NodeId, among: &str) -> Result<(), RaftError> {
    let Some(table) = disc_table(replica, node) else { return Ok(()) };
    let name = replica.name_of(node);
    Err(RaftError::Failed(format!(
        "{name} is the last member with a disk{among}, so writes to table {table} would reach no disk; first add, \
         start or promote a node with a data directory, or give the disk up: run \
         `store-admin cluster remove {name} --force --live` at another member"
    )))
}

/// The name of a replicated table that this member is meant to keep on its disk.
fn disc_table(replica: &Replica, node: NodeId) -> Option<String> {
    let view = replica.store.view();
    let name = &view.system().members.get(&node)?.name;
    let mut tables = view.schema().tables().filter(|it| !it.def.options.local_content && !it.def.is_system());

    tables.find(|it| it.mode_on(name).is_some_and(CopyMode::is_on_disk)).map(|it| it.def.name.to_string())
}
