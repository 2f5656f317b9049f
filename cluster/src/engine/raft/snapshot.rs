//! Snapshots for followers that need purged log entries: the leader offers a held view, the follower copies its
//! content.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{NetworkError, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use openraft::storage::{Snapshot, SnapshotMeta};
use tabularaft_schema::{CopyMode, NodeId, TableId};
use tabularaft_store::{LogIndex, Position, Store, View};

use super::handle::RaftHandle;
use super::role_watch::vote_after;
use super::snapshot_offer::{SnapshotAnswer, SnapshotOffer};
use super::state_machine::{SnapshotData, SnapshotOf};
use super::types::{TypeConfig, Vote, log_id, position};
use crate::base::runtime;
use crate::engine::rpc::client::Peers;
use crate::engine::rpc::message::{self, Answer, Call, GROUP};
use crate::engine::transfer::view_leases::ViewLeases;
use crate::engine::transfer::{BulkAnswer, BulkCall, OfferedTable, OpenedCopy, copies_on_disk};
use crate::transport::fault_log::Report;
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
    if would_lose_copy(&peers, &view, target, &address).await {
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

/// Whether the follower may have a table on disk that the view lacks. It checks that itself too, but releases up to
/// 0.1.1 do not.
async fn would_lose_copy(peers: &Peers, view: &View, target: NodeId, address: &str) -> bool {
    let Some(member) = view.system().members.get(&target) else { return false };
    let on_its_disk =
        view.schema().tables().filter(|table| table.mode_on(&member.name).is_some_and(CopyMode::is_on_disk));
    let is_lacking = |id: &TableId| view.table(*id).is_none_or(|copy| !copy.is_ready());
    let lacking: BTreeSet<TableId> = on_its_disk.map(|table| table.id).filter(is_lacking).collect();
    if lacking.is_empty() {
        return false;
    }
    let Ok(Answer::Describe(its)) = peers.call(address, &Call::Describe).await else { return true };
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

impl RaftHandle {
    /// Copies the offered snapshot, and hands it to Raft. The snapshot of a deposed leader is useless, so the copy
    /// is aborted as soon as this node knows of a newer vote.
    pub(crate) async fn take_snapshot(
        &self,
        store: &Arc<Store>,
        peers: &Arc<Peers>,
        offer: SnapshotOffer,
    ) -> SnapshotAnswer {
        let (term, source) = (Vote::from(offer.vote).leader_id.term, offer.address.clone());
        let taken = tokio::select! {
            // Both arms may be dropped: a copy that is not handed to Raft leaves nothing behind.
            biased;
            Ok(newer) = vote_after(&self.raft, term) => return SnapshotAnswer::Answered(newer.into()),
            taken = self.try_take_snapshot(store, peers, offer) => taken,
        };
        match taken {
            Ok(vote) => SnapshotAnswer::Answered(vote.into()),
            Err(why) => {
                if let Some(Report { times, .. }) = peers.faults.note(&source, "snapshot not taken") {
                    let peer = peers.name_at(&source);
                    tracing::warn!(peer, address = source, times, why, "a snapshot was not taken");
                }
                SnapshotAnswer::Failed(why)
            }
        }
    }

    async fn try_take_snapshot(
        &self,
        store: &Arc<Store>,
        peers: &Arc<Peers>,
        offer: SnapshotOffer,
    ) -> Result<Vote, String> {
        tracing::info!(at = ?offer.last, "a snapshot is offered");
        let (vote, last_log_id) = (Vote::from(offer.vote), offer.last.map(log_id));
        if self.divergence.contradicts_snapshot(vote.leader_id.voted_for, last_log_id.as_ref()) {
            return Err("this node has applied entries that the voters have lost".to_owned());
        }
        self.check_log(vote.leader_id.term, offer.acknowledged);
        if self.outdated_in().is_some() {
            return Err("the data directory of this node was restored from an older copy".to_owned());
        }
        let at = LogIndex(offer.last.map_or(0, |last| last.index));
        let peers = Arc::clone(peers);
        let SnapshotOffer { address, token, meta, tables, .. } = offer;
        let copy = OpenedCopy { peers, address, token, at, meta, tables, stride: OpenedCopy::first_stride() };
        let on_disk = copies_on_disk(&store.view());
        let staging =
            copy.fetch_store(store, &on_disk, &|_, _| {}).await.map_err(|error| error.to_string())?;
        let snapshot = Snapshot {
            meta: SnapshotMeta { last_log_id, last_membership: offer.last_membership.into() },
            snapshot: SnapshotData::Received(Box::new(staging)),
        };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        installed.map(|answer| answer.vote).map_err(|error| error.to_string())
    }
}
