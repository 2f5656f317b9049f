//! The traits that a node calls.

use futures::future::{BoxFuture, ready};

/// The result of a call to a discovery.
pub type DiscoveryFuture<'a, T> = BoxFuture<'a, Result<T, DiscoveryError>>;

/// Finds addresses at which nodes of the cluster may be.
///
/// The node probes each address before it trusts it, so an answer may be stale, partial or foreign. The node gives
/// each call a deadline, and tries again with back-off. Every method MUST be idempotent and cancel-safe. A panic
/// fails only its call.
pub trait Discovery: Send + Sync + 'static {
    /// Addresses as `host:port`. They should include that of the calling node.
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>>;

    /// Waits until no other node of the cluster holds the lock. It MUST end by itself when its holder dies.
    fn lock<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(ready(Ok(())))
    }

    /// Releases the lock if this node holds it. It is also called after a `lock` that failed or was dropped.
    fn unlock<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(ready(Ok(())))
    }

    /// Lets other nodes discover this one, until it unregisters or the discovery is dropped.
    fn register<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(ready(Ok(())))
    }

    /// Ends the registration.
    fn unregister<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        Box::pin(ready(Ok(())))
    }
}

/// A lease outside the cluster, which decides a partition for the downing strategy `lease-majority`.
pub trait Lease: Send + Sync + 'static {
    /// Takes or renews the lease of the node's cluster for `holder`; all nodes of one side give the same holder.
    /// False: another holder has it. It MUST last for 40 s after the last successful call, and then end.
    fn acquire<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, bool>;

    /// Ends the lease if `holder` has it. The partition is over, and the next one may have other sides.
    fn release<'a>(&'a self, node: &'a LocalNode, holder: &'a str) -> DiscoveryFuture<'a, ()>;
}

/// The node that calls.
#[derive(Clone)]
pub struct LocalNode {
    /// The name of its cluster.
    pub cluster_name: String,
    /// Its name, `name@host`.
    pub name: String,
    /// The address that it advertises, `host:port`. It may change between two calls.
    pub address: String,
    /// A key to sign messages with. It is derived from the cluster's secret.
    pub key: [u8; 32],
}

/// Why a discovery failed: one line that names the thing and the way out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DiscoveryError(pub String);
