//! The member through which a node joins, as a user writes it.

use tabularaft_engine::error::JoinError;
use tabularaft_engine::transport::Lane;
use tabularaft_schema::NodeName;

use crate::node::shared::NodeShared;

/// `HOST:PORT`, or `NAME@HOST:PORT`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct JoinPeer<'a> {
    /// The part before the `@` of the name that the node must have. The host of a name need not be its address.
    name: Option<&'a str>,
    pub(crate) address: &'a str,
}

impl<'a> JoinPeer<'a> {
    pub(crate) fn of(text: &'a str) -> Self {
        match text.split_once('@') {
            Some((name, address)) => Self { name: Some(name), address },
            None => Self { name: None, address: text },
        }
    }

    /// The name of the node that answers at the address.
    pub(crate) async fn answering_name(&self, node: &NodeShared) -> Result<Option<NodeName>, JoinError> {
        let peers = node.peers_without_id(None);
        let connected = peers.connect(self.address, Lane::Calls, None).await;
        let found = connected.map(|connection| connection.peer().name.clone());
        peers.close().await;

        found.map_err(|error| super::join_request::unreachable(self.address, error.into()))
    }

    /// Refuses a node of another name.
    pub(super) async fn check_name(&self, node: &NodeShared) -> Result<(), JoinError> {
        let Some(expected) = self.name else { return Ok(()) };
        match self.answering_name(node).await? {
            Some(found) if found.name() == expected => Ok(()),
            Some(found) => Err(JoinError::WrongPeer {
                address: self.address.to_owned(),
                expected: expected.to_owned(),
                found,
            }),
            None => Err(JoinError::NotReady(format!("the node at {} does not say its name", self.address))),
        }
    }
}
