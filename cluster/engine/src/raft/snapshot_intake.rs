//! A follower copies the content of a snapshot that its leader offers, and hands the copy to Raft.

use std::sync::Arc;

use openraft::storage::{Snapshot, SnapshotMeta};
use tabularaft_store::{LogIndex, Store};

use super::follower_faults::RECENT;
use super::handle::RaftHandle;
use super::role_watch::vote_after;
use super::snapshot_offer::{SnapshotAnswer, SnapshotOffer};
use super::state_machine::SnapshotData;
use super::types::{Vote, log_id, position};
use crate::base::runtime::Boxed;
use crate::base::{logging, runtime};
use crate::rpc::client::Peers;
use crate::transfer::{CopyError, OpenedCopy, copies_on_disk};
use crate::transport::fault_log::Report;

impl RaftHandle {
    /// Copies the offered snapshot, and hands it to Raft. The snapshot of a deposed leader is useless, so the copy
    /// is aborted as soon as this node knows of a newer vote.
    pub(crate) fn take_snapshot<'a>(
        &'a self,
        store: &'a Arc<Store>,
        peers: &'a Arc<Peers>,
        offer: SnapshotOffer,
    ) -> Boxed<'a, SnapshotAnswer> {
        runtime::boxed(async move {
            let (leader, source) = (Vote::from(offer.vote).leader_id, offer.address.clone());
            let taken = tokio::select! {
                // Both arms may be dropped: a copy that is not handed to Raft leaves nothing behind.
                biased;
                Ok(newer) = vote_after(&self.raft, leader.term) => return SnapshotAnswer::Answered(newer.into()),
                taken = self.try_take_snapshot(store, peers, offer) => taken,
            };
            match taken {
                Ok(vote) => SnapshotAnswer::Answered(vote.into()),
                Err(why) => {
                    let peer =
                        peers.member(leader.voted_for).map(|it| it.name.to_string()).unwrap_or_default();
                    if let Some(Report { times, .. }) = peers.faults.note(&peer, "snapshot not taken") {
                        logging::warn!(peer, address = source, times, why, "a snapshot was not taken");
                    }
                    SnapshotAnswer::Failed(why)
                }
            }
        })
    }

    /// Why this node has no room for the snapshot that a leader keeps offering.
    pub fn why_no_snapshot(&self) -> Option<String> {
        self.refused_snapshot
            .lock()
            .clone()
            .filter(|(at, _)| runtime::now() < *at + RECENT)
            .map(|(_, why)| why)
    }

    async fn try_take_snapshot(
        &self,
        store: &Arc<Store>,
        peers: &Arc<Peers>,
        offer: SnapshotOffer,
    ) -> Result<Vote, String> {
        logging::info!(at = ?offer.last, "a snapshot is offered");
        let (vote, last_log_id) = (Vote::from(offer.vote), offer.last.map(log_id));
        if self.is_foreign(&vote) {
            return Err("the leader has another history than this node".to_owned());
        }
        if self.divergence.contradicts_snapshot(vote.leader_id.voted_for, last_log_id.as_ref()) {
            return Err("this node has applied entries that the voters have lost".to_owned());
        }
        self.check_log(vote.leader_id.term, offer.acknowledged);
        if self.is_rolled_back() {
            return Err("the data directory of this node was restored from an older copy".to_owned());
        }
        let at = LogIndex(offer.last.map_or(0, |last| last.index));
        let peers = Arc::clone(peers);
        let SnapshotOffer { address, token, meta, tables, .. } = offer;
        let copy = OpenedCopy::new(peers, address, token, at, meta, tables);
        let on_disk = copies_on_disk(&store.view());
        let fetched = copy.fetch_store(store, &on_disk, &|_, _| {}).await;
        let lack_of_room = fetched.as_ref().err().filter(|error| matches!(error, CopyError::NoRoom(_)));
        *self.refused_snapshot.lock() = lack_of_room.map(|error| (runtime::now(), error.to_string()));

        let staging = fetched.map_err(|error| error.to_string())?;
        let snapshot = Snapshot {
            meta: SnapshotMeta { last_log_id, last_membership: offer.last_membership.into() },
            snapshot: SnapshotData::Received(Box::new(staging)),
        };
        let installed = self.log.around(self.raft.install_full_snapshot(vote, snapshot)).await;
        let answer = installed.map_err(|error| error.to_string())?;

        self.restored_log.note_acknowledged(last_log_id.as_ref().map(position));
        Ok(answer.vote)
    }
}
