//! Asking the leader for locks, from any node.

use std::time::{Duration, Instant};

use tabularaft_schema::NodeId;
use tokio::sync::{mpsc, oneshot};

use super::row_lock_table::{LockAnswer, LockId, RecordKey};
use crate::base::runtime;
use crate::rpc::leader::LeaderClient;
use crate::rpc::message::{Answer, Call, GROUP};
use crate::write::work::Work;

/// How long to wait before a retry when there is no leader, or the node asked does not lead.
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// The way to the leader's lock service.
#[derive(Clone)]
pub(crate) struct LockClient {
    pub(crate) node: NodeId,
    pub(crate) leader: LeaderClient,
    /// This node's own sequencer, for when it leads.
    pub(crate) sequencer: mpsc::Sender<Work>,
}

/// Asks this node's own sequencer.
pub async fn lock_local(sequencer: &mpsc::Sender<Work>, node: NodeId, keys: Vec<RecordKey>) -> LockAnswer {
    let (reply, answer) = oneshot::channel();
    if sequencer.send(Work::Lock { node, keys, reply }).await.is_err() {
        return LockAnswer::Unavailable;
    }
    answer.await.unwrap_or(LockAnswer::Unavailable)
}

impl LockClient {
    /// Asks the current leader for a lock on all of these records, and retries until the deadline.
    pub(crate) async fn lock(&self, keys: Vec<RecordKey>, deadline: Instant) -> LockAnswer {
        let call = Call::Lock { group: GROUP, keys: keys.clone() };
        let ask = || async {
            let here = async { Answer::Lock(lock_local(&self.sequencer, self.node, keys.clone()).await) };
            match self.leader.ask(&call, here).await {
                Some(Answer::Lock(LockAnswer::Unavailable)) => Err(()),
                Some(Answer::Lock(answer)) => Ok(answer),
                _ => Err(()),
            }
        };
        let asked = runtime::retry_until(deadline, RETRY_AFTER, |()| true, ask);
        runtime::until(deadline, asked).await.and_then(Result::ok).unwrap_or(LockAnswer::Unavailable)
    }

    /// Releases a lock. If the message is lost, the lock expires.
    pub(crate) async fn unlock(&self, lock: LockId) {
        let here = async {
            let _ = self.sequencer.send(Work::Unlock(lock)).await;
            Answer::Done
        };
        let _ = self.leader.ask(&Call::Unlock { group: GROUP, lock }, here).await;
    }
}
