//! The client's requests about members and discovery.

use super::client::AdminClient;
use super::error::AdminError;
use super::protocol::{AdminReply, AdminRequest, ControlRequest};
use crate::discovery::DiscoveryStatus;
use crate::failure_detector::reachability::Reachability;
use crate::members::snapshot::Membership;

impl AdminClient {
    /// The members, as far as the node has applied the log.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn membership(&self) -> Result<Membership, AdminError> {
        match self.ask(&AdminRequest::Membership).await? {
            AdminReply::Membership(membership) => Ok(membership),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Which members the node reaches.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn reachability(&self) -> Result<Reachability, AdminError> {
        match self.ask(&AdminRequest::Reachability).await? {
            AdminReply::Reachability(reachability) => Ok(reachability),
            other => Err(self.unexpected(&other)),
        }
    }

    /// What the node's discovery does.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn discovery_status(&self) -> Result<DiscoveryStatus, AdminError> {
        match self.ask(&AdminRequest::DiscoveryStatus).await? {
            AdminReply::DiscoveryStatus(status) => Ok(status),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Has the node carry out the request, and waits for its end.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn control(&self, request: ControlRequest) -> Result<(), AdminError> {
        self.operate(&AdminRequest::Control(request), |_| {}).await.map(drop)
    }
}
