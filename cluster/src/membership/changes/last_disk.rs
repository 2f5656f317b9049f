//! Keeps a cluster with disc tables from giving up its last disk. Only a forced removal may do that.
//!
//! ```text
//! unsafe: the node with the disk leaves -> a diskless voter acknowledges disc writes -> it restarts -> all is gone
//! safe:   the leave is refused until another node with a disk has joined
//! ```

use std::collections::BTreeSet;

use tabularaft_schema::{CopyMode, NodeId};

use super::able::Able;
use super::presence::presence_of;
use super::voters::steps;
use crate::engine::raft::RaftError;
use crate::engine::replica::Replica;

/// Refuses new voters of which none runs with a disk, if one of the old voters does.
pub(super) fn check_voters(
    replica: &Replica,
    old: &BTreeSet<NodeId>,
    new: &BTreeSet<NodeId>,
    able: &Able,
) -> Result<(), RaftError> {
    let answering = able.agreeing(true);
    let mut with_disk = answering.clone();
    with_disk.retain(|node| replica.member_disks.has_disk(*node) == Some(true));

    // A change that is impossible anyway is refused for that reason, which has another remedy.
    if !with_disk.is_disjoint(new) || steps(old, new, &answering).is_err() {
        return Ok(());
    }
    with_disk.intersection(old).try_for_each(|node| refuse(replica, *node, "that may vote"))
}

/// Refuses that a running member with a disk goes, if all other members are diskless.
pub(super) async fn check_going(replica: &Replica, node: NodeId) -> Result<(), RaftError> {
    let members = replica.peers.members();
    for other in members.iter().filter(|member| member.id != node) {
        if replica.member_disks.has_disk(other.id).is_none()
            && let Some(presence) = presence_of(replica, other.id, &other.address).await
        {
            replica.member_disks.note(other.id, !presence.diskless);
        }
        if replica.member_disks.has_disk(other.id) == Some(true) {
            return Ok(());
        }
    }

    let Some(going) = members.iter().find(|member| member.id == node) else { return Ok(()) };
    match presence_of(replica, node, &going.address).await {
        Some(presence) if !presence.diskless => refuse(replica, node, "that answers"),
        _ => Ok(()),
    }
}

/// Whether this node's vote could go to the other members without giving up the last disk.
pub(crate) fn may_give_up_vote(replica: &Replica) -> bool {
    let view = replica.store.view();
    let own = replica.node();
    let mut successors =
        view.system().members.iter().filter(|(id, it)| **id != own && it.may_vote && it.status.is_active());
    let needs_disk = replica.member_disks.has_disk(own) == Some(true) && disc_table(replica, own).is_some();

    successors.any(|(id, _)| !needs_disk || replica.member_disks.has_disk(*id) != Some(false))
}

/// `among`: the members of which the node is the last one with a disk.
fn refuse(replica: &Replica, node: NodeId, among: &str) -> Result<(), RaftError> {
    let Some(table) = disc_table(replica, node) else { return Ok(()) };
    let name = replica.name_of(node);
    Err(RaftError::Failed(format!(
        "{name} is the last member with a disk {among}, so writes to table {table} would reach no disk; first add, \
         start or promote a node with a data directory, or give the disk up with \
         `store-admin cluster remove {name} --force --live`"
    )))
}

/// The name of a replicated table that this member is meant to keep on its disk.
fn disc_table(replica: &Replica, node: NodeId) -> Option<String> {
    let view = replica.store.view();
    let name = &view.system().members.get(&node)?.name;
    let mut tables = view.schema().tables().filter(|it| !it.def.options.local_content && !it.def.is_system());

    tables.find(|it| it.mode_on(name).is_some_and(CopyMode::is_on_disk)).map(|it| it.def.name.to_string())
}
