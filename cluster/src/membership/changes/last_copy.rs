//! Keeps a member from leaving, being removed or discarding its data while it has the last copy of a table.

use std::collections::BTreeSet;

use tabularaft_schema::{NodeId, TableId};

use crate::engine::error::JoinError;
use crate::engine::raft::RaftError;
use crate::engine::replica::Replica;
use crate::engine::replica::copy_sources::Source;
use crate::engine::rpc::message::{Answer, Call};
use crate::engine::transfer::{CopyError, copies_on_disk};
use crate::node::shared::NodeShared;

/// At the leader: fails if the member that goes has, or may have, records that no other member has loaded.
pub(super) async fn check_going(replica: &Replica, node: NodeId) -> Result<(), RaftError> {
    let view = replica.store.view();
    let is_loaded = |id| view.table(id).is_some_and(|copy| copy.is_ready());
    let lacking: Vec<_> = view.schema().tables().filter(|table| !is_loaded(table.id)).cloned().collect();
    drop(view);
    if lacking.is_empty() {
        return Ok(());
    }
    let sources = Source::ask_all(replica).await;
    let Some(going) = sources.iter().find(|source| source.member.id == node) else { return Ok(()) };
    for table in lacking {
        let may_have_it =
            going.has_loaded(table.id) || (going.description.is_none() && going.keeps_on_disk(&table));
        if may_have_it && !sources.iter().any(|other| other.member.id != node && other.has_loaded(table.id)) {
            return Err(RaftError::Failed(format!(
                "it may have the last copy of table {}; let it run until the others have loaded the table, or give \
                 the records up with `store-admin cluster remove {} --force`",
                table.def.name, going.member.name
            )));
        }
    }
    Ok(())
}

/// Before a node replaces its data by that of `peer` in the same cluster: the tables that it has on disk.
///
/// # Errors
///
/// The peer has not loaded one of them. The copy checks that again, but by then the node has lost its id.
pub(super) async fn check_rejoin(node: &NodeShared, peer: &str) -> Result<BTreeSet<TableId>, JoinError> {
    let Some(replica) = node.replica() else { return Ok(BTreeSet::new()) };
    let peers = node.peers_without_id(replica.peers.cluster_id());
    let answer = peers.call(peer, &Call::Describe).await;
    peers.close().await;
    let Ok(Answer::Describe(theirs)) = answer else {
        return Err(JoinError::NotReady(format!("{peer} does not say which tables it has")));
    };
    let view = replica.store.view();
    let on_disk = copies_on_disk(&view);
    let lacking = theirs.tables.iter().find(|held| held.loading && on_disk.contains(&held.id));
    if let Some(copy) = lacking.and_then(|held| view.table(held.id)) {
        let why = CopyError::WouldLoseCopy { address: peer.to_owned(), table: copy.def().name.clone() };
        return Err(JoinError::NotReady(why.to_string()));
    }
    Ok(on_disk)
}
