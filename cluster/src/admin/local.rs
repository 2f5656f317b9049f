//! The documents of the operator's command, for the program that embeds the node.

use super::handlers::status;
use super::protocol::cluster_status::ClusterStatus;
use super::protocol::document::TableSummary;
use super::protocol::error::AdminError;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;

/// # Status
impl Node {
    /// The status of the cluster, as `store-admin cluster status` shows it. It asks every member, and waits up to a
    /// second for each.
    ///
    /// # Errors
    ///
    /// [`AdminError`] while the node restarts.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn status(&self) -> Result<ClusterStatus, AdminError> {
        yield_if_retryable(status::cluster(&self.inner)).await
    }

    /// All tables by name, with the size of this node's copies. It needs no network.
    ///
    /// # Errors
    ///
    /// [`AdminError`] while the node restarts.
    pub fn tables(&self) -> Result<Vec<TableSummary>, AdminError> {
        status::tables(&self.inner)
    }
}
