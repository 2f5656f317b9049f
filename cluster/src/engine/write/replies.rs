//! Replies that wait for the entries of their requests.

use std::sync::{Arc, OnceLock};

use tabularaft_store::{LogIndex, OpResult};
use tokio::sync::oneshot;

use super::request::Committed;
use crate::engine::rpc::message::RequestOutcome;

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
    InEntry(EntryIndex, Vec<OpResult>),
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
