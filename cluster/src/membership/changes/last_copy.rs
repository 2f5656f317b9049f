//! Keeps a member from replacing its data by a join while it has the last copy of a table.

use std::collections::BTreeSet;

use tabularaft_engine::error::JoinError;
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transfer::{CopyError, copies_on_disk};
use tabularaft_schema::TableId;

use crate::membership::roster::details::Reported;
use crate::membership::standing::history::other_side::{HistoryAnswer, OtherSide};
use crate::membership::standing::node_standing::NodeStanding;
use crate::node::shared::NodeShared;

/// Before a node replaces its data by that of `peer` in the same cluster: the tables that it has on disk.
///
/// # Errors
///
/// The peer runs on old files, or has not loaded one of the tables. The copy checks the tables again, but by then the
/// node has lost its id.
pub(super) async fn check_rejoin(node: &NodeShared, peer: &str) -> Result<BTreeSet<TableId>, JoinError> {
    let Some(replica) = node.replica() else { return Ok(BTreeSet::new()) };
    let answers = tokio::join!(ask(node, peer, &Call::Describe), OtherSide::ask_without_id(node, peer));
    let (Ok(Answer::Describe(theirs)), Some(history)) = answers else {
        return Err(JoinError::NotReady(format!("{peer} does not say which tables it has")));
    };

    if let HistoryAnswer::Told(other) = history
        && other.history.is_older_than_that_of(&replica, NodeStanding::of(node).has_old_files())
    {
        return Err(JoinError::NotReady(format!(
            "{peer} lacks changes of the members that this node has; if {peer} runs on restored files, stop that node"
        )));
    }

    let view = replica.store.view();
    let on_disk = copies_on_disk(&view);
    let lacking = theirs.tables.iter().find(|held| held.loading && on_disk.contains(&held.id));
    if let Some(copy) = lacking.and_then(|held| view.table(held.id)) {
        let why = CopyError::WouldLoseCopy { address: peer.to_owned(), table: copy.def().name.clone() };
        return Err(JoinError::NotReady(why.to_string()));
    }
    Ok(on_disk)
}

/// Refuses a node without the cluster's data the place of a member whose disk a table waits for. Its volume may
/// only have failed to mount.
pub(super) async fn check_join(node: &NodeShared, peer: &str) -> Result<(), JoinError> {
    if node.storage.is_diskless() {
        return Ok(());
    }
    let json = match ask(node, peer, &Call::Details).await {
        Ok(Answer::Details { of: Some(_), json }) => json,
        // A node without a replica lists no table, whether or not one waits.
        Ok(Answer::Details { of: None, .. }) | Err(_) => {
            return Err(JoinError::NotReady(format!(
                "{peer} does not say whether a table waits for this node"
            )));
        }
        // Release 0.1.0 does not know the call.
        Ok(_) => return Ok(()),
    };
    let waiting = serde_json::from_str(&json).map(|its: Reported| its.waiting).unwrap_or_default();
    match waiting.iter().find(|table| table.absent.contains(&node.name)) {
        Some(table) => {
            Err(JoinError::NotReady(format!("this node lacks the data of its name, and {}", table.why)))
        }
        None => Ok(()),
    }
}

pub(super) async fn ask(node: &NodeShared, peer: &str, call: &Call) -> Result<Answer, PeerError> {
    let peers = node.peers_without_id(None);
    let answer = peers.call(peer, call).await;
    peers.close().await;
    answer
}
