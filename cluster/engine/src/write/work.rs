//! What the sequencer is asked to do.

use std::sync::Arc;

use tabularaft_schema::{NodeId, TableId};
use tokio::sync::oneshot;

use super::hot::row_lock_table::{LockAnswer, LockId, RecordKey};
use super::request::Op;
use crate::rpc::message::{RequestOutcome, WriteBatch};

/// Work for the sequencer. A caller that gets no answer asks the leader again.
pub enum Work {
    /// Decide a batch of requests. The proposer shares the batch, since it may have to send the requests again.
    Batch { batch: Arc<WriteBatch>, reply: oneshot::Sender<Vec<RequestOutcome>> },
    /// Lock these records for this node.
    Lock { node: NodeId, keys: Vec<RecordKey>, reply: oneshot::Sender<LockAnswer> },
    /// Release a lock.
    Unlock(LockId),
}

impl Work {
    pub(super) fn writes_to(&self, tables: &[TableId]) -> bool {
        let Self::Batch { batch, .. } = self else { return false };
        let ops = batch.requests.iter().flat_map(|sending| &sending.request.ops);
        ops.filter_map(Op::table).any(|table| tables.contains(&table))
    }
}
