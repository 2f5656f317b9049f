//! The digests of all members' copies at one log index.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft_schema::{NodeName, TableId};
use tabularaft_store::{StoreError, TableDigest, TableView, View};

use crate::base::runtime;
use crate::engine::error::WriteError;
use crate::engine::replica::Replica;
use crate::engine::rpc::client::KnownMember;
use crate::engine::rpc::message::{Answer, Call, DigestOf};
use crate::engine::write::{Op, Request};
use crate::node::shared::NodeShared;

/// How long a node may take to apply the barrier and digest small tables.
const DIGEST_MS: u64 = 120_000;
/// How slowly a node may read large tables.
const READ_BYTES_PER_MS: u64 = 2_000;
const BARRIER_WAIT_MS: u64 = 30_000;

/// The digests of one member; `None` if it gave none.
pub(crate) struct MemberDigests {
    pub(crate) name: NodeName,
    pub(crate) tables: Option<BTreeMap<TableId, Option<TableDigest>>>,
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

/// The digests of all members at one log index.
pub(crate) async fn collect(
    node: &NodeShared,
    of: DigestOf,
) -> Result<(u64, Vec<MemberDigests>), WriteError> {
    let replica = node.replica().ok_or(WriteError::Stopped)?;
    let token = runtime::random_u64();
    let deadline = runtime::after(node.config.write_timeout());
    let at = replica.write(Request::one(Op::Barrier { token }), deadline).await?.index;
    let patience_ms = reading_ms(&replica.store.view());
    let replica = &replica;
    let asked = replica.peers.members().into_iter().map(|KnownMember { id, name, address }| async move {
        let answer = if id == replica.node() {
            own_digests(replica, token, of).await
        } else {
            let answer = replica.peers.call_within(&address, &Call::Digests { token, of }, patience_ms).await;
            answer.unwrap_or_else(|error| Answer::Failed(error.to_string()))
        };
        let tables = match answer {
            Answer::Digests(tables) => Some(tables.into_iter().collect()),
            other => {
                tracing::warn!(node = %name, ?other, "a member gave no digests");
                None
            }
        };
        MemberDigests { name, tables }
    });
    Ok((at.0, futures::future::join_all(asked).await))
}

/// This node's digests at the barrier, once it has applied it.
pub(crate) async fn own_digests(replica: &Arc<Replica>, token: u64, of: DigestOf) -> Answer {
    replica.wait_until(runtime::ms(BARRIER_WAIT_MS), |_| replica.store.barrier_view(token).is_some()).await;
    let Some(view) = replica.store.barrier_view(token) else {
        return Answer::Failed("this node did not apply the barrier in time".to_owned());
    };
    let digest = move |copy: &Arc<TableView>| {
        if !copy.is_ready() {
            return Ok((copy.id(), None));
        }
        let digest = match of {
            DigestOf::Copies => copy.digest()?,
            DigestOf::Content => {
                let content = copy.content_digest()?;
                TableDigest { records: content.records, sum: content.sum }
            }
        };
        Ok((copy.id(), Some(digest)))
    };
    let computed =
        runtime::blocking(move || view.tables().map(digest).collect::<Result<Vec<_>, StoreError>>());
    let answer = match computed.await {
        Ok(Ok(digests)) => Answer::Digests(digests),
        Ok(Err(error)) => Answer::Failed(error.to_string()),
        Err(error) => Answer::Failed(error.to_string()),
    };
    replica.store.release_barrier(token);
    answer
}
