//! Asks a peer for the summary of its history.

use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::Lane;
use tabularaft_schema::{NodeId, NodeName};

use super::summary::HistorySummary;
use crate::node::shared::NodeShared;

/// A peer and its history, which may differ from this node's history.
pub(crate) struct OtherSide {
    pub(super) name: NodeName,
    pub(super) address: String,
    pub(crate) history: HistorySummary,
}

impl OtherSide {
    /// Also reaches a peer that has removed this node's id. `None`: the peer does not answer.
    pub(crate) async fn ask_without_id(node: &NodeShared, address: &str) -> Option<Self> {
        let peers = node.peers_without_id(None);
        let answer = Self::ask(&peers, address, None).await;
        peers.close().await;
        answer
    }

    /// The peer's address first, and then those of the members that it knows, except for this one.
    pub(super) fn addresses_without(&self, own: &NodeName) -> Vec<&String> {
        let others = self.history.nodes.iter().filter(|other| other.name != *own);
        std::iter::once(&self.address).chain(others.flat_map(|other| &other.address)).collect()
    }

    /// `None`: no node answers at the address, or another node than the `expected` node.
    pub(super) async fn ask(peers: &Peers, address: &str, expected: Option<NodeId>) -> Option<Self> {
        let connection = peers.connect(address, Lane::Calls, expected).await.ok()?;
        let Answer::Json(json) = peers.call(address, &Call::History).await.ok()? else { return None };
        let history = serde_json::from_str(&json).ok()?;
        let name = connection.peer().name.clone()?;
        Some(Self { name, address: address.to_owned(), history })
    }
}
