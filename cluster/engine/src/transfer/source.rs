//! Serves one connection of the bulk lane.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::TableId;
use tabularaft_store::{LogIndex, StoreError, TableView, View};

use super::message::{BulkAnswer, BulkCall};
use super::offered_table::OfferedTable;
use super::stride::STRIDE_BYTES_MAX;
use crate::base::executor::Executor;
use crate::base::{runtime, simulation};
use crate::replica::Replica;
use crate::rpc::message::{self, GROUP};
use crate::transport::{Reply, Session};

/// How long a source waits until it has applied the index that a receiver asks for.
const APPLY_WAIT_MS: u64 = 10_000;

/// Answers each request with the node's current replica.
pub struct BulkSession {
    executor: Executor,
    replica: Box<dyn Fn() -> Option<Arc<Replica>> + Send>,
}

impl BulkSession {
    pub fn open(executor: Executor, replica: impl Fn() -> Option<Arc<Replica>> + Send + 'static) -> Self {
        Self { executor, replica: Box::new(replica) }
    }
}

impl Session for BulkSession {
    fn request(&mut self, payload: Bytes, reply: Reply) {
        let replica = (self.replica)();
        self.executor.spawn(async move {
            let answer = match (replica, message::decode(&payload)) {
                (Some(replica), Ok(call)) => answer(replica, call).await,
                (None, Ok(_)) => BulkAnswer::Failed("this node is restarting".to_owned()),
                (_, Err(error)) => BulkAnswer::Failed(error.to_string()),
            };
            reply.send_encoded(&answer);
        });
    }
}

async fn answer(replica: Arc<Replica>, call: BulkCall) -> BulkAnswer {
    match call {
        BulkCall::Open { group, .. } | BulkCall::Snapshot { group, .. } if group != GROUP => {
            BulkAnswer::Failed(format!("this node has no raft group {group}"))
        }
        BulkCall::Open { at_least, term, only, .. } => open(&replica, at_least, term, only).await,
        BulkCall::Chunk { token, table, cursor, bytes_max } => {
            let (view, node) = (replica.sources.get(token), replica.node());
            let chunk = move |copy: &Arc<TableView>| {
                let chunk = copy.chunk_after(cursor.as_deref(), STRIDE_BYTES_MAX.min(bytes_max as usize))?;
                let chunk = simulation::chunk_to_send(node, chunk);
                Ok(BulkAnswer::Chunk { chunk: chunk.bytes, next: chunk.next.map(Bytes::from) })
            };
            reading(view, table, chunk).await
        }
        BulkCall::Digest { token, table } => {
            let view = replica.sources.get(token);
            reading(view, table, move |copy| {
                replica.digests.of(copy, || replica.sources.has(token)).map(BulkAnswer::Digest)
            })
            .await
        }
        BulkCall::Seed { token, table } => {
            BulkAnswer::Seed(replica.sources.get(token).and_then(|view| view.table(table)?.order_seed()))
        }
        BulkCall::Close { token } => {
            replica.sources.close(token);
            BulkAnswer::Closed
        }
        BulkCall::Snapshot { offer, .. } => match replica.raft() {
            Some(raft) => BulkAnswer::Snapshot(Box::new(
                raft.take_snapshot(&replica.store, &replica.peers, *offer).await,
            )),
            None => BulkAnswer::Failed("raft is not running on this node".to_owned()),
        },
    }
}

async fn open(
    replica: &Arc<Replica>,
    at_least: LogIndex,
    term: u64,
    only: Option<BTreeSet<TableId>>,
) -> BulkAnswer {
    if !replica.matches_quorum(term) {
        return BulkAnswer::Failed(
            "this node does not vote, and has had no recent contact with the leader: its data may differ from that of the voters"
                .to_owned(),
        );
    }
    if !replica.wait_until(runtime::ms(APPLY_WAIT_MS), |view| view.applied_index() >= at_least).await {
        return BulkAnswer::Failed(format!("this node has not applied index {at_least} yet"));
    }
    let view = replica.store.lease_of(|copy| only.as_ref().is_none_or(|tables| tables.contains(&copy.id())));
    let Some(token) = replica.sources.hold(Arc::clone(&view)) else {
        return BulkAnswer::Busy;
    };
    BulkAnswer::Opened {
        token,
        at: view.applied_index(),
        meta: view.snapshot_meta(),
        tables: OfferedTable::of(&view),
    }
}

/// Reads on a blocking thread: a chunk of a disc-only table comes from the disk, a digest reads every record.
async fn reading(
    view: Option<Arc<View>>,
    table: TableId,
    read: impl FnOnce(&Arc<TableView>) -> Result<BulkAnswer, StoreError> + Send + 'static,
) -> BulkAnswer {
    let Some(view) = view else { return BulkAnswer::UnknownView };
    let answer = runtime::blocking(move || match view.table(table) {
        Some(copy) => read(copy).unwrap_or_else(|error| BulkAnswer::Failed(error.to_string())),
        None => BulkAnswer::Failed(format!("no copy of table {table:?} here")),
    });
    answer.await.unwrap_or_else(|error| BulkAnswer::Failed(error.to_string()))
}
