//! Replies that wait for the entries of their requests, or for the confirmation that this node leads.

use std::sync::{Arc, OnceLock};

use tabularaft_store::{LogIndex, OpResults};
use tokio::sync::{mpsc, oneshot};

use super::request::Committed;
use crate::base::handover;
use crate::raft::RaftHandle;
use crate::rpc::message::RequestOutcome;

/// How many [`Unconfirmed`] may wait for their task to take them.
const UNCONFIRMED_MAX: usize = 4_096;

/// The log index of an entry, once it is applied.
pub(super) type EntryIndex = Arc<OnceLock<LogIndex>>;

/// The reply to one batch, whose requests may be in several entries. It is kept with the last of them. If it is
/// dropped, the batch is sent again.
pub(super) struct PendingReply {
    pub(super) reply: oneshot::Sender<Vec<RequestOutcome>>,
    pub(super) outcomes: Vec<PendingOutcome>,
}

pub(super) enum PendingOutcome {
    Final(RequestOutcome),
    InEntry(EntryIndex, OpResults),
}

impl PendingReply {
    /// Sends the reply. Entries are applied in order, so once the last one of the batch is applied, all are.
    pub(super) fn send(self) {
        let outcome = |pending| match pending {
            PendingOutcome::Final(outcome) => Some(outcome),
            PendingOutcome::InEntry(entry, results) => {
                let index = *entry.get()?;
                Some(RequestOutcome::Committed(Committed { index, results }))
            }
        };
        if let Some(outcomes) = self.outcomes.into_iter().map(outcome).collect() {
            let _ = self.reply.send(outcomes);
        }
    }
}

/// Replies without an entry, such as rejections, need two things: all that was in flight is applied, and this
/// node is confirmed as the leader of this term after it decided. An entry in flight does not confirm that: it
/// may have been committed before another leader was elected, and the decision made after.
pub(crate) struct Unconfirmed {
    pub(super) term: u64,
    pub(super) is_applied: oneshot::Receiver<()>,
    pub(super) replies: Vec<PendingReply>,
}

impl Unconfirmed {
    /// The channel, and the task that confirms and sends what arrives on it.
    pub(crate) fn channel(raft: RaftHandle) -> (mpsc::Sender<Self>, impl Future<Output = ()> + Send) {
        let (unconfirmed, waiting) = mpsc::channel(UNCONFIRMED_MAX);
        (
            unconfirmed,
            async move { handover::for_each_concurrent(waiting, |next: Self| next.send(&raft)).await },
        )
    }

    async fn send(self, raft: &RaftHandle) {
        let led = raft.read_index().await.is_ok_and(|at| at.term == self.term);
        if led && self.is_applied.await.is_ok() {
            self.replies.into_iter().for_each(PendingReply::send);
        }
    }
}
