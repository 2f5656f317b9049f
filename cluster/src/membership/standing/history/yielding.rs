//! A node on old files stops serving, and rejoins if that gives up no write.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::replica::Replica;
use tabularaft_schema::NodeName;

use super::other_side::OtherSide;
use super::verdict::HistoryVerdict;
use crate::membership::standing::ending::Ending;
use crate::membership::standing::node_standing::NodeStanding;
use crate::membership::standing::not_member::{end_membership, lock_membership};
use crate::node::lifecycle::Lifecycle;
use crate::node::shared::NodeShared;

const ANSWER_MS: u64 = 1_500;
const REJOIN_PAUSE_MIN: Duration = Duration::from_millis(500);
const REJOIN_PAUSE_MAX: Duration = Duration::from_secs(30);

/// The peer that has shown a newer history.
pub(crate) struct PeerHistory<'a> {
    pub(crate) name: &'a NodeName,
    pub(crate) address: &'a str,
    pub(crate) applied_index: u64,
}

/// What a node does after it has tried to stop for its old files.
#[derive(PartialEq, Eq)]
enum AfterStop {
    Rejoins,
    WaitsForOperator,
    /// The node is busy with another change of its membership.
    Nothing,
}

impl OtherSide {
    /// In a task of its own, because the change ends the replica and its tasks.
    pub(super) fn yield_later(self, node: Arc<NodeShared>, replica: Weak<Replica>, verdict: HistoryVerdict) {
        node.executor().spawn(async move {
            if self.stop(&node, &replica, verdict).await == AfterStop::Rejoins {
                self.rejoin(&node).await;
            }
        });
    }

    async fn stop(
        &self,
        node: &Arc<NodeShared>,
        replica: &Weak<Replica>,
        verdict: HistoryVerdict,
    ) -> AfterStop {
        let Some(_cycle) = lock_membership(node, replica).await else { return AfterStop::Nothing };
        let Some(replica) = replica.upgrade() else { return AfterStop::Nothing };

        // The pause comes before the look, so that no acknowledged write escapes.
        replica.pause().await;
        let rejoins =
            verdict == HistoryVerdict::StopAndRejoin && !replica.has_accepted_writes.load(Ordering::Acquire);
        let peer = PeerHistory {
            name: &self.name,
            address: &self.address,
            applied_index: self.history.applied.index,
        };

        stop_for_old_files(node, replica, peer, rejoins).await;
        if rejoins { AfterStop::Rejoins } else { AfterStop::WaitsForOperator }
    }

    /// Tries until this node or an operator has made the node a member.
    async fn rejoin(&self, node: &Arc<NodeShared>) {
        let members = self.addresses_without(&node.name);

        let mut backoff = Backoff::new(REJOIN_PAUSE_MIN, REJOIN_PAUSE_MAX);
        while !node.is_stopping() && NodeStanding::of(node).is_stopped_for_old_files() {
            if let Some(leader) = leader_among(node, &members).await
                && let Err(error) = (node.wiring.rejoin)(node, leader).await
            {
                tracing::warn!(%error, leader, "rejoining in place of the old files failed, it is tried again");
            }
            runtime::within(backoff.pause(), node.stopping()).await;
        }
    }
}

/// Ends the membership, and starts the node again as no member. The replica is paused, and the caller has locked the membership.
pub(crate) async fn stop_for_old_files(
    node: &Arc<NodeShared>,
    replica: Arc<Replica>,
    peer: PeerHistory<'_>,
    has_no_writes: bool,
) {
    let ending = Ending::old_files(&both_sides(&replica, &peer, has_no_writes));
    drop(replica);

    simulation::mark!("node that was stopped for its old files");
    tracing::error!(reason = ending.reason, rejoins = has_no_writes, "this node takes no more writes");
    end_membership(node, ending, Lifecycle::OldFiles { peer: peer.name.clone() }).await;
    (node.wiring.run_again)(node).await;
}

fn both_sides(replica: &Replica, peer: &PeerHistory<'_>, has_no_writes: bool) -> String {
    let PeerHistory { name: peer, address, applied_index } = peer;
    let Replica { name, advertise, .. } = replica;
    let writes = if has_no_writes {
        "has acknowledged no write to a replicated table"
    } else {
        "may have acknowledged writes"
    };
    format!(
        "{name} (log index {}) has another history than {peer} at {address} (log index {applied_index}), and \
         {writes} on these files. To keep the history of {peer}, run `store-admin --node {advertise} cluster join {address} \
         --on-local-data export`; if that side has no quorum, first follow its status. To keep the history of {name}, \
         first save both sides with `store-admin backup FILE --read local`, because a stop empties ram tables. Then stop all \
         nodes, run `store-admin recover --data-dir DIR --keep {name}`, start {name}, restore its ram tables, and rebuild each \
         other member with `store-admin recover --data-dir DIR --from-cluster {advertise}` before you start that member",
        replica.store.view().applied_index(),
    )
}

/// A follower may still name this node as its leader, and a join through that follower would hang.
async fn leader_among<'a>(node: &NodeShared, members: &[&'a String]) -> Option<&'a String> {
    let peers = Arc::clone(&node.replica()?.peers);
    let asked = members.iter().map(|member| peers.presence_at(*member, node.config.patience_ms(ANSWER_MS)));

    let place = join_all(asked)
        .await
        .into_iter()
        .position(|presence| presence.is_some_and(|presence| presence.leads))?;
    members.get(place).copied()
}
