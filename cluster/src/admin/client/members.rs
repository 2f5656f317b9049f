//! The client's requests about members and discovery.

use tabularaft_store::feature_level;

use super::admin_client::AdminClient;
use super::example::admin_example;
use crate::admin::protocol::document::ClusterStatus;
use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::{AdminReply, AdminRequest, ControlRequest};
use crate::data::member_view::snapshot::Membership;
use crate::membership::failure_detector::reachability::Reachability;
use crate::membership::formation::DiscoveryStatus;
use crate::membership::roster::status_details::{NodeDetails, StatusDetails};

impl AdminClient {
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `ClusterStatus::recoveries`")]
    pub async fn recoveries(&self) -> Result<Vec<crate::admin::RecoveryStatus>, AdminError> {
        Ok(self.status().await?.recoveries)
    }

    /// As [`AdminClient::status`], with the details that later releases have added.
    ///
    #[doc = admin_example!(
        "let (status, details) = admin.detailed_status().await?;"
        "assert!(status.ready);"
        "assert_eq!(details.feature_level, Some(node.feature_level()?));"
    )]
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn detailed_status(&self) -> Result<(ClusterStatus, StatusDetails), AdminError> {
        match self.ask(&AdminRequest::DetailedStatus).await {
            Ok(AdminReply::DetailedStatus { status, details }) => {
                Ok((status, serde_json::from_str(&details).map_err(|error| self.unexpected(&error))?))
            }
            Ok(other) => Err(self.unexpected(&other)),
            // Release 0.1.0 does not know the request. It runs only in clusters of the first level.
            Err(AdminError { kind: AdminErrorKind::Invalid, .. }) => {
                let (status, level) = (self.status().await?, Some(feature_level::FIRST.into()));
                let (name, version) = (status.node.clone(), Some(status.version.clone()));
                let own = NodeDetails { version, feature_level_max: level, ..NodeDetails::unknown(name) };
                let feature_level = level.filter(|_| !status.nodes.is_empty());
                Ok((status, StatusDetails { feature_level, nodes: vec![own], ..StatusDetails::default() }))
            }
            Err(error) => Err(error),
        }
    }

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
