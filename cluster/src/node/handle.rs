//! A node: one member of a cluster, through all its incarnations.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::error::{NotReady, ReadError, TableError, WriteError};
use tabularaft_engine::write::{Committed, Op, Request};
use tabularaft_schema::{NodeName, SchemaChange, TableDef, TableName};
use tabularaft_store::{Incarnation, LogIndex};
use tokio::sync::broadcast;

use crate::node::call_span::{CallSpan, yield_if_retryable};
use crate::node::example::example;
use crate::node::lifecycle::Lifecycle;
use crate::node::readiness;
use crate::node::shared::NodeShared;

/// A running node. Cloning gives another handle on the same node; the node runs until [`Node::shutdown`].
///
/// A node alone is a cluster of one voter: there is no special mode, and it may be joined by others.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// use tabularaft::Node;
///
/// let first = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// let second = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// second.join(&first.listen_address().to_string()).await?;
/// assert_eq!(first.members().len(), 2);
/// # second.shutdown().await; first.shutdown().await;
/// # Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<NodeShared>,
}

impl_debug!(Node, inner.name);

/// # State, readiness and shutdown
impl Node {
    /// The node's name.
    pub fn name(&self) -> &NodeName {
        &self.inner.name
    }

    /// Where the node listens; the port is the real one when 0 was asked for.
    pub fn listen_address(&self) -> SocketAddr {
        self.inner.listen_address
    }

    /// Which incarnation of the node this is. The node id changes with each join.
    pub fn incarnation(&self) -> Option<Incarnation> {
        self.inner.replica().map(|replica| replica.incarnation)
    }

    /// Events of the node's lifecycle from now on.
    pub fn lifecycle(&self) -> broadcast::Receiver<Lifecycle> {
        self.inner.lifecycle.subscribe()
    }

    /// Whether all tables of this node can be read, also through their active indexes, and writes have a leader. It needs no network.
    /// [`Node::wait_for_tables`] says what is missing.
    ///
    /// A copy that `copy-table` adds to a ready learner does not count, unless the learner's `hold_only` list names the table.
    ///
    /// A node that drains is still ready in this sense. For a load balancer's probe, use [`Node::health`].
    pub fn is_ready(&self) -> bool {
        self.inner.replica().is_some() && super::health::of(&self.inner).why_not_ready().is_none()
    }

    /// Waits until these tables can be read here, also through their active indexes, and writes have a leader. An empty
    /// list means all tables that this node holds.
    ///
    /// For owned tables, the call also waits up to 3 s until the records of this node's former incarnation are deleted.
    /// The call never fails for that reason.
    ///
    #[doc = example!("node.wait_for_tables(&[User::TABLE], std::time::Duration::from_secs(30)).await?;")]
    ///
    /// # Errors
    ///
    /// [`NotReady`] at the deadline, with the nodes and tables that this node waits for.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn wait_for_tables(&self, tables: &[&str], timeout: Duration) -> Result<(), NotReady> {
        yield_if_retryable(readiness::wait(&self.inner, tables, timeout)).await
    }

    /// Waits until this node has applied everything that was acknowledged anywhere before the call. The reads of all
    /// tables after the call are then linearizable. They also show what has become of each write that this node's callers
    /// had given up: such a write has happened by then, or never will.
    ///
    #[doc = example!(
        "node.linearize().await?;"
        r#"assert!(users.contains(1)?, "it sees every write that any node has acknowledged");"#
    )]
    ///
    /// # Errors
    ///
    /// [`ReadError::NoLeader`] when no leader with a majority answers within the write timeout.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn linearize(&self) -> Result<LogIndex, ReadError> {
        let timeout = self.inner.config.write_timeout();
        CallSpan::linearize(None).around(pin!(self.inner.linearize(timeout))).await
    }

    /// The names of all members, as this node knows them.
    pub fn members(&self) -> Vec<NodeName> {
        let view = self.inner.replica().map(|replica| replica.store.view());
        view.map(|view| view.system().members.values().map(|member| member.name.clone()).collect())
            .unwrap_or_default()
    }

    /// Whether this node is the leader, and a majority has acknowledged it recently.
    pub fn is_leader(&self) -> bool {
        self.inner.replica().is_some_and(|replica| replica.leads_a_majority())
    }

    /// The current leader, as far as this node knows. It needs no network.
    pub fn leader(&self) -> Option<NodeName> {
        let replica = self.inner.replica()?;
        let leader = replica.hearing().leader(replica.node())?;
        replica.store.view().system().members.get(&leader).map(|member| member.name.clone())
    }

    /// The index up to which this node has applied the log.
    pub fn applied(&self) -> LogIndex {
        self.inner.replica().map_or(LogIndex(0), |replica| replica.store.view().applied_index())
    }

    /// Waits until this node has applied the log up to `index`. With the [`Node::applied`] of another member, the reads
    /// here then see what that one has written. It sends no message.
    ///
    /// # Errors
    /// [`ReadError::Behind`] after the timeout; others if this node is not a running member.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn wait_applied(&self, index: LogIndex, timeout: Duration) -> Result<(), ReadError> {
        yield_if_retryable(async {
            let replica = self.inner.replica_to_read()?;
            replica.read_index().ok_or(ReadError::NoLeader)?.wait_for(index, runtime::after(timeout)).await
        })
        .await
    }

    /// Stops the node: shutdown hooks, then Raft, then the last checkpoint, then the log, then the listener.
    /// Further calls on any handle find the node stopped. A membership change that is under way is aborted first.
    ///
    #[doc = example!(
        "node.shutdown().await;"
        "assert!(users.get(1).is_err());"
    )]
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background; another call waits for its end.
    pub async fn shutdown(&self) {
        self.inner.shutdown().await;
    }
}

/// The time that is left for the last attempt of a write that was rejected.
pub(crate) const LAST_ATTEMPT: Duration = Duration::from_millis(100);

impl NodeShared {
    pub(crate) async fn linearize(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        let replica = self.replica_to_read()?;
        if let Some(reason) = replica.removal() {
            return Err(ReadError::NotMember { reason: reason.to_owned() });
        }
        replica.linearize(runtime::after(timeout)).await
    }

    /// Waits until each write that this node's callers have given up has happened here, or never will. Each call that may
    /// write begins with this, because a call that finds nothing to change sends nothing.
    pub(crate) async fn settle(&self, deadline: Instant) -> Result<(), WriteError> {
        if self.replica_guard().as_ref().is_some_and(|replica| !replica.has_unsettled_writes()) {
            return Ok(());
        }
        self.replica_to_write()?.settle(deadline).await
    }

    /// Surrounds each call of the application that changes tables.
    pub(crate) async fn change_tables<T>(
        &self,
        change: impl Future<Output = Result<T, TableError>>,
    ) -> Result<T, TableError> {
        yield_if_retryable(self.settle(runtime::after(self.config.write_timeout()))).await?;
        yield_if_retryable(change).await
    }

    pub(crate) async fn create(&self, def: TableDef) -> Result<bool, TableError> {
        def.name.check_not_reserved()?;
        self.create_reserved(def).await
    }

    /// As [`NodeShared::create`], for an internal table of the store.
    pub(crate) async fn create_reserved(&self, def: TableDef) -> Result<bool, TableError> {
        Ok(self.write_op(Op::Schema(SchemaChange::from(def))).await?.had_effect())
    }

    pub(crate) fn change_schema(&self, change: SchemaChange) -> Boxed<'_, Result<LogIndex, TableError>> {
        runtime::boxed(async move {
            change.given_name().map_or(Ok(()), TableName::check_not_reserved)?;
            Ok(self.write_op(Op::Schema(change)).await?.index)
        })
    }

    pub(crate) fn write_op(&self, op: Op) -> BoxFuture<'_, Result<Committed, WriteError>> {
        Box::pin(
            async move { self.write(Request::one(op), runtime::after(self.config.write_timeout())).await },
        )
    }

    /// Writes, and retries while the leader is still loading the table, or building an index that the write needs.
    pub(crate) fn write(
        &self,
        mut request: Request,
        deadline: Instant,
    ) -> Boxed<'_, Result<Committed, WriteError>> {
        Box::pin(async move { self.write_lent(&mut request, deadline).await })
    }

    /// As [`write`](Self::write), for a caller that may send the request once more after a rejection. After other outcomes
    /// the request may be empty.
    pub(crate) async fn write_lent(
        &self,
        request: &mut Request,
        deadline: Instant,
    ) -> Result<Committed, WriteError> {
        loop {
            let replica = self.replica_to_write()?;
            match replica.write_lent(request, deadline).await {
                // An attempt that the deadline cuts off would report a missing leader in place of the rejection.
                Err(WriteError::Rejected(why))
                    if why.is_leader_preparing() && runtime::now() + LAST_ATTEMPT < deadline => {}
                outcome => return outcome,
            }

            drop(replica);
            runtime::sleep(runtime::ms(20)).await;
        }
    }
}
