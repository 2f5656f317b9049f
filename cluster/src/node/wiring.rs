//! What the layers above do at the steps of a node's life. The builder passes it in, so no layer imports a higher one.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::error::JoinError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::member_outcome::Joined;

use crate::node::shared::NodeShared;

pub(crate) struct Wiring {
    /// Starts the background tasks that run from now on.
    pub(crate) spawn_tasks: fn(&Arc<NodeShared>, &Arc<Replica>, &[When]),
    /// Begins the next incarnation on the same data, for the tasks of an incarnation that has to end.
    pub(crate) run_again: fn(&Arc<NodeShared>) -> BoxFuture<'_, bool>,
    /// Joins again through this peer under a new id, for the tasks of an incarnation that must not continue.
    pub(crate) rejoin: for<'a> fn(&'a Arc<NodeShared>, &'a str) -> Joining<'a>,
    /// Why the node, with this replica, does not take part in Raft.
    pub(crate) why_excluded: fn(&NodeShared, &Replica) -> Option<String>,
    /// Stops all parts of the node in order. With `true` the node also leaves its cluster.
    pub(crate) stop: fn(&NodeShared, bool) -> BoxFuture<'_, ()>,
    /// Releases the node's locks.
    pub(crate) end_lock_session: fn(&NodeShared) -> BoxFuture<'_, ()>,
    /// Refuses new calls of services, and waits for those that run.
    pub(crate) finish_calls: fn(&NodeShared) -> BoxFuture<'_, ()>,
    /// Makes services, locks and singletons check the node's state again.
    pub(crate) wake_coordination: fn(&NodeShared),
}

type Joining<'a> = BoxFuture<'a, Result<Joined, JoinError>>;

/// When a task runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum When {
    /// From the start of Raft on.
    Raft,
    /// Each time this node leads, for as long as it does.
    Leading,
    /// Once the node serves as a member.
    Member,
    /// While the node is excluded from Raft, because a member has not confirmed its incarnation.
    HeldBack,
}
