//! The leaving node's side of the reboot cycle, and requests to remove another member.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::error::{MembershipError, StartError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::leader::LeaderError;
use tabularaft_engine::rpc::member_outcome::{RemoveOptions, Removed};
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{MemberStatus, RemovalReason};

use super::former_state::Former;
use crate::membership::changes::incarnation::bootstrap;
use crate::membership::standing::removal_watch::other_members;
use crate::node::lifecycle::Lifecycle;
use crate::node::reason::{FoundingCause, Reason};
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::HookFailed;

/// How long a change of the members may take; another node may become the leader meanwhile.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a stopping node waits for the leader to take its vote.
const GIVE_BACK_TIMEOUT: Duration = Duration::from_secs(5);
/// And then to remove it.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Leaves the cluster: the leader removes this node, which then founds a new, empty cluster of its own.
pub(crate) fn leave(node: &Arc<NodeShared>) -> BoxFuture<'_, Result<(), MembershipError>> {
    Box::pin(async move {
        if node.config.disposable {
            let why =
                "a disposable node founds no cluster of its own; stop the node, which ends its membership";
            return Err(MembershipError::Refused(why.to_owned()));
        }
        let Ok(cycle) = Arc::clone(&node.cycle).try_lock_owned() else { return Err(MembershipError::Busy) };
        let replica = node.replica().filter(|_| !node.is_stopping()).ok_or(MembershipError::NotInCluster)?;
        // A node whose removal has taken effect may find only the other member in its log.
        if replica.store.view().system().members.keys().all(|member| *member == replica.node()) {
            return Err(MembershipError::NotInCluster);
        }
        let (executor, node) = (node.executor(), Arc::clone(node));
        let change: BoxFuture<'static, _> = Box::pin(async move {
            let left = go(&node, replica).await;
            drop(cycle);
            left
        });
        executor.spawn(change).await.unwrap_or_else(|error| Err(MembershipError::NotDone(error.to_string())))
    })
}

/// Completes what it has begun, even if the caller no longer waits for it.
async fn go(node: &Arc<NodeShared>, replica: Arc<Replica>) -> Result<(), MembershipError> {
    let prepared = node.lifecycle.prepare(Reason::Leave).await;
    prepared.map_err(|HookFailed { hook, why }| MembershipError::Hook { hook, why })?;
    if let Err(error) = be_removed(node, &replica).await {
        node.lifecycle.run_reboot_hooks(Reason::Leave).await;
        return Err(error);
    }
    let level = replica.store.view().system().feature_level();
    drop(replica);
    let mut former = Former::stop(node).await;
    let retired = former.retire(node, Reason::Leave).await;
    // After the discard the former data cannot be restored: the node can only found a cluster of its own.
    let discarded = match retired {
        Ok(retired) => {
            node.lifecycle.emit(Lifecycle::Retired);
            on_disk(node, move |node| node.storage.discard(retired.as_ref())).await
        }
        Err(error) => Err(error),
    };
    if let Err(error) = discarded {
        former.note_removal("removed from the cluster, which it has left");
        former.resume(node).await;
        node.rebooted(Reason::Leave).await;
        let why = format!(
            "its data could not be moved away: {error}; the cluster has removed this node, which still runs \
             with its former data: fix the cause and leave again"
        );
        return Err(MembershipError::NotDone(why));
    }
    let founded = bootstrap_with_retries(node, FoundingCause::Leave { feature_level: level }).await;
    node.membership.formation.note_membership_change();
    node.rebooted(Reason::Leave).await;
    if founded { Ok(()) } else { Err(MembershipError::NotDone("the node was stopped meanwhile".to_owned())) }
}

/// Asks the leader to remove this node, unless that was done before.
pub(crate) async fn be_removed(node: &NodeShared, replica: &Replica) -> Result<(), MembershipError> {
    if node.storage.identity().is_some_and(|identity| identity.removed.is_some()) {
        return Ok(());
    }
    match ask_own_leader(replica, &Call::BeginLeave(replica.incarnation), CHANGE_TIMEOUT).await {
        Err(LeaderError::Removed) => return Ok(()),
        Err(LeaderError::Refused(why)) => return Err(MembershipError::Refused(why)),
        Err(error) => return Err(unknown_leave(&error)),
        Ok(_) => {}
    }
    node.lifecycle.stop_services(Reason::Leave).await;
    (node.wiring.end_lock_session)(node).await;
    if let Err(error) = replica.set_own_status(MemberStatus::Exiting).await {
        tracing::debug!(%error, "this node leaves without the status exiting");
    }
    let options = RemoveOptions { live: true, force: false };
    let call = Call::Remove { node: replica.node(), options, reason: RemovalReason::Left };
    match ask_own_leader(replica, &call, CHANGE_TIMEOUT).await {
        // The leader may have died before it could answer.
        Ok(_) | Err(LeaderError::Removed) => Ok(()),
        // A refusal is no proof either: an earlier attempt may be in the log.
        Err(error) => Err(unknown_leave(&error)),
    }
}

fn unknown_leave(error: &LeaderError) -> MembershipError {
    MembershipError::NotDone(format!(
        "the outcome of the leave is unknown, and the cluster may still remove this node; leave again to complete \
         it; cause: {}",
        error.with_way_out()
    ))
}

/// See [`NodeShared::bootstrap`]. False: the node was stopped before it succeeded.
pub(crate) async fn bootstrap_with_retries(node: &Arc<NodeShared>, cause: FoundingCause) -> bool {
    let bootstrap = || -> BoxFuture<'_, _> {
        Box::pin(async {
            if node.replica().is_some() {
                // The attempt before this one failed, perhaps at the disk.
                node.stop_replica().await;
                on_disk(node, |node| {
                    let noted = node.storage.note_possible_loss();
                    noted.map_err(|error| StartError::Raft(error.to_string()))
                })
                .await?;
            }
            bootstrap(node, cause).await
        })
    };
    node.persist("founding a cluster of its own", bootstrap).await
}

/// Removes another member.
pub(crate) fn remove_member<'a>(
    node: &'a Arc<NodeShared>,
    name: &'a NodeName,
    options: RemoveOptions,
) -> BoxFuture<'a, Result<Removed, MembershipError>> {
    Box::pin(async move {
        if *name == node.name {
            return Ok(Removed::Ignored);
        }
        let replica = node.replica().ok_or(MembershipError::NotInCluster)?;
        let call =
            Call::Remove { node: member_id(&replica, name)?, options, reason: RemovalReason::Operator };
        ask_own_leader(&replica, &call, CHANGE_TIMEOUT).await?;
        Ok(Removed::Removed)
    })
}

/// Sets whether a member may be a voter.
pub(crate) fn let_vote<'a>(
    node: &'a Arc<NodeShared>,
    name: &'a NodeName,
    may_vote: bool,
) -> BoxFuture<'a, Result<(), MembershipError>> {
    Box::pin(async move {
        let replica = node.replica().ok_or(MembershipError::NotInCluster)?;
        let call = Call::MayVote { node: member_id(&replica, name)?, may_vote };
        ask_own_leader(&replica, &call, CHANGE_TIMEOUT).await?;
        Ok(())
    })
}

/// A diskless node never restarts under its id. So it gives its vote back before it stops, or the other voters
/// would wait for it forever. Returns whether it is rid of its vote.
pub(crate) async fn give_vote_back(replica: &Replica) -> bool {
    let votes = replica.raft().map(|raft| raft.membership().voters).unwrap_or_default();
    // The leader may be giving this node a vote right now.
    let may_get_one = || replica.config.voter && super::address_exchange::is_connected(replica);
    if !(votes.contains(&replica.node()) || may_get_one()) || replica.store.view().system().members.len() <= 1
    {
        return !votes.contains(&replica.node());
    }
    let taken = ask_own_leader(
        replica,
        &Call::TakeVote { node: replica.node() },
        replica.config.patience(GIVE_BACK_TIMEOUT),
    )
    .await;
    taken
        .inspect_err(
            |why| tracing::warn!(%why, "this node stops with its vote, and will rejoin under another id"),
        )
        .is_ok()
}

/// Ends the membership of a diskless node that has given its vote back, unless something is set for its name that the
/// next node of that name would take over.
pub(crate) async fn withdraw_diskless(replica: &Replica) {
    if has_operator_settings(replica) && !replica.is_disposable(replica.node()) {
        return;
    }
    let options = RemoveOptions { live: true, force: false };
    let call = Call::Remove { node: replica.node(), options, reason: RemovalReason::Left };
    match ask_own_leader(replica, &call, replica.config.patience(WITHDRAWAL_TIMEOUT)).await {
        Ok(_) | Err(LeaderError::Removed) => {}
        Err(why) => tracing::warn!(%why, "this node stops, and may still be a member"),
    }
}

/// Whether something is set for this node's name that its own settings and copy hooks would not set again.
fn has_operator_settings(replica: &Replica) -> bool {
    let view = replica.store.view();
    let Some(own) = replica.own_member(&view) else { return true };
    if own.may_vote != replica.config.voter || own.roles_override.is_some() || own.zone_override.is_some() {
        return true;
    }

    let of_hooks = tabularaft_schema::copy_modules().unwrap_or_default();
    let list = replica.loading.hold_only.get();
    view.schema().tables().any(|table| match table.copies.get(&replica.name) {
        None => false,
        Some(None) if list.is_some_and(|list| !list.contains(&table.def.name)) => false,
        mode => mode != of_hooks.get(&table.def.name),
    })
}

/// The id of the member with this name.
pub(crate) fn member_id(replica: &Replica, name: &NodeName) -> Result<NodeId, MembershipError> {
    let id = replica.store.view().system().member_named(name).map(|(id, _)| id);
    id.ok_or_else(|| MembershipError::NoSuchMember(name.clone()))
}

async fn ask_own_leader(replica: &Replica, call: &Call, timeout: Duration) -> Result<Answer, LeaderError> {
    replica.leader().call(call, &other_members(replica), timeout).await
}
