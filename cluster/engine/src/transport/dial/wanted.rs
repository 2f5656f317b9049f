//! Which node a caller wants to reach. An address does not say that: addresses pass from one node to the next.

use tabularaft_schema::NodeName;

use crate::transport::{ConnectError, Connection, PeerIdentity};

/// The node that must be at the other end of a connection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wanted {
    /// Whichever node is at the address.
    Any,
    /// The node that runs under this id. Any other node refuses the handshake.
    Id(u64),
    /// The node of this name, also while that node restarts or joins, and so has no id.
    Name(NodeName),
}

impl Wanted {
    /// The id that the handshake names.
    pub(crate) fn id(&self) -> Option<u64> {
        match self {
            Self::Id(id) => Some(*id),
            Self::Any | Self::Name(_) => None,
        }
    }

    pub(super) fn is(&self, peer: &PeerIdentity) -> bool {
        match self {
            Self::Any => true,
            Self::Id(id) => peer.node_id == *id,
            Self::Name(name) => peer.name.as_ref() == Some(name),
        }
    }

    /// Refuses a new connection to a node of another name.
    pub(super) fn check(&self, connection: Connection) -> Result<Connection, ConnectError> {
        match self {
            Self::Name(wanted) if !self.is(connection.peer()) => {
                Err(ConnectError::OtherNode { addr: connection.addr().to_owned(), wanted: wanted.clone() })
            }
            _ => Ok(connection),
        }
    }
}

impl From<Option<u64>> for Wanted {
    fn from(id: Option<u64>) -> Self {
        id.map_or(Self::Any, Self::Id)
    }
}
