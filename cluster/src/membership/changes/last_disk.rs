//! Keeps a cluster with disc tables from giving up its last disk. Only a forced removal may do that.
//!
//! ```text
//! unsafe: the node with the disk leaves -> a diskless voter acknowledges disc writes -> it restarts -> all is gone
//! safe:   the leave is refused until another node with a disk has joined
//! ```

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, NodeId};

use super::able::Able;
use super::presence::learn_disk;
use super::voters::steps;
use crate::engine::raft::RaftError;
use crate::engine::replica::Replica;
use crate::engine::replica::reconcile::{Next, Reconcile};

/// Refuses new voters of which none runs with a disk, if a node with a disk would lose its vote.
pub(super) fn check_voters(
    replica: &Replica,
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
    able: &Able,
) -> Result<(), RaftError> {
    let answering = able.agreeing(true);
    let keeps_disk = new.intersection(&answering).any(|node| has_disk(replica, *node));

    // A change that is impossible anyway is refused for that reason, which has another remedy.
    if keeps_disk || steps(old, new, &answering).is_err() {
        return Ok(());
    }
    old.difference(new)
        .filter(|node| has_disk(replica, **node))
        .try_for_each(|node| refuse(replica, *node, " that may vote"))
}

/// Refuses that a member with a disk goes, unless another member is known to have a disk.
pub(super) async fn check_going(replica: &Replica, node: NodeId) -> Result<(), RaftError> {
    let mut members = replica.peers.members();
    // The member that goes is asked last, and so only if it matters.
    members.sort_by_key(|member| member.id == node);

    for member in members {
        learn_disk(replica, &member).await;
        if has_disk(replica, member.id) {
            return if member.id == node { refuse(replica, node, "") } else { Ok(()) };
        }
    }
    Ok(())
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
            for voter in replica.peers.members().iter().filter(|member| voters.contains(&member.id)) {
                learn_disk(replica, voter).await;
            }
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
