//! Keeps a member from replacing its data by a join while it has the last copy of a table.

use std::collections::BTreeSet;

use tabularaft_engine::error::JoinError;
use tabularaft_engine::rpc::error::PeerError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transfer::{CopyError, copies_on_disk};
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{TableView, View};

use crate::membership::roster::details::Reported;
use crate::membership::standing::history::other_side::OtherSide;
use crate::membership::standing::history::summary::HistorySummary;
use crate::membership::standing::node_standing::NodeStanding;
use crate::membership::standing::old_files::{has_disk_copy, has_diverged};
use crate::node::shared::NodeShared;

/// What a node has learned before it replaces its data. Empty unless the node rejoins its own cluster.
#[derive(Default)]
pub(super) struct RejoinFacts {
    /// The tables of the cluster that the node has on disk.
    pub(super) on_disk: BTreeSet<TableId>,
    /// The peer's.
    pub(super) history: Option<HistorySummary>,
    /// The ram tables whose records the node gives up, although the cluster has lost them.
    pub(super) emptied: Vec<TableName>,
}

/// Before a node replaces its data by that of `peer` in the same cluster.
///
/// # Errors
///
/// The peer runs on old files, or has not loaded one of the tables. The copy checks the tables again, but by then the
/// node has lost its id.
pub(super) async fn check_rejoin(node: &NodeShared, peer: &str) -> Result<RejoinFacts, JoinError> {
    let Some(replica) = node.replica() else { return Ok(RejoinFacts::default()) };
    let answers = tokio::join!(ask(node, peer, &Call::Describe), OtherSide::ask_without_id(node, peer));
    let (Ok(Answer::Describe(theirs)), Some(OtherSide { history, .. })) = answers else {
        return Err(JoinError::NotReady(format!("{peer} does not say which tables it has")));
    };

    if history.is_older_than_that_of(&replica, NodeStanding::of(node).has_old_files()) {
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

    // The voters lose entries only together with their memory, and they take no copy from a node that has those entries.
    let has_diverged = has_diverged(&NodeStanding::of(node), &replica, Some(&history));
    let is_lost = |id| has_diverged || theirs.tables.iter().any(|held| held.id == id && held.loading);
    let emptied = view.tables().filter(|copy| has_records_only_in_memory(&view, copy) && is_lost(copy.id()));
    Ok(RejoinFacts {
        on_disk,
        history: Some(history),
        emptied: emptied.map(|copy| copy.def().name.clone()).collect(),
    })
}

/// Whether the copy has records of the application, and no member has the table on disk.
fn has_records_only_in_memory(view: &View, copy: &TableView) -> bool {
    let def = copy.def();
    let is_ram_table = view.schema().table_by_id(copy.id()).is_some_and(|table| !has_disk_copy(table));
    is_ram_table && copy.is_ready() && !copy.is_empty() && !def.is_system() && !def.options.local_content
}

/// Refuses a node without the cluster's data the place of a member whose disk a table waits for. Its volume may
/// only have failed to mount.
pub(super) async fn check_join(node: &NodeShared, peer: &str) -> Result<(), JoinError> {
    if node.storage.is_diskless() {
        return Ok(());
    }
    // A node without a replica lists no table, whether or not one waits.
    let Ok(Answer::Details { of: Some(_), json }) = ask(node, peer, &Call::Details).await else {
        return Err(JoinError::NotReady(format!("{peer} does not say whether a table waits for this node")));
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
