//! The digests of all members' copies at one log index.

use std::sync::Arc;

use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::{Callee, KnownMember};
use tabularaft_engine::rpc::message::{Answer, Call, DigestOf};
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeName, TableId};
use tabularaft_store::{LogIndex, StoreError, TableDigest, TableView, View};

use crate::node::shared::NodeShared;

/// How long a node may take to apply the barrier and digest small tables.
const DIGEST_MS: u64 = 120_000;
/// How slowly a node may read large tables.
pub(super) const READ_BYTES_PER_MS: u64 = 2_000;
const BARRIER_WAIT_MS: u64 = 30_000;

/// The digests of one member; `None` if it gave none.
pub(crate) struct MemberDigests {
    pub(crate) name: NodeName,
    pub(crate) tables: Option<LiteMap<TableId, Option<TableDigest>>>,
}

impl MemberDigests {
    /// The digest of the member's copy of a table, if it holds a loaded one.
    pub(crate) fn of(&self, table: TableId) -> Option<TableDigest> {
        *self.tables.as_ref()?.get(&table)?
    }
}

/// How long a member may take to read all its copies, judged by this node's copies.
pub(super) fn reading_ms(view: &View) -> u64 {
    let bytes: u64 = view.tables().map(|copy| copy.bytes()).sum();
    DIGEST_MS + bytes / READ_BYTES_PER_MS
}

/// Has every member keep its view of one log index. Returns the token of those views, and the index.
pub(super) async fn barrier(replica: &Arc<Replica>) -> Result<(u64, LogIndex), WriteError> {
    let token = runtime::random_u64();
    let deadline = runtime::after(replica.config.write_timeout());
    Ok((token, replica.write(Request::one(Op::Barrier { token }), deadline).await?.index))
}

/// The digests of all members at one log index. A disposable member that gives no digests is left out.
pub(crate) async fn collect(
    node: &NodeShared,
    of: DigestOf,
) -> Result<(u64, Vec<MemberDigests>), WriteError> {
    let replica = node.replica_to_write()?;
    let (token, at) = barrier(&replica).await?;
    let patience_ms = reading_ms(&replica.store.view());
    let replica = &replica;
    let asked = replica.awaited_members().into_iter().map(|KnownMember { id, name, address }| async move {
        // Before the call, during which the member may be removed.
        let is_disposable = id != replica.node() && replica.is_disposable(id);
        let answer = if id == replica.node() {
            answer_for_all(replica, token, of).await
        } else {
            let call = Call::Digests { token, of };
            let asked = replica.peers.call_within(Callee::member(&name, &address), &call, patience_ms);
            let answer = match is_disposable {
                true => runtime::unless(replica.until_away(id), asked).await?,
                false => asked.await,
            };
            answer.unwrap_or_else(|error| Answer::Failed(error.to_string()))
        };
        let tables = match answer {
            Answer::Digests(tables) => Some(tables.into_iter().lean_collect()),
            _ if is_disposable => return None,
            other => {
                tracing::warn!(node = %name, ?other, "a member gave no digests");
                None
            }
        };
        Some(MemberDigests { name, tables })
    });
    Ok((at.0, join_all(asked).await.into_iter().flatten().collect()))
}

/// This node's digests of all tables at the barrier.
pub(crate) async fn answer_for_all(replica: &Replica, token: u64, of: DigestOf) -> Answer {
    own_digests(replica, token, of, |_| true).await.unwrap_or_else(Answer::Failed)
}

/// The same for some tables. Without any table, this only releases the barrier.
pub(crate) async fn answer_for(replica: &Replica, token: u64, tables: &[TableId]) -> Answer {
    let digests = own_digests(replica, token, DigestOf::Copies, |table| tables.contains(&table));
    digests.await.unwrap_or_else(Answer::Failed)
}

async fn own_digests(
    replica: &Replica,
    token: u64,
    of: DigestOf,
    is_wanted: impl Fn(TableId) -> bool,
) -> Result<Answer, String> {
    replica.wait_until(runtime::ms(BARRIER_WAIT_MS), |_| replica.store.barrier_view(token).is_some()).await;
    let view = replica.store.barrier_view(token).ok_or("this node did not apply the barrier in time")?;
    let copies: Vec<_> = view.tables().filter(|copy| is_wanted(copy.id())).cloned().collect();

    // Before the reading, so that each table is leased only until it has been read.
    drop(view);
    replica.store.release_barrier(token);

    let computed = runtime::blocking(move || {
        copies
            .into_iter()
            .map(|copy| Ok((copy.id(), digest_of(&copy, of)?)))
            .collect::<Result<_, StoreError>>()
    });
    computed.await.map_err(|error| error.to_string())?.map(Answer::Digests).map_err(|error| error.to_string())
}

/// `None` while the copy is loading.
fn digest_of(copy: &TableView, of: DigestOf) -> Result<Option<TableDigest>, StoreError> {
    match of {
        _ if !copy.is_ready() => Ok(None),
        DigestOf::Copies => copy.digest().map(Some),
        DigestOf::Content => copy
            .content_digest()
            .map(|content| Some(TableDigest { records: content.records, sum: content.sum })),
    }
}

/// A digest as operators read it.
pub(crate) fn hex(digest: &TableDigest) -> String {
    format!("{:032x}", digest.sum)
}
