//! Asks a peer for the summary of its history.

use tabularaft_engine::rpc::client::Peers;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::Lane;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::feature_level::FORMER_STARTS;

use super::summary::HistorySummary;
use crate::node::shared::NodeShared;

/// A peer and its history, which may differ from this node's history.
pub(crate) struct OtherSide {
    pub(super) name: NodeName,
    pub(super) address: String,
    pub(crate) history: HistorySummary,
}

/// What a peer says when it is asked for its history.
pub(crate) enum HistoryAnswer {
    Told(OtherSide),
    /// A peer of a release up to 0.1.4 sends no history.
    OlderRelease,
}

impl OtherSide {
    /// Also reaches a peer that has removed this node's id. `None`: the peer does not answer.
    pub(crate) async fn ask_without_id(node: &NodeShared, address: &str) -> Option<HistoryAnswer> {
        let peers = node.peers_without_id(None);
        let answer = Self::ask(&peers, address, None).await;
        peers.close().await;
        answer
    }

    /// `None`: no node answers at the address, or another node than the `expected` node.
    pub(super) async fn ask(peers: &Peers, address: &str, expected: Option<NodeId>) -> Option<HistoryAnswer> {
        let connection = peers.connect(address, Lane::Calls, expected).await.ok()?;
        if connection.peer_level() < FORMER_STARTS.into() {
            return Some(HistoryAnswer::OlderRelease);
        }

        let Answer::Json(json) = peers.call(address, &Call::History).await.ok()? else { return None };
        let history = serde_json::from_str(&json).ok()?;
        let name = connection.peer().name.clone()?;
        Some(HistoryAnswer::Told(Self { name, address: address.to_owned(), history }))
    }
}
