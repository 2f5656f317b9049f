//! A node: one member of a cluster, through all its incarnations.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tabularaft_schema::{CopyMode, NodeName, Record, SchemaChange, TableDef, TableName};
use tabularaft_store::{Incarnation, LogIndex};
use tokio::sync::broadcast;

use super::reason::Reason;
use crate::error::{JoinError, MembershipError, NotReady, ReadError, TableError, WriteError};
use crate::membership::outcome::{Joined, RemoveOptions, Removed};
use crate::membership::{self, LocalData};
use crate::node::builder::NodeBuilder;
use crate::node::lifecycle::Lifecycle;
use crate::node::readiness;
use crate::node::shared::NodeShared;
use crate::runtime;
use crate::table::Table;
use crate::write::{Committed, Op, Request};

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

impl Node {
    /// Starts to describe a node. The name is `name@host`; it is the node's identity, whatever its address.
    pub fn builder(name: impl Into<String>) -> NodeBuilder {
        NodeBuilder::new(name.into())
    }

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

    /// Creates a table from a definition made at run time. An existing table with the same definition is no error.
    /// Returns whether the table is new.
    ///
    /// # Errors
    ///
    /// [`TableError`] naming everything that differs when a table of this name has another definition.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn create(&self, def: TableDef) -> Result<bool, TableError> {
        self.inner.create(def).await
    }

    /// Drops a table with all its copies.
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is none.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn drop_table(&self, table: &TableName) -> Result<LogIndex, TableError> {
        self.inner.change_schema(SchemaChange::DropTable(table.clone())).await
    }

    /// A typed table of this cluster.
    ///
    /// # Errors
    ///
    /// When there is no such table, or the record type cannot use it; see [`Node::create_table`].
    pub fn table<R: Record>(&self) -> Result<Table<R>, ReadError> {
        self.table_named(&R::declaration().def.name)
    }

    /// Whether all tables of this node can be read, and writes have a leader. It needs no network.
    /// [`Node::wait_for_tables`] says what is missing.
    pub fn is_ready(&self) -> bool {
        self.inner.replica().is_some_and(|replica| readiness::is_ready(&self.inner, &replica, &[]))
    }

    /// Waits until these tables can be read here, and writes have a leader.
    ///
    /// # Errors
    ///
    /// [`NotReady`] at the deadline, with the nodes and tables that this node waits for.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn wait_for_tables(&self, tables: &[&str], timeout: Duration) -> Result<(), NotReady> {
        readiness::wait(&self.inner, tables, timeout).await
    }

    /// Changes how a node of the cluster holds a table. The copy is made before this returns, and compared with the
    /// other copies at one log index.
    ///
    /// # Errors
    ///
    /// [`TableError`] when the table or node is unknown, or the copies differ.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the copy may or may not be made; it is not compared with the others then.
    pub async fn copy_table(
        &self,
        table: &TableName,
        to: &NodeName,
        mode: CopyMode,
    ) -> Result<(), TableError> {
        crate::tables::copies::copy_table(&self.inner, table, to, None, mode, &|_| {}).await.map(|_| ())
    }

    /// Joins the cluster of `peer` (`host:port`). Refused when this node holds records; see [`Node::join_with`].
    ///
    /// # Errors
    ///
    /// See [`JoinError`]: either nothing was touched, or the former data was restored.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future while the peer is being asked changes nothing. From the prepare hooks on, the join
    /// completes in the background: the node becomes a member, or runs with its former data. [`Node::lifecycle`]
    /// reports which. Until then other changes of membership are refused with [`JoinError::Busy`].
    pub async fn join(&self, peer: &str) -> Result<Joined, JoinError> {
        self.join_with(peer, LocalData::Refuse).await
    }

    /// As [`Node::join`], with a choice of what happens to local records.
    ///
    /// # Errors
    ///
    /// As [`Node::join`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::join`].
    pub async fn join_with(&self, peer: &str, local_data: LocalData) -> Result<Joined, JoinError> {
        let _suspended = self.inner.formation.suspend().await;
        membership::join(&self.inner, peer, local_data, Reason::Join).await
    }

    /// Leaves the cluster: its data stays there, and this node serves alone and empty.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background, as [`Node::join`].
    pub async fn leave(&self) -> Result<(), MembershipError> {
        membership::leave(&self.inner).await
    }

    /// Removes another node from the cluster. Its id is never used again. The removal is refused if the node runs,
    /// or if the remaining voters that answer are no majority, unless the options allow it.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// The removal may or may not happen after the future was dropped; the same call may be made again.
    pub async fn remove(&self, name: &NodeName, options: RemoveOptions) -> Result<Removed, MembershipError> {
        membership::remove_member(&self.inner, name, options).await
    }

    /// Lets a member be a voter from now on. It becomes one when it has the newest log, the number of voters stays
    /// odd and there are at most `voters_max`.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn promote(&self, name: &NodeName) -> Result<(), MembershipError> {
        membership::let_vote(&self.inner, name, true).await
    }

    /// Takes a member's vote for good. A learner that is fit takes its place.
    ///
    /// # Errors
    ///
    /// See [`MembershipError`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; follow-up work continues in the background.
    pub async fn demote(&self, name: &NodeName) -> Result<(), MembershipError> {
        membership::let_vote(&self.inner, name, false).await
    }

    /// The names of all members, as this node knows them.
    pub fn members(&self) -> Vec<NodeName> {
        let view = self.inner.replica().map(|replica| replica.store.view());
        view.map(|view| view.system().members.values().map(|member| member.name.clone()).collect())
            .unwrap_or_default()
    }

    /// Whether this node leads, and a majority has followed it lately.
    pub fn is_leader(&self) -> bool {
        self.inner.replica().is_some_and(|replica| replica.leads_a_majority())
    }

    /// The member that leads, as far as this node knows. It needs no network.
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
        let replica = self.inner.replica().ok_or(ReadError::Stopped)?;
        replica.read_index().ok_or(ReadError::NoLeader)?.wait_for(index, runtime::after(timeout)).await
    }

    /// Stops the node: shutdown hooks, then Raft, then the last checkpoint, then the log, then the listener.
    /// Further calls on any handle find the node stopped. A membership change that is under way is aborted first.
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background; another call waits for its end.
    pub async fn shutdown(&self) {
        self.inner.shutdown().await;
    }
}

impl NodeShared {
    pub(crate) async fn create(&self, def: TableDef) -> Result<bool, TableError> {
        def.name.check_not_reserved()?;
        self.create_reserved(def).await
    }

    /// As [`NodeShared::create`], for an internal table of the store.
    pub(crate) async fn create_reserved(&self, def: TableDef) -> Result<bool, TableError> {
        Ok(self.write_op(Op::Schema(SchemaChange::from(def))).await?.had_effect())
    }

    pub(crate) async fn change_schema(&self, change: SchemaChange) -> Result<LogIndex, TableError> {
        change.given_name().map_or(Ok(()), TableName::check_not_reserved)?;
        Ok(self.write_op(Op::Schema(change)).await?.index)
    }

    pub(crate) fn write_op(&self, op: Op) -> BoxFuture<'_, Result<Committed, WriteError>> {
        Box::pin(
            async move { self.write(Request::one(op), runtime::after(self.config.write_timeout())).await },
        )
    }

    /// Writes, and retries while the leader is still loading the table, or building an index that the write needs.
    pub(crate) async fn write(&self, request: Request, deadline: Instant) -> Result<Committed, WriteError> {
        self.write_again(&request, deadline).await
    }

    /// As [`write`](Self::write), for a caller that may send the request once more.
    pub(crate) async fn write_again(
        &self,
        request: &Request,
        deadline: Instant,
    ) -> Result<Committed, WriteError> {
        let may_pass = |error: &WriteError| matches!(error, WriteError::Rejected(why) if why.is_retryable());
        runtime::retry_until(deadline, runtime::ms(20), may_pass, || async {
            let replica = self.replica().ok_or(WriteError::Stopped)?;
            replica.write(request.clone(), deadline).await
        })
        .await
    }
}
