//! Settings that a join compares, and that a member has changed since. A rolling restart changes them one node at a
//! time, so a difference is reported and not refused.

use std::sync::Weak;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::error::Mismatch;
use tabularaft_engine::replica::{Replica, informants};

use super::details::{self, Reported};
use crate::node::shared::NodeShared;

const ANSWER_MS: u64 = 1_000;

/// One line for each setting of a member that this node does not accept.
pub(crate) fn warnings(node: &NodeShared, members: &[Reported]) -> Vec<String> {
    let mut warnings = Vec::new();
    for member in members {
        let differences = member.settings.iter().flat_map(|theirs| node.membership.join_checks.drift(theirs));
        warnings.extend(differences.map(|Mismatch { key, ours, theirs }| {
            let [ours, theirs] = [ours, theirs].map(|value| value.unwrap_or_else(|| "not set".to_owned()));
            format!(
                "{key} is {ours} on {} and {theirs} on {}; make them agree",
                node.name, member.details.name
            )
        }));
    }
    warnings
}

/// Compares the settings once this incarnation is announced.
pub(crate) async fn log_at_start(node: Weak<NodeShared>, replica: Weak<Replica>) {
    let Some(mut applied) = replica.upgrade().map(|replica| replica.applied.clone()) else { return };
    while replica.upgrade().is_some_and(|replica| replica.own_status().is_none()) {
        let Ok(()) = applied.changed().await else { return };
    }
    let Some((node, replica)) = node.upgrade().zip(replica.upgrade()) else { return };
    let within_ms = replica.config.patience_ms(ANSWER_MS);
    let asked = informants::members(&replica)
        .into_iter()
        .map(|member| details::of_other(&replica, member, within_ms));
    for warning in warnings(&node, &join_all(asked).await) {
        tracing::warn!("{warning}");
    }
}

/// The `voters_max` by which a leader with this many voters decides. It takes votes away only as far as all members
/// agree, and not while it cannot ask one of them.
pub(crate) async fn voters_max(replica: &Replica, voters: usize) -> usize {
    let own = replica.config.voters_max as usize;
    if own >= voters {
        return own;
    }
    let others = replica.peers.members().into_iter().filter(|member| member.id != replica.node());
    let others = join_all(
        others.map(|member| details::of_other(replica, member, replica.config.patience_ms(ANSWER_MS))),
    )
    .await;
    let theirs = |member: &Reported| member.settings.as_ref()?.get("voters_max")?.parse::<usize>().ok();
    others.iter().map(|member| theirs(member).unwrap_or(voters)).fold(own, usize::max)
}
