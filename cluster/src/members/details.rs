//! What each member reports about itself beyond its description.

use futures::future::join_all;
use tabularaft_store::{Incarnation, feature_level};

use crate::admin::NodeDetails;
use crate::node::shared::NodeShared;
use crate::replica::Replica;
use crate::rpc::client::KnownMember;
use crate::rpc::message::{Answer, Call};

/// The only release that does not understand [`Call::Details`].
const FIRST_RELEASE: &str = "0.1.0";

/// A member's answer.
pub(crate) struct Reported {
    pub(crate) details: NodeDetails,
    /// The incarnation that has answered; `None` if none has, or if it does not say so.
    pub(crate) of: Option<Incarnation>,
}

fn own(node: &NodeShared, replica: Option<&Replica>) -> NodeDetails {
    NodeDetails {
        version: Some(env!("CARGO_PKG_VERSION").to_owned()),
        feature_level_max: Some(node.transport.feature_level.into()),
        oldest_view: replica.and_then(|replica| replica.old_views.oldest(&replica.store)),
        ..NodeDetails::unknown(node.name.clone())
    }
}

pub(crate) fn answer(node: &NodeShared, replica: Option<&Replica>) -> Answer {
    let json = serde_json::to_string(&own(node, replica)).expect("details are plain values");
    Answer::Details { of: replica.map(|replica| replica.incarnation), json }
}

/// Asks every member, and waits at most `within_ms` for each.
pub(crate) async fn of_all(node: &NodeShared, replica: &Replica, within_ms: u64) -> Vec<Reported> {
    let ask = |KnownMember { id, name, address }| async move {
        if id == replica.node() {
            return Reported { details: own(node, Some(replica)), of: Some(replica.incarnation) };
        }
        let unknown = NodeDetails::unknown(name);
        match replica.peers.call_within(&address, &Call::Details, within_ms).await {
            // Another node may run at the member's address.
            Ok(Answer::Details { of: Some(of), json }) if of.node == id => {
                Reported { details: serde_json::from_str(&json).unwrap_or(unknown), of: Some(of) }
            }
            Ok(Answer::Failed(_)) => {
                let (version, level) = (FIRST_RELEASE.to_owned(), feature_level::FIRST.into());
                let details =
                    NodeDetails { version: Some(version), feature_level_max: Some(level), ..unknown };
                Reported { details, of: None }
            }
            _ => Reported { details: unknown, of: None },
        }
    };
    join_all(replica.peers.members().into_iter().map(ask)).await
}
