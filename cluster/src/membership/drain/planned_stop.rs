//! The steps before a stop that a platform has ordered, and can only delay. The node waits only while that protects a quorum.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::MembershipError;
use tabularaft_engine::replica::Replica;
use tabularaft_store::MemberStatus;

use super::api::{mark, set_draining};
use super::safety;
use crate::membership::roster::advice_report::LEADERLESS_MS;
use crate::membership::roster::details;
use crate::node::shared::NodeShared;

const CHECK_PAUSE: Duration = Duration::from_millis(250);
const ANSWER_MS: u64 = 1_000;

/// What the stop of this node would do now.
enum StopEffect {
    Harmless,
    /// This may be an election, after which the node is needed.
    NoQuorum,
    /// With the voters that the node waits for.
    EndsQuorum(String),
}

pub(super) fn prepare(
    node: Arc<NodeShared>,
    serve_for: Duration,
    wait_at_most: Duration,
) -> BoxFuture<'static, Result<(), MembershipError>> {
    let draining = node.executor().spawn(serve_on_and_drain(Arc::clone(&node), serve_for));
    Box::pin(async move {
        draining.await.map_err(|error| MembershipError::NotDone(error.to_string()))?;

        // A node whose wait has failed may run on, so the other voters must not count on its stop.
        let waited = until_harmless(&node, wait_at_most).await;
        if waited.is_err() {
            node.membership.prepares_stop.store(false, Ordering::Relaxed);
        }
        waited.map_err(MembershipError::NotSafeToStop)
    })
}

async fn serve_on_and_drain(node: Arc<NodeShared>, serve_for: Duration) {
    let cycle = node.cycle.lock().await;
    let served_until = runtime::after(serve_for);
    node.membership.prepares_stop.store(true, Ordering::Relaxed);
    mark(&node, true).await;
    drop(cycle);

    // The hooks of the drain stop the application's services, so they come after the pause.
    runtime::until(served_until, node.stopping()).await;
    if !node.membership.prepares_stop.load(Ordering::Relaxed) {
        return;
    }

    // The node stops in any case. A hook that fails is in the log.
    if let Err(error) = set_draining(node, true).await {
        tracing::info!(%error, "the members have not learned of this node's drain");
    }
}

async fn until_harmless(node: &NodeShared, wait_at_most: Duration) -> Result<(), String> {
    let deadline = runtime::after(wait_at_most);
    let election_time = runtime::ms(node.config.patience_ms(LEADERLESS_MS));
    let (mut had_quorum_at, mut has_warned) = (runtime::now(), false);

    loop {
        let effect = effect_of_stop(node).await;
        if !node.lifecycle.is_draining() && !node.is_stopping() {
            return Err("this node was undrained meanwhile".to_owned());
        }

        let why = match effect {
            StopEffect::Harmless => return Ok(()),
            StopEffect::NoQuorum if runtime::now() - had_quorum_at >= election_time => return Ok(()),
            StopEffect::NoQuorum => "this node has no contact with a quorum".to_owned(),
            StopEffect::EndsQuorum(why) => {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!(why, "this node delays its stop, which would end the quorum");
                }
                had_quorum_at = runtime::now();
                why
            }
        };
        if runtime::now() >= deadline {
            return Err(why);
        }
        runtime::sleep(CHECK_PAUSE).await;
    }
}

async fn effect_of_stop(node: &NodeShared) -> StopEffect {
    if node.is_stopping() || node.storage.identity().is_none_or(|identity| identity.removed.is_some()) {
        return StopEffect::Harmless;
    }
    let Some(replica) = node.replica() else { return StopEffect::NoQuorum };
    if !replica.electorate().has(replica.node()) || safety::needs_no_quorum(&replica) {
        return StopEffect::Harmless;
    }

    let Some(index) = replica.catch_up().await else { return StopEffect::NoQuorum };
    match safety::check_other_voters(node, &replica, index).await {
        Err(why) if !all_voters_stop(node, &replica).await => StopEffect::EndsQuorum(why),
        _ => StopEffect::Harmless,
    }
}

/// Whether the voters that prepare their stops are a majority, and each other voter is known to be away.
///
/// A drain proves no stop, and a missing answer does not prove that a voter is away.
async fn all_voters_stop(node: &NodeShared, replica: &Replica) -> bool {
    let voters = replica.voters();
    let mut others = replica.peers.members();
    others.retain(|member| member.id != replica.node() && voters.has(member.id));

    let within_ms = replica.config.patience_ms(ANSWER_MS);
    let reports = join_all(others.iter().map(|it| details::of_other(replica, it.clone(), within_ms))).await;
    let stops = |id| {
        id == replica.node()
            || reports.iter().any(|it| it.prepares_stop && it.of.is_some_and(|of| of.node == id))
    };

    let view = replica.store.view();
    let is_away = |id| {
        let is_down = view.system().members.get(&id).is_some_and(|it| it.status == MemberStatus::Down);
        is_down || node.membership.reachability.is_unreachable(id)
    };
    voters.has_majority(stops) && others.iter().all(|member| stops(member.id) || is_away(member.id))
}
