//! The changes of copies that the leader refuses, because they could cost a table its records.

use std::sync::Arc;

use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableName};
use tabularaft_store::{Store, SystemState, View};
use tokio::sync::OwnedMutexGuard;

use super::held_copies::{self, Placement};
use super::member_disks::MemberDisks;
use super::rejection::{Rejection, name};
use super::request::{Op, Request};
use crate::raft::{RaftHandle, voters_of};

/// Keeps the voters as they are, if the request may delete a copy.
pub(super) async fn lock_placement(
    raft: &RaftHandle,
    store: &Store,
    request: &Request,
) -> Option<OwnedMutexGuard<()>> {
    let deletes = request.ops.iter().any(|op| matches!(op, Op::Schema(SchemaChange::DeleteCopy { .. })));
    let may_delete =
        deletes || (request.is_exclusive() && held_copies::concerns(store.view().system(), request));
    if !may_delete {
        return None;
    }
    Some(Arc::clone(&raft.placement).lock_owned().await)
}

/// Empty unless the decision about this request needs it.
pub(super) fn placement(raft: &RaftHandle, disks: &MemberDisks, view: &View, request: &Request) -> Placement {
    if !held_copies::concerns(view.system(), request) {
        return Placement::default();
    }
    let voters = raft.membership().voters;
    let members = view.system().members.keys().copied();
    let only_disks = members.filter(|member| disks.may_be_only_disk(*member, &voters)).lean_collect();
    Placement { voters, only_disks }
}

/// Refuses to delete the copy of a voter.
pub(super) fn check_voters(raft: &RaftHandle, view: &View, request: &Request) -> Result<(), Rejection> {
    for op in &request.ops {
        let Op::Schema(SchemaChange::DeleteCopy { table, node }) = op else { continue };
        let Some((id, _)) = view.system().member_named(node) else { continue };
        // A change of voters that has timed out holds no lock, is not in the view, and may still be committed.
        if voters_of(view).contains_key(&id) || raft.membership().voters.contains(&id) {
            return Err(Rejection::Schema(why_voter_keeps(table, node)));
        }
    }
    Ok(())
}

pub fn why_voter_keeps(table: &TableName, node: &NodeName) -> String {
    format!(
        "{node} votes, and a voter holds every table; `copy-table {table} --to {node} --copy disc-only` frees \
         its memory, or run `store-admin cluster demote {node}` first, or let the node leave and join again \
         with `voter = false` in its configuration"
    )
}

/// Refuses to give up a copy on disk while the leader still loads the table.
pub(super) fn check(view: &View, change: &SchemaChange) -> Result<(), Rejection> {
    let (table, node) = match change {
        SchemaChange::DeleteCopy { table, node }
        | SchemaChange::SetCopy { table, node, mode: CopyMode::Ram } => (table, Some(node)),
        SchemaChange::SetDefaultCopy { table, mode: CopyMode::Ram } => (table, None),
        _ => return Ok(()),
    };
    // The copy hooks of a new node give up nothing.
    if node.is_some_and(|node| is_first_join(view.system(), node)) {
        return Ok(());
    }
    // As long as the leader lacks the records, the copy that is given up may be the only one that has them.
    match view.table_named(table) {
        Some(copy) if copy.is_loading() => Err(Rejection::TableLoading { table: name(copy) }),
        _ => Ok(()),
    }
}

/// Whether the node is being admitted under a new name. A joiner that replaces a member may still have that member's data.
fn is_first_join(system: &SystemState, node: &NodeName) -> bool {
    let Some((_, member)) = system.member_named(node) else { return false };
    let replaces =
        system.removed.values().any(|former| former.name == *node && former.at == member.admitted_at);

    member.start == 0 && !replaces
}
