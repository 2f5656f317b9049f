//! A node that has lost its data founds a cluster at its next start, as a new node does. Its former cluster still dials it,
//! and so shows the mistake.
//!
//! ```text
//! n1 founds cluster A, n2 joins -> n1 loses its disk, and founds the empty cluster B -> n2 dials n1
//! n1 asks n2 for A's members -> A has a member n1 at this very address -> n1 stops serving -> without records, n1 joins A
//! ```
//!
//! A node that waits beside the backups of A, instead of founding B, joins in the same way.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::transport::Hello;
use tabularaft_store::Identity;

use super::other_side::OtherSide;
use crate::membership::changes::{LocalData, export_tables, join_cluster};
use crate::membership::standing::ending::Ending;
use crate::membership::standing::node_standing::NodeStanding;
use crate::membership::standing::not_member::{end_membership, lock_membership};
use crate::node::lifecycle::Lifecycle;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;

/// Between two questions to a cluster that dials this node, but does not name it.
const ASKING_PAUSE: Duration = Duration::from_secs(1);
const JOIN_PAUSE_MIN: Duration = Duration::from_millis(500);
const JOIN_PAUSE_MAX: Duration = Duration::from_secs(10);

/// For each dialer that this node refuses as a member of another cluster. It does not block.
pub(crate) fn note_dialer(node: &Arc<NodeShared>, hello: &Hello) {
    let is_foreign_member = hello.from.node_id != 0
        && hello.cluster_name == node.config.cluster_name
        && hello.cluster_id.is_some_and(|theirs| may_have_lost(node, theirs));
    if !is_foreign_member || simulation::has(Mutation::EmptyFounderServes) {
        return;
    }
    let Ok(one_at_a_time) = Arc::clone(&node.membership.lost_data_check).try_lock_owned() else { return };

    let (executor, node, address) = (node.executor(), Arc::clone(node), hello.from.advertise.clone());
    let check: BoxFuture<'static, ()> = Box::pin(async move {
        if let Some(other) =
            OtherSide::ask_without_id(&node, &address).await.filter(|other| expects(other, &node))
        {
            stop(&node, &other).await;
            join_while_empty(&node, &other).await;
        }
        runtime::within(ASKING_PAUSE, node.stopping()).await;
        drop(one_at_a_time);
    });
    executor.spawn(check);
}

/// Whether the node has no data of this cluster, and has founded a cluster unasked in which it votes alone, or is about to.
fn may_have_lost(node: &NodeShared, cluster: u128) -> bool {
    let is_own_founding =
        |identity: Identity| identity.founded_unasked && !identity.founding && identity.cluster_id != cluster;
    let votes_alone = || node.replica().is_some_and(|replica| voters_of(&replica.store.view()).len() == 1);
    waits_to_found(node) || (node.storage.identity().is_some_and(is_own_founding) && votes_alone())
}

fn waits_to_found(node: &NodeShared) -> bool {
    let formation = &node.membership.formation;
    formation.forms_at_start() && node.is_unformed() && formation.restraint.why_restoring().is_none()
}

fn expects(other: &OtherSide, node: &NodeShared) -> bool {
    let address = node.advertise();
    other.history.cluster_id.is_some_and(|theirs| may_have_lost(node, theirs))
        && other
            .history
            .nodes
            .iter()
            .any(|member| member.name == node.name && member.address.as_ref() == Some(&address))
}

fn has_records(node: &NodeShared) -> bool {
    node.replica().is_some_and(|replica| !export_tables::holdings(&replica.store.view()).is_empty())
}

/// Does nothing if the node has stopped already, or has no cluster.
async fn stop(node: &Arc<NodeShared>, other: &OtherSide) {
    let Some(asked) = node.replica().map(|replica| Arc::downgrade(&replica)) else { return };
    let Some(_cycle) = lock_membership(node, &asked).await else { return };
    let Some(replica) = asked.upgrade().filter(|_| expects(other, node)) else { return };
    // The pause comes before the look, so that no acknowledged write escapes.
    replica.pause().await;
    drop(replica);

    let OtherSide { name: peer, address, .. } = other;
    let name = &node.name;
    let ending = Ending::lost_data(&format!(
        "{name} has founded a new cluster, but {peer} at {address} knows it as a member of an older cluster. {}",
        save_writes(node, other).await
    ));
    simulation::mark!("founder that was stopped for its lost data");
    tracing::error!(reason = ending.reason, "this node takes no more writes");
    end_membership(node, ending, Lifecycle::OldFiles { peer: peer.clone() }).await;
    (node.wiring.run_again)(node).await;
}

/// Exports the records of the paused node, because a restart would empty its ram tables. Returns the operator's ways out.
async fn save_writes(node: &NodeShared, other: &OtherSide) -> String {
    let (name, advertise) = (&node.name, node.advertise());
    let join = format!("`store-admin --node {advertise} cluster join {} --on-local-data", other.address);
    let Some(view) = node.replica().map(|replica| replica.store.view()).filter(|_| has_records(node)) else {
        return format!(
            "{name} has no records, and joins by itself when that cluster has a leader, as with {join} export`"
        );
    };

    let writes = format!("{name} has acknowledged writes that the older cluster lacks");
    let Some(dir) = node.storage.exports_dir() else {
        return format!(
            "{writes}. Save them with `store-admin --node {advertise} backup FILE --read local`, and then run {join} discard`"
        );
    };
    let (disk, place) = (node.storage.seams.disk.clone(), dir.display().to_string());
    let saved = match runtime::blocking(move || export_tables::write(&view, &dir, &disk)).await {
        Ok(Ok(_)) => format!("has exported them to {place}"),
        _ => format!("could not export them to {place}, so a restart loses those of ram tables"),
    };
    format!(
        "{writes}, and {saved}. To return to that cluster, run {join} export`. To keep the new cluster instead, stop {name}, \
         and run `store-admin recover --data-dir DIR --keep {name} --yes`"
    )
}

/// Tries until this node or an operator has made the node a member.
async fn join_while_empty(node: &Arc<NodeShared>, other: &OtherSide) {
    let members = other.addresses_without(&node.name);
    let mut backoff = Backoff::new(JOIN_PAUSE_MIN, JOIN_PAUSE_MAX);
    for peer in members.iter().cycle() {
        let is_outside = waits_to_found(node) || NodeStanding::of(node).is_stopped_for_old_files();
        if node.is_stopping() || !is_outside || has_records(node) {
            return;
        }
        let Err(error) =
            join_cluster(node, peer, other.history.cluster_id, LocalData::Refuse, Reason::Join).await
        else {
            return;
        };
        tracing::warn!(%error, peer, "joining the former cluster failed, it is tried again");
        runtime::within(backoff.pause(), node.stopping()).await;
    }
}
