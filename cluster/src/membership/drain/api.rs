//! The methods of a node that prepare its stop.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use tabularaft_engine::base::host::Host;
use tabularaft_engine::base::{runtime, system};
use tabularaft_engine::error::MembershipError;
use tabularaft_store::{Incarnation, Member, MemberChange, MemberStatus};

use super::{planned_stop, safety};
use crate::membership::roster::{details, leadership};
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;
use crate::node::reason::{Reason, StopCause};
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::HookFailed;

const CHECK_PAUSE: Duration = Duration::from_millis(100);
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the members may take to sync their logs.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(10);

/// # Draining and stopping
impl Node {
    /// Takes this node out of the application's work: marks it as draining for all members, runs the first three
    /// [phases](crate::ShutdownPhase) of its shutdown hooks and its prepare hooks, and hands over its leadership.
    /// Its store keeps serving and voting. The drain lasts until [`Node::undrain`] or the end of the process.
    ///
    /// Returns the hooks that failed.
    ///
    /// # Errors
    ///
    /// [`MembershipError::NotDone`] without a quorum. The node is drained then too, and the members learn of it later.
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background.
    pub async fn drain(&self) -> Result<Vec<HookFailed>, MembershipError> {
        set_draining(Arc::clone(&self.inner), true).await
    }

    /// Ends a drain, and runs the reboot hooks.
    ///
    /// # Errors
    ///
    /// As [`Node::drain`].
    ///
    /// # Cancel safety
    ///
    /// Once polled, it completes in the background.
    pub async fn undrain(&self) -> Result<(), MembershipError> {
        set_draining(Arc::clone(&self.inner), false).await.map(drop)
    }

    /// Waits until the other voters are a quorum without this node. A voter counts if it answers, has an
    /// up-to-date log on disk and all tables, and has not drained before this node. So drain first: then two
    /// nodes never count on each other. A node that gives up its vote when it stops needs a majority of the
    /// voters that remain. The only member of a cluster may always stop.
    ///
    /// # Errors
    ///
    /// [`MembershipError::NotSafeToStop`] after `timeout`, with the voters that it waits for.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn await_safe_to_stop(&self, timeout: Duration) -> Result<(), MembershipError> {
        yield_if_retryable(await_safe_to_stop(&self.inner, timeout).map_err(MembershipError::NotSafeToStop))
            .await
    }

    /// Everything that comes before a planned stop behind a load balancer, such as the stop of a pod. Call [`Node::shutdown`] afterwards.
    ///
    /// 1. The node reports that it is not ready, and serves on for `serve_for`, while the load balancer learns of that.
    /// 2. The node [drains](Node::drain).
    /// 3. The node waits as long as its stop would end a working quorum. So a node without a vote does not wait, and neither does a
    ///    node that has had no quorum for 10 s. Once all voters that run have called this method, none of them waits.
    ///
    /// # Errors
    ///
    /// [`MembershipError::NotSafeToStop`] if the third step takes longer than `wait_at_most`.
    ///
    /// # Cancel safety
    ///
    /// Once polled, the first two steps complete in the background.
    pub async fn prepare_stop(
        &self,
        serve_for: Duration,
        wait_at_most: Duration,
    ) -> Result<(), MembershipError> {
        yield_if_retryable(planned_stop::prepare(Arc::clone(&self.inner), serve_for, wait_at_most)).await
    }

    /// Prepares the stop of the whole cluster. Until it restarts, each member admits, downs and replaces no node.
    ///
    /// # Durability
    ///
    /// Each member syncs every entry from now on, so the machines may lose power in any order. Afterwards any
    /// majority of the voters serves immediately, with empty ram tables.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] if a member does not answer, is weakly up or leaving, or is a diskless
    /// voter while other members have a disk; also if a disc table is only in memory for lack of room.
    /// [`MembershipError::NotDone`] names the members that are not
    /// ready after 10 s.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, all members prepare or none.
    pub async fn prepare_shutdown(&self) -> Result<(), MembershipError> {
        let replica = self.inner.member_replica()?;
        let system = Arc::clone(replica.store.view().system());
        safety::check_all(&self.inner, &replica).await.map_err(MembershipError::Refused)?;
        let mut changes = Vec::new();
        for (&node, Member { name, start, status, .. }) in &system.members {
            if (*status == MemberStatus::WeaklyUp || status.is_leaving()) && !system.is_disposable(node) {
                return Err(MembershipError::Refused(format!(
                    "{name} is not up; wait for it, or stop it first"
                )));
            }
            // A disposable member has no disk to sync, and may keep running while the others restart.
            if *status == MemberStatus::Up && !system.is_disposable(node) {
                let of = Incarnation { node, start: *start };
                changes.push(MemberChange::Status { of, status: MemberStatus::PreparingForShutdown });
            }
        }
        if !changes.is_empty() {
            replica.change_members(changes).await?;
        }
        replica.wait_until(PREPARE_TIMEOUT, |_| safety::unprepared(&replica).is_empty()).await;
        let names = tabularaft_engine::base::text::joined(safety::unprepared(&replica), ", ");
        if names.is_empty() {
            return Ok(());
        }
        Err(MembershipError::NotDone(format!(
            "not ready for the shutdown: {names}; the others stay prepared until they restart"
        )))
    }

    /// Waits for SIGTERM or SIGINT, and shuts the node down; or waits until it has stopped for another reason.
    /// On Windows the signals are Ctrl-Break and Ctrl-C.
    ///
    /// # Errors
    ///
    /// If the signal handlers cannot be installed. Once installed, they stay for the rest of the process.
    ///
    /// # Cancel safety
    ///
    /// As [`Node::shutdown`], once a signal has come.
    pub async fn run_until_signal(&self) -> std::io::Result<StopCause> {
        let host = Host::for_timers();
        runtime::unless(host.enter(system::stop_signal)?, self.when_stopped()).await;
        self.shutdown().await;
        Ok(self.when_stopped().await)
    }

    /// Waits until the node has stopped, and says why. A node stops by itself only if its settings say so.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn when_stopped(&self) -> StopCause {
        let mut stopped = self.inner.stopped.subscribe();
        let cause = stopped.wait_for(Option::is_some).await.ok().and_then(|cause| cause.clone());
        cause.expect("this handle keeps the sender alive")
    }
}

fn await_safe_to_stop(node: &NodeShared, timeout: Duration) -> BoxFuture<'_, Result<(), String>> {
    let deadline = runtime::after(timeout);
    Box::pin(runtime::retry_until(deadline, CHECK_PAUSE, |_| true, || safety::check(node)))
}

pub(super) fn set_draining(
    node: Arc<NodeShared>,
    draining: bool,
) -> BoxFuture<'static, Result<Vec<HookFailed>, MembershipError>> {
    let change = node.executor().spawn(async move {
        let cycle = node.cycle.lock().await;
        if node.is_stopping() {
            return Err(MembershipError::Refused("this node is stopping".to_owned()));
        }
        let reported = mark(&node, draining).await;
        let failed = if draining { node.lifecycle.stop_services(Reason::Drain).await } else { Vec::new() };
        drop(cycle);
        // The last nodes of a cluster that shuts down have no quorum, and need none.
        if node.replica().is_some_and(|replica| replica.is_shutting_down()) {
            return Ok(failed);
        }
        if !reported {
            report_draining(&node).await?;
        }
        if let Some(replica) = node.replica().filter(|replica| draining && replica.is_leading())
            && let Err(error) = leadership::request(&replica, None).await
        {
            tracing::warn!(%error, "this node drains, and still leads");
        }
        Ok(failed)
    });
    Box::pin(async { change.await.unwrap_or_else(|error| Err(MembershipError::NotDone(error.to_string()))) })
}

/// Changes the readiness, and tells the members, who should stop sending work before any hook runs. Returns whether the log has
/// the change. The caller holds the node's cycle, so nothing here waits long for a quorum.
pub(super) async fn mark(node: &NodeShared, draining: bool) -> bool {
    if let Some(replica) = node.replica().filter(|_| !node.lifecycle.is_draining()) {
        *replica.drained_at.lock() = None;
    }
    if !draining {
        node.membership.prepares_stop.store(false, Ordering::Relaxed);
    }
    if node.lifecycle.set_draining(draining) && !draining {
        node.lifecycle.run_reboot_hooks(Reason::Drain).await;
    }

    matches!(runtime::within(node.config.patience(REPORT_TIMEOUT), report_draining(node)).await, Some(Ok(())))
}

async fn report_draining(node: &NodeShared) -> Result<(), MembershipError> {
    let Some(replica) = node.replica().filter(|replica| replica.removal().is_none()) else { return Ok(()) };
    replica.announced(node.config.write_timeout()).await;
    let draining = node.lifecycle.is_draining();
    replica.change_members(vec![MemberChange::Draining { of: replica.incarnation, draining }]).await?;
    details::drain_order(node, &replica);
    Ok(())
}
