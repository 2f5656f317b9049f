//! Why a remote table or a client was not served.

use serde::{Deserialize, Serialize};

use super::fate::{Classified, Fate, Retry};
use crate::transport::UPGRADE_STEPS;

/// Why no node has served a request. Nothing was written.
// Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum RemoteError {
    /// No node could be reached, or none was able to serve the request in time.
    #[error("no node has served the request in time: {0}")]
    Unavailable(String),
    /// The connection was refused for good, as for a wrong secret.
    #[error("{0}")]
    Refused(String),
    /// The node at this address speaks a lower version of the protocol.
    #[error("the node at {0} runs an older release, with another protocol version; {UPGRADE_STEPS}")]
    OlderRelease(String),
    /// The nodes belong to another cluster than the one that the client has connected to.
    #[error("the nodes belong to another cluster by now; connect again")]
    OtherCluster,
    /// The cluster has lost changes that this client has seen. The next request continues from the present state.
    #[error(
        "the cluster has lost changes that this client has seen, in a power loss or a recovery; read again what you have kept"
    )]
    PositionLost,
    /// The request is past a limit, or is not one that a client may send.
    #[error("{0}")]
    Invalid(String),
    /// The token is not valid, or the token's role or tables do not allow the request.
    #[error("{0}")]
    Forbidden(String),
}

impl RemoteError {
    /// Whether the same request may succeed later.
    pub fn is_retryable(&self) -> bool {
        self.fate().is_retryable()
    }
}

impl Classified for RemoteError {
    fn fate(&self) -> Fate {
        Fate::not_applied(match self {
            Self::Unavailable(_) => Retry::Anywhere,
            Self::PositionLost => Retry::Later,
            Self::Refused(_) | Self::OlderRelease(_) | Self::OtherCluster => Retry::Elsewhere,
            Self::Invalid(_) | Self::Forbidden(_) => Retry::Nowhere,
        })
    }
}
