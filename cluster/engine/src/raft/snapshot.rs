//! Snapshots for followers that need purged log entries: the leader offers a held view, the follower copies its
//! content.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{NetworkError, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use tabularaft_schema::{CopyMode, NodeId, TableId};
use tabularaft_store::{Position, View};

use super::snapshot_offer::{SnapshotAnswer, SnapshotOffer};
use super::state_machine::{SnapshotData, SnapshotOf};
use super::types::{TypeConfig, Vote, position};
use crate::base::runtime;
use crate::rpc::client::Peers;
use crate::rpc::message::{self, Answer, Call, GROUP};
use crate::transfer::view_leases::ViewLeases;
use crate::transfer::{BulkAnswer, BulkCall, OfferedTable};
use crate::transport::{Lane, Order};

/// A follower may refuse snapshots for long, and each offer carries the whole schema.
const REFUSAL_PAUSE: Duration = Duration::from_millis(500);

/// Where followers copy from.
#[derive(Clone)]
pub(crate) struct Offering {
    pub(crate) sources: Arc<ViewLeases>,
    pub(crate) address: String,
}

/// Offers a snapshot and waits until it is installed. That has no deadline: a copy of all tables takes as long as
/// its bytes need, each of its chunks has a timeout at the follower, and a dead follower breaks the connection.
pub(super) async fn offer(
    peers: Arc<Peers>,
    offering: Offering,
    (target, address): (u64, String),
    vote: Vote,
    acknowledged: Option<Position>,
    snapshot: SnapshotOf,
) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
    let SnapshotData::Held(view) = snapshot.snapshot else {
        return Err(failed("a received snapshot cannot be forwarded to another node"));
    };
    if would_lose_copy(&peers, &view, target).await {
        runtime::sleep(REFUSAL_PAUSE).await;
        return Err(failed("it may have the last copy of a table that this node has not loaded"));
    }
    let Some(token) = offering.sources.hold(Arc::clone(&view)) else {
        return Err(failed("too many concurrent copies are being made from this node"));
    };
    let _held = ViewLease { sources: Arc::clone(&offering.sources), token };
    let offer = SnapshotOffer {
        vote: vote.into(),
        acknowledged,
        last: snapshot.meta.last_log_id.as_ref().map(position),
        last_membership: (&snapshot.meta.last_membership).into(),
        address: offering.address,
        token,
        meta: view.snapshot_meta(),
        tables: OfferedTable::of(&view),
    };
    drop(view);
    let call = BulkCall::Snapshot { group: GROUP, offer: Box::new(offer) };
    let exchange = async {
        let connection = peers.connect(&address, Lane::Bulk, Some(target)).await?;
        message::decode(&connection.start(message::encode(&call)?, Order::Any).await?.await?)
    };
    match exchange.await {
        Ok(BulkAnswer::Snapshot(answer)) => match *answer {
            SnapshotAnswer::Answered(vote) => Ok(SnapshotResponse::new(vote.into())),
            SnapshotAnswer::Failed(why) => {
                runtime::sleep(REFUSAL_PAUSE).await;
                Err(failed(&why))
            }
        },
        Ok(other) => Err(failed(&format!("it answered {other:?}"))),
        Err(error) => Err(StreamingError::Unreachable(Unreachable::new(&error))),
    }
}

/// Whether the follower may have a table on disk that the view lacks. It checks that itself too: the loss of a last copy
/// is worth two checks.
async fn would_lose_copy(peers: &Peers, view: &View, target: NodeId) -> bool {
    let Some(member) = view.system().members.get(&target) else { return false };
    let on_its_disk =
        view.schema().tables().filter(|table| table.mode_on(&member.name).is_some_and(CopyMode::is_on_disk));
    let is_lacking = |id: &TableId| view.table(*id).is_none_or(|copy| !copy.is_ready());
    let lacking: BTreeSet<TableId> = on_its_disk.map(|table| table.id).filter(is_lacking).collect();
    if lacking.is_empty() {
        return false;
    }

    let Some(follower) = peers.member(target) else { return true };
    let Ok(Answer::Describe(its)) = peers.call(&follower, &Call::Describe).await else { return true };
    its.tables.iter().any(|held| lacking.contains(&held.id) && held.mode.is_on_disk() && !held.loading)
}

/// Releases the view when the offer ends, however it ends.
struct ViewLease {
    sources: Arc<ViewLeases>,
    token: u64,
}

impl Drop for ViewLease {
    fn drop(&mut self) {
        self.sources.close(self.token);
    }
}

fn failed(why: &str) -> StreamingError<TypeConfig> {
    StreamingError::Network(NetworkError::from_string(why))
}
