//! The methods of a node that read and change members.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime;
use tabularaft_engine::config::membership::{check_labels, check_roles};
use tabularaft_engine::error::{MembershipError, ReadError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::NodeName;
use tabularaft_store::{LabelOverride, MemberChange, MemberStatus};
use tokio::sync::{OwnedMutexGuard, broadcast, oneshot};

use super::leadership;
use super::subscription::MemberSubscription;
use crate::data::events::{Feed, Selector, SubscribeError};
use crate::data::member_view::snapshot::Membership;
use crate::membership::changes;
use crate::membership::changes::incarnation::run_again;
use crate::membership::failure_detector::reachability::{Reachability, ReachabilityEvent};
use crate::membership::standing::removal_watch::other_members;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;
use crate::node::reason::{Reason, StopCause};
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::HookFailed;

/// How long a member may take to dial a new address.
const REACH_MS: u64 = 6_000;
/// How long `compact` waits for the node to run again, after the compaction itself.
const RESTART_TIMEOUT: Duration = Duration::from_secs(20);

/// # Members and their upkeep
impl Node {
    /// The members, as far as this node has applied the log. A local read.
    ///
    /// # Errors
    ///
    /// [`ReadError::Stopped`] while the node restarts, or is in no cluster.
    pub fn membership(&self) -> Result<Membership, ReadError> {
        Ok(Membership::of(&self.inner.replica().ok_or(ReadError::Stopped)?.store.view()))
    }

    /// The members as of now, and every change of them from then on. The [guide](crate::guide::member_events) has
    /// an example.
    ///
    /// # Errors
    ///
    /// As [`Node::subscribe`].
    pub fn subscribe_members(&self) -> Result<(Membership, MemberSubscription), SubscribeError> {
        let replica = self.inner.replica_to_read()?;
        let view = replica.store.view();
        let (feed, snapshot) = (
            Feed::begin(&replica, Selector::Members, view.applied())?.outlasting(&self.inner, None),
            Membership::of(&view),
        );
        Ok((snapshot.clone(), MemberSubscription::new(feed, snapshot)))
    }

    /// Which members this node reaches, by the failure detector. A local read.
    pub fn reachability(&self) -> Reachability {
        self.inner.membership.reachability.snapshot()
    }

    /// [`Node::reachability`], and each change from then on. A receiver that is more than 1,024 changes behind gets
    /// an error, and subscribes again.
    pub fn subscribe_reachability(&self) -> (Reachability, broadcast::Receiver<ReachabilityEvent>) {
        self.inner.membership.reachability.subscribe()
    }

    /// Waits until this node is [up](MemberStatus::Up): it is in a cluster that has the minimum number of members.
    /// There is no deadline; [`Node::discovery_status`] and [`Node::wait_for_tables`] say what it waits for.
    ///
    /// # Errors
    ///
    /// Why the node has stopped.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn when_up(&self) -> Result<(), StopCause> {
        self.when(|node| {
            let is_up = node.replica().is_some_and(|replica| replica.own_status() == Some(MemberStatus::Up));
            is_up && !node.lifecycle.is_down()
        })
        .await
    }

    /// Waits until this node has left its cluster, or has learned that it was removed.
    ///
    /// # Errors
    ///
    /// Why the node has stopped.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn when_removed(&self) -> Result<(), StopCause> {
        self.when(NodeShared::has_left).await
    }

    /// Whether this node was removed from its cluster, or has left and is still alone. Its tables are then not the
    /// cluster's, so a service should send its clients to a member. It needs no network.
    ///
    /// That lasts through restarts, until the node joins a cluster or [forms one](Self::form_cluster).
    pub fn is_outside_cluster(&self) -> bool {
        self.inner.has_left()
    }

    /// Waits for a condition on the log or the lifecycle.
    fn when(&self, holds: fn(&NodeShared) -> bool) -> BoxFuture<'_, Result<(), StopCause>> {
        Box::pin(async move {
            let mut events = self.lifecycle();
            let mut is_rebooting = self.inner.lifecycle.is_rebooting.subscribe();
            loop {
                tokio::select! {
                    // A membership change is complete first: a founder creates its tables after it is up. A reboot
                    // hook is its last step, and may be the caller.
                    biased;
                    _ = self.inner.cycle.lock() => {}
                    _ = is_rebooting.wait_for(|is| *is) => {}
                }
                let mut applied = self.inner.replica().map(|replica| replica.applied.clone());
                let in_log =
                    async { applied.as_mut()?.wait_for(|_| holds(&self.inner)).await.ok().map(drop) };
                if holds(&self.inner) {
                    return Ok(());
                }
                tokio::select! {
                    // Each arm only waits.
                    biased;
                    cause = self.when_stopped() => return Err(cause),
                    _ = events.recv() => {}
                    Some(()) = in_log => {}
                }
            }
        })
    }

    /// Sets the roles or the zone of this node, in place of the configured ones. They are in the log, and last
    /// through restarts and rejoins.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] for a label outside the limits of [`NodeConfig::roles`](crate::NodeConfig::roles);
    /// [`MembershipError::NotDone`] without a quorum.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made.
    pub async fn set_label(&self, label: LabelOverride) -> Result<(), MembershipError> {
        let checked = match &label {
            LabelOverride::Roles(roles) => roles.iter().try_for_each(check_roles),
            LabelOverride::Zone(zone) => check_labels("zone", zone),
        };
        checked.map_err(MembershipError::Refused)?;
        let replica = self.inner.member_replica()?;
        replica.change_members(vec![MemberChange::Override { node: replica.node(), label }]).await
    }

    /// Advertises another address, `host:port`, until the process ends. A member checks first that it leads to this
    /// node. The node keeps its id and its data, and begins a new incarnation: the prepare and reboot hooks run,
    /// subscriptions have to resync, and its owned records are deleted.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] if the address is malformed or does not lead here; nothing has changed then.
    ///
    /// # Cancel safety
    ///
    /// From the prepare hooks on, it completes in the background.
    pub async fn set_address(&self, address: &str) -> Result<(), MembershipError> {
        yield_if_retryable(set_address(Arc::clone(&self.inner), address.to_owned())).await
    }

    /// Gives the free space in this node's database file back to the file system. The node restarts its store
    /// for that, as a new incarnation with the same data, and answers only local reads of ram and disc tables
    /// meanwhile. The other nodes keep serving. Reads during the restart, and views and iterators from before it, get
    /// [`ReadError::Stopped`] for records that are only on disk.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] if the node has no disk or cannot write to it, and
    /// [`MembershipError::NotSafeToStop`] if the other voters are not a quorum. [`MembershipError::NotDone`] if the
    /// compaction or the restart has failed; the node keeps trying to restart.
    /// [`MembershipError::Busy`] during a join, a leave or another restart.
    ///
    /// # Cancel safety
    ///
    /// From the prepare hooks on, it completes in the background.
    pub async fn compact(&self) -> Result<(), MembershipError> {
        yield_if_retryable(compact(Arc::clone(&self.inner))).await
    }

    /// Makes that voter the leader; without a name, the best other voter. Writes wait for one election.
    ///
    /// After the transfer, the call waits for at most `election_ms` until [`Node::leader`] names the new leader.
    ///
    /// # Errors
    ///
    /// [`MembershipError::Refused`] if the node has no vote, drains, or does not have the newest log.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the leader may or may not change.
    pub async fn transfer_leader(&self, to: Option<&NodeName>) -> Result<(), MembershipError> {
        let replica = self.inner.member_replica()?;
        let to = to.map(|name| changes::member_id(&replica, name)).transpose()?;
        leadership::request(&replica, to).await
    }
}

fn set_address(node: Arc<NodeShared>, address: String) -> BoxFuture<'static, Result<(), MembershipError>> {
    Box::pin(async move {
        tabularaft_engine::transport::check_address(&address).map_err(MembershipError::Refused)?;
        if address == node.advertise() {
            return Ok(());
        }
        let cycle = Arc::clone(&node.cycle).try_lock_owned().map_err(|_| MembershipError::Busy)?;
        check_leads_here(&*node.member_replica()?, &address).await?;
        restart(node, cycle, |node| *node.advertise.lock() = address).await
    })
}

fn compact(node: Arc<NodeShared>) -> BoxFuture<'static, Result<(), MembershipError>> {
    Box::pin(async move {
        if node.storage.is_diskless() {
            return Err(MembershipError::Refused("this node has no disk".to_owned()));
        }
        let cycle = Arc::clone(&node.cycle).try_lock_owned().map_err(|_| MembershipError::Busy)?;
        // Of one or two voters none can ever be spared.
        if node.member_replica()?.electorate().sets.iter().any(|voters| voters.len() > 2) {
            let timeout = node.config.write_timeout();
            Node { inner: Arc::clone(&node) }.await_safe_to_stop(timeout).await?;
        }
        check_writable(&node).await?;
        let (report, compacted) = oneshot::channel();
        let restarted =
            restart(Arc::clone(&node), cycle, |node| *node.storage.compaction.lock() = Some(report));
        let mut restarted = std::pin::pin!(restarted);
        let not_done = |why: &str| MembershipError::NotDone(why.to_owned());
        tokio::select! {
            // Both only wait: the restart has a task of its own. The report comes before its end, if at all.
            biased;
            Ok(compacted) = compacted => {
                let mut ended = runtime::within(RESTART_TIMEOUT, &mut restarted).await;
                if ended.is_none() && node.replica().is_some_and(|replica| replica.raft().is_some()) {
                    // Only the announcement and the reboot hooks are left, which have their own deadlines.
                    ended = Some(restarted.await);
                }
                compacted.map_err(MembershipError::NotDone)?;
                ended.ok_or_else(|| not_done("the database is compacted, but the node does not run yet"))?
            }
            restarted = &mut restarted => restarted.and(Err(not_done("the node was stopped"))),
        }
    })
}

/// A node that could not start again is not stopped: it still serves reads.
async fn check_writable(node: &Arc<NodeShared>) -> Result<(), MembershipError> {
    let node = Arc::clone(node);
    let tried = runtime::blocking(move || {
        node.storage.adjust_ballast();
        node.storage.try_writing(0)
    });
    let tried = tried.await.map_err(|error| MembershipError::NotDone(error.to_string()))?;
    tried.map_err(|error| MembershipError::Refused(format!("this node cannot write to its disk: {error}")))
}

/// Begins another incarnation on the same data, after the prepare hooks and `change`.
async fn restart(
    node: Arc<NodeShared>,
    cycle: OwnedMutexGuard<()>,
    change: impl FnOnce(&NodeShared) + Send + 'static,
) -> Result<(), MembershipError> {
    // Only the recovery may begin the next incarnation then: it notes what the disk may have lost.
    if let Some(failure) = node.replica().and_then(|replica| replica.disk_failure()) {
        return Err(MembershipError::Refused(format!(
            "{}; try again when the node has recovered",
            failure.why
        )));
    }
    // The restart would give up the open files, which may be all that has the newest writes.
    if let Some(why) = node.why_files_missing() {
        return Err(MembershipError::Refused(format!(
            "{why}; `store-admin cluster status` names the next step"
        )));
    }
    let restarted = node.executor().spawn(async move {
        let _cycle = cycle;
        let prepared = node.lifecycle.prepare(Reason::Restart).await;
        prepared.map_err(|HookFailed { hook, why }| MembershipError::Hook { hook, why })?;
        change(&node);
        node.keep_readable();
        run_again(&node).await;
        node.membership.formation.wake.notify_one();
        node.rebooted(Reason::Restart).await;
        Ok(())
    });
    restarted.await.unwrap_or_else(|error| Err(MembershipError::NotDone(error.to_string())))
}

/// The first member that answers dials the address. If none does, this node dials it.
async fn check_leads_here(replica: &Replica, address: &str) -> Result<(), MembershipError> {
    let call = Call::Reach { name: replica.name.clone(), address: address.to_owned() };
    let answer = async {
        for member in other_members(replica) {
            if let Ok(answer) =
                replica.peers.call_within(&member, &call, replica.config.patience_ms(REACH_MS)).await
            {
                return answer;
            }
        }
        changes::presence::answer_reach(replica, &replica.name, address).await
    };
    match answer.await {
        Answer::Failed(why) => Err(MembershipError::Refused(why)),
        _ => Ok(()),
    }
}
