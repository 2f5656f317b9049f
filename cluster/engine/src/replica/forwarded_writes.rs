//! The leader's side of the writes that begin at another member.

use std::pin::pin;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use tabularaft_schema::NodeId;
use tokio::sync::{mpsc, oneshot};

use super::handle::Replica;
use crate::base::executor::Executor;
use crate::base::{handover, runtime};
use crate::rpc::message::{Answer, WriteBatch, that_fit};
use crate::transport::Reply;
use crate::write::Work;

/// Write batches of one peer that may wait for the sequencer; a peer sends a handful at once.
const BATCHES_WAITING_MAX: usize = 64;

/// Returns the node's present replica, which changes with the incarnation.
type CurrentReplica = Box<dyn Fn() -> Option<Arc<Replica>> + Send + Sync>;

/// The write batches of one connection, in the order of their arrival.
pub struct ForwardedWrites(mpsc::Sender<(Arc<WriteBatch>, Reply)>);

impl ForwardedWrites {
    pub fn open(executor: &Executor, replica: CurrentReplica) -> Self {
        let (batches, waiting) = mpsc::channel(BATCHES_WAITING_MAX);
        executor.spawn(handover::chained(serve(replica, waiting)));
        Self(batches)
    }

    /// False if too many batches wait. The dropped reply then makes the proposer send the batch again.
    pub fn offer(&self, batch: Arc<WriteBatch>, reply: Reply) -> bool {
        self.0.try_send((batch, reply)).is_ok()
    }
}

/// One chained task waits for all answers, so that an answer leaves in the thread that has applied its entry.
async fn serve(replica: CurrentReplica, mut waiting: mpsc::Receiver<(Arc<WriteBatch>, Reply)>) {
    let arrivals = stream::poll_fn(move |context| waiting.poll_recv(context));
    let mut submitted = pin!(arrivals.filter_map(move |(batch, reply)| submit(replica(), batch, reply)));
    let mut answering = Vec::new();

    loop {
        tokio::select! {
            // Both arms are cancel-safe: futures polled in place, and a stream that keeps its unfinished step.
            biased;
            () = runtime::next_ready(&mut answering) => {}
            answer = submitted.next() => {
                let Some(answer) = answer else { return };
                answering.push(answer);
            }
        }
    }
}

/// Hands a batch to the sequencer, and returns the future that answers the batch.
async fn submit(
    replica: Option<Arc<Replica>>,
    batch: Arc<WriteBatch>,
    reply: Reply,
) -> Option<BoxFuture<'static, ()>> {
    let replica = replica?;
    let sender = batch.incarnation.node;

    // Before the entry exists, so that its commit leaves while this node still applies the entry.
    if let Some(raft) = replica.raft() {
        raft.pacing.expect_wait(sender, replica.last_index() + 1);
    }

    let (answered, answer) = oneshot::channel();
    replica.work.send(Work::Batch { batch, reply: answered }).await.ok()?;

    let replica = Arc::downgrade(&replica);
    Some(Box::pin(async move {
        let outcomes = answer.await.unwrap_or_default();

        // Other entries may have come first, and the retry of a rejected transaction waits for those too.
        if let Some(replica) = replica.upgrade() {
            replica.hurry(sender, replica.last_index());
        }
        reply.send_encoded(&Answer::Write(that_fit(outcomes)));
    }))
}

impl Replica {
    /// A member that calls is alive. The leader holds nothing back until the member can apply the awaited entry.
    pub fn hurry(&self, member: NodeId, awaited_index: u64) {
        if let Some(raft) = self.raft() {
            raft.pacing.hurry(member, awaited_index);
        }
    }

    pub fn last_index(&self) -> u64 {
        self.last_position().map_or(0, |last| last.index)
    }
}
