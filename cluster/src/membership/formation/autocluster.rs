//! The task that brings a node into a cluster, and later finds the new addresses of its members.
//!
//! ```text
//! no cluster:  lock -> discover -> probe -> join, form or wait -> register -> unlock
//! member:      register -> discover -> probe
//! ```

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_discovery::{Discovery, DiscoveryFuture, LocalNode};
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::error::JoinError;
use tabularaft_engine::rpc::probe::ProbedState;
use tokio::sync::OwnedMutexGuard;

use super::decision::Round;
use super::probe;
use super::restraint::Wait;
use super::state::{Control, RELEASE_TIMEOUT};
use super::status::DiscoveryPhase;
use crate::membership::changes;
use crate::membership::changes::LocalData;
use crate::membership::changes::address_exchange::is_connected;
use crate::node::reason::{FoundingCause, Reason, StopCause};
use crate::node::shared::NodeShared;

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The least pause after an attempt, for each address that it probed.
const PAUSE_PER_PROBE_MS: u64 = 20;
const LOG_EVERY: Duration = Duration::from_secs(10);

/// The application's readiness.
pub(crate) type AppReady = BoxFuture<'static, ()>;

pub(crate) async fn run(weak: Weak<NodeShared>, local_data: LocalData, app_ready: Option<AppReady>) {
    let Some(node) = weak.upgrade() else { return };
    let Some(discovery) = node.membership.formation.discovery.clone() else {
        drop(node);
        return form_when_unrestrained(weak).await;
    };
    let (config, wake) = (node.config.discovery.clone(), Arc::clone(&node.membership.formation.wake));
    if let Some(app_ready) = app_ready.filter(|_| node.storage.identity().is_none()) {
        wait_for_application(&node, app_ready).await;
    }
    drop(node);
    let mut backoff = Backoff::new(runtime::ms(config.retry_ms), runtime::ms(config.retry_max_ms));
    let mut log_at = runtime::now();
    while let Some(node) = weak.upgrade().filter(|node| !node.is_stopping()) {
        let progress = || (node.membership.formation.known.lock().nodes.len(), node.replica().is_some());
        let (before, probes_before) = (progress(), node.membership.formation.status.borrow().probes);
        let outcome =
            Attempt { node: &node, discovery: &*discovery, own: node.local_node(), local_data }.run().await;
        if outcome.is_ok() {
            node.membership.formation.rollbacks.store(0, Ordering::Relaxed);
        }
        if outcome.is_ok() || progress() != before {
            backoff.reset();
        }
        let backoff_ms = backoff.pause().as_millis() as u64;
        let pause_ms = if outcome.is_ok() { config.refresh_ms } else { backoff_ms };
        if let Some(Wait { why, .. }) = outcome.as_ref().err().filter(|_| runtime::now() >= log_at) {
            tracing::warn!(why, "the discovery is tried again");
            log_at = runtime::now() + LOG_EVERY;
        }
        node.membership
            .formation
            .note_outcome(outcome.clone().unwrap_or(DiscoveryPhase::Waiting), outcome.err());
        let least_ms =
            (node.membership.formation.status.borrow().probes - probes_before) * PAUSE_PER_PROBE_MS;
        // Each join that is rolled back costs the cluster a copy of its tables.
        let least_ms = least_ms
            .max((config.retry_ms / 2) << node.membership.formation.rollbacks.load(Ordering::Relaxed).min(8));
        drop(node);
        let next = runtime::now() + runtime::ms(pause_ms).mul_f64(0.5 + runtime::random_fraction() / 2.0);
        runtime::sleep(runtime::ms(least_ms)).await;
        runtime::until(next, wake.notified()).await;
    }
}

/// For a node without a discovery, whose start could not list the location of its backups.
async fn form_when_unrestrained(weak: Weak<NodeShared>) {
    let waits = |node: &Arc<NodeShared>| {
        node.membership.formation.forms_at_start() && node.is_unformed() && !node.is_stopping()
    };
    while let Some(node) = weak.upgrade().filter(waits) {
        let formation = &node.membership.formation;
        let wait = formation.restraint.check().await.err();
        // An operator's restore may have begun and failed during the check.
        if wait.is_none()
            && let Ok(cycle) = Arc::clone(&node.cycle).try_lock_owned()
            && formation.restraint.why_restoring().is_none()
        {
            // It fails only if an operator has been faster, or the node stops.
            let _ = form(&node, cycle, FoundingCause::Unasked).await;
        }
        formation.note_outcome(DiscoveryPhase::Off, wait);

        let pause = runtime::ms(node.config.discovery.retry_ms);
        drop(node);
        runtime::sleep(pause).await;
    }
}

async fn wait_for_application(node: &Arc<NodeShared>, app_ready: AppReady) {
    let timeout = runtime::ms(node.config.discovery.app_ready_ms);
    node.membership
        .formation
        .status
        .send_modify(|status| status.waiting_for = Some("the application is not ready".to_owned()));
    if !matches!(
        runtime::within(timeout, node.runtimes().application.spawn_owned(app_ready)).await,
        Some(Ok(()))
    ) {
        let why = format!("the application was not ready within {}", duration_text(timeout));
        tracing::warn!(why, "the discovery waits no longer");
        if node.config.discovery.require_app_ready {
            drop(node.begin_shutdown(StopCause::GaveUp(why)));
        }
    }
}

/// Stops the node unless it is in a cluster after this time. A join that is under way may still succeed.
pub(crate) async fn give_up(node: Weak<NodeShared>, after: Duration) {
    runtime::sleep(after).await;
    let Some(node) = node.upgrade() else { return };
    let _cycle = node.cycle.lock().await;
    if node.storage.identity().is_none() {
        let why = format!("after {} {}", duration_text(after), node.membership.formation.why_no_cluster());
        drop(node.begin_shutdown(StopCause::GaveUp(why)));
    }
}

/// Forms a cluster, in a task of its own.
pub(super) fn form(
    node: &Arc<NodeShared>,
    cycle: OwnedMutexGuard<()>,
    cause: FoundingCause,
) -> BoxFuture<'static, Result<(), String>> {
    let node = Arc::clone(node);
    let formed = node.executor().spawn(async move {
        let _cycle = cycle;
        check_founder(&node)?;
        if !changes::bootstrap_with_retries(&node, cause).await {
            return Err("this node was stopped".to_owned());
        }
        node.membership.formation.wake.notify_one();
        node.rebooted(Reason::Join).await;
        Ok(())
    });
    Box::pin(async { formed.await.unwrap_or_else(|error| Err(error.to_string())) })
}

/// Fails with the reason if this node cannot found a cluster.
pub(crate) fn check_founder(node: &NodeShared) -> Result<(), String> {
    if !node.storage.is_new() {
        return Err("this node is or was a member of a cluster, and forms no other one".to_owned());
    }
    if node.config.disposable {
        return Err("this node is disposable, and forms no cluster".to_owned());
    }
    if !node.config.voter {
        return Err("this node has voter = false, and a founder must vote".to_owned());
    }
    Ok(())
}

/// Fails with the reason unless each peer that answers is in no cluster, and founds none.
pub(crate) async fn check_no_peer_has_cluster(node: &NodeShared) -> Result<(), String> {
    let listed = match &node.membership.formation.discovery {
        Some(discovery) => call("discover", discovery.discover(&node.local_node())).await?,
        None => Vec::new(),
    };

    let round = probe::round(node, listed).await;
    round.check_protocols()?;
    let mut peers = round.others();
    match peers.find(|(_, peer)| matches!(peer.state, ProbedState::Member { .. } | ProbedState::Unavailable))
    {
        Some((address, peer)) => Err(format!(
            "{} at {address} is or was in a cluster, or has begun to form a cluster; see `store-admin cluster status` there",
            peer.name
        )),
        None => Ok(()),
    }
}

struct Attempt<'a> {
    node: &'a Arc<NodeShared>,
    discovery: &'a dyn Discovery,
    own: LocalNode,
    local_data: LocalData,
}

impl Attempt<'_> {
    /// Returns the phase in which the discovery rests, or why it is tried again soon.
    async fn run(&self) -> Result<DiscoveryPhase, Wait> {
        let (node, formation) = (self.node, &self.node.membership.formation);
        let interrupted = formation.interrupt.notified();
        let (control, has_left) = (*formation.control.lock(), node.has_left());
        if has_left && control != Control::JoinAgain {
            formation.other_clusters.lock().clear();
            formation.withdraw(&self.own).await;
            return Ok(DiscoveryPhase::Paused);
        }
        if control == Control::Pause {
            return Ok(DiscoveryPhase::Paused);
        }
        formation.status.send_modify(|status| status.attempts += 1);
        if !has_left && node.storage.identity().is_some() {
            return Ok(self.refresh().await?);
        }
        let busy = || "the membership of this node is being changed".to_owned();
        // A node that leaves or rejoins has no identity for a moment.
        drop(node.cycle.try_lock().map_err(|_| busy())?);
        let attempt = formation.attempt.try_write().map_err(|_| busy())?;
        let outcome = tokio::select! {
            // A join or a founding that has begun to change the node completes without this task.
            biased;
            () = interrupted => Err("an operator has ended the attempt".to_owned().into()),
            outcome = self.enter_cluster() => outcome,
        };
        drop(attempt);
        runtime::within(RELEASE_TIMEOUT, self.discovery.unlock(&self.own)).await;
        outcome.map(|()| DiscoveryPhase::Member)
    }

    async fn enter_cluster(&self) -> Result<(), Wait> {
        let formation = &self.node.membership.formation;
        formation.enter(DiscoveryPhase::Locking);
        call("lock", self.discovery.lock(&self.own)).await?;
        formation.enter(DiscoveryPhase::Discovering);
        let listed = call("discover", self.discovery.discover(&self.own)).await?;
        formation.enter(DiscoveryPhase::Probing);
        let entered = self.join_or_form(probe::round(self.node, listed).await).await;
        // A node that waits registers too: the others may wait for it.
        call("register", self.discovery.register(&self.own)).await?;
        entered
    }

    async fn join_or_form(&self, round: Round) -> Result<(), Wait> {
        let (node, formation) = (self.node, &self.node.membership.formation);
        let mut failure = None;
        for (cluster_id, peer) in round.members_to_join() {
            formation.enter(DiscoveryPhase::Joining);
            let Err(error) =
                changes::join_cluster(node, peer, Some(cluster_id), self.local_data, Reason::Join).await
            else {
                return Ok(());
            };
            failure = Some(format!("joining through {peer} failed: {error}"));
            if matches!(error, JoinError::RolledBack { .. }) {
                formation.rollbacks.fetch_add(1, Ordering::Relaxed);
            }
            // The oldest member may be the one that is cut off from the leader, or from this node.
            if !error.is_retryable() && !matches!(error, JoinError::Unreachable { .. }) {
                break;
            }
        }
        failure.map_or(Ok(()), Err)?;
        let may_form = || round.may_form(formation.form, &formation.known.lock());
        // The guard lists the location, so only a candidate asks it. A candidate asks even while it waits for its peers, so
        // that its status names the commands that end the wait.
        if !round.is_candidate() && formation.restraint.why_restoring().is_none() {
            may_form()?;
        }
        formation.restraint.check().await?;
        may_form()?;
        let cycle = Arc::clone(&node.cycle).try_lock_owned().map_err(|_| JoinError::Busy.to_string())?;
        // From here on this node does not answer "no cluster"; see `probe::answer`.
        may_form()?;
        if formation.is_paused() {
            return Err("an operator has ended the attempt".to_owned().into());
        }
        formation.enter(DiscoveryPhase::Forming);
        Ok(form(node, cycle, FoundingCause::Unasked).await?)
    }

    /// An address that the discovery no longer lists removes nobody.
    async fn refresh(&self) -> Result<DiscoveryPhase, String> {
        let node = self.node;
        call("register", self.discovery.register(&self.own)).await?;
        let mut listed = call("discover", self.discovery.discover(&self.own)).await?;
        let connected = || node.replica().filter(|replica| is_connected(replica));
        let members = connected().map(|replica| replica.peers.members()).unwrap_or_default();
        listed.retain(|address| members.iter().all(|member| member.address != *address));
        probe::round(node, listed).await;
        let waiting =
            || "this member has no contact with a leader, and looks for the other members".to_owned();
        connected().ok_or_else(waiting)?;
        node.membership.formation.known.lock().nodes.clear();
        Ok(DiscoveryPhase::Member)
    }
}

async fn call<T>(step: &str, call: DiscoveryFuture<'_, T>) -> Result<T, String> {
    match runtime::within(CALL_TIMEOUT, call).await {
        Some(answer) => answer.map_err(|error| format!("{step} failed: {error}")),
        None => Err(format!("{step} did not end within {}", duration_text(CALL_TIMEOUT))),
    }
}
