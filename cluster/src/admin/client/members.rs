//! The client's requests about members and discovery.

use super::admin_client::AdminClient;
use super::example::admin_example;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminRequest, ControlRequest};
use crate::data::member_view::snapshot::Membership;
use crate::membership::failure_detector::reachability::Reachability;
use crate::membership::formation::DiscoveryStatus;

impl AdminClient {
    /// The members, as far as the node has applied the log.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn membership(&self) -> Result<Membership, AdminError> {
        self.ask_for(&AdminRequest::Membership).await
    }

    /// Which members the node reaches.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn reachability(&self) -> Result<Reachability, AdminError> {
        self.ask_for(&AdminRequest::Reachability).await
    }

    /// What the node's discovery does.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn discovery_status(&self) -> Result<DiscoveryStatus, AdminError> {
        self.ask_for(&AdminRequest::DiscoveryStatus).await
    }

    /// Has the node carry out the request, and waits for its end.
    ///
    #[doc = admin_example!(
        "use tabularaft::admin::protocol::ControlRequest;"
        ""
        "admin.control(ControlRequest::Drain).await?;"
        "assert!(!node.health().is_ready());"
        "admin.control(ControlRequest::Undrain).await?;"
    )]
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn control(&self, request: ControlRequest) -> Result<(), AdminError> {
        self.operate(&AdminRequest::Control(request), |_| {}).await.map(drop)
    }
}
