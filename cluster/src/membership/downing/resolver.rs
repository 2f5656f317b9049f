//! The one task that downs this node, and brings it back. It outlives the incarnations of the node.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tabularaft_discovery::Lease;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{Member, MemberStatus};

use super::decision::{Decision, Participant, Partition, Stability, decide};
use crate::base::runtime;
use crate::base::simulation;
use crate::engine::config::downing::OnDown;
use crate::engine::replica::Replica;
use crate::membership::changes::incarnation::run_again;
use crate::node::reason::{Reason, StopCause};
use crate::node::shared::NodeShared;

/// The pause between two checks while something is wrong.
const PAUSE: Duration = Duration::from_millis(250);
const MINORITY_DELAY: Duration = Duration::from_secs(2);
/// The time between two requests for the lease, and the deadline of each.
const LEASE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a lease that cannot be renewed counts as held: half of its time.
const LEASE_TRUSTED: Duration = Duration::from_secs(20);

#[derive(Default)]
struct Resolver {
    stability: Stability,
    lease: Option<Arc<dyn Lease>>,
    lease_asked_at: Option<Instant>,
    lease_held_at: Option<Instant>,
    lease_holder: Option<NodeName>,
    /// Whether an incarnation of this process has been announced.
    was_announced: bool,
}

enum Verdict {
    /// All active members are reachable.
    Whole,
    Undecided,
    Keep,
    Down(String),
}

pub(crate) async fn run(node: Weak<NodeShared>, lease: Option<Arc<dyn Lease>>) {
    let mut resolver = Resolver { lease, ..Resolver::default() };
    while let Some(node) = node.upgrade() {
        let (is_idle, wake) = (resolver.check(&node).await, Arc::clone(&node.membership.downing_wake));
        drop(node);
        if is_idle { wake.notified().await } else { runtime::sleep(PAUSE).await }
    }
}

impl Resolver {
    /// Returns whether there is nothing to do until the reachability or the own status changes.
    async fn check(&mut self, node: &Arc<NodeShared>) -> bool {
        let (on_down, is_down) = (node.config.downing.on_down, node.lifecycle.is_down());
        let Some(replica) = node.replica() else { return !is_down };
        self.was_announced |= replica.own_status().is_some();
        // A node that waits for its peers at a cold start has nothing to end.
        if !self.was_announced || replica.is_shutting_down() || replica.removal().is_some() {
            return true;
        }
        let status = replica.own_status().unwrap_or(MemberStatus::WeaklyUp);
        if is_down && on_down == OnDown::Stay {
            return status == MemberStatus::Down || replica.set_own_status(MemberStatus::Down).await.is_ok();
        }
        let (members, checked) = (participants(node, &replica), Arc::downgrade(&replica));
        drop(replica);
        let verdict = self.verdict(node, &members).await;
        node.membership
            .holds_lease
            .store(matches!(verdict, Verdict::Keep) && self.lease_held_at.is_some(), Ordering::Relaxed);
        let step = match verdict {
            Verdict::Down(why) if !is_down => Step::Down(why),
            _ if status == MemberStatus::Down && !is_down => {
                Step::Down("the leader could not reach this node, and has marked it as down".to_owned())
            }
            Verdict::Down(_) | Verdict::Undecided => return false,
            _ if !status.is_active() => Step::Restart,
            _ if is_down && !may_resume(&checked, &verdict).await => return false,
            _ if is_down => Step::Resume,
            verdict => return matches!(verdict, Verdict::Whole),
        };
        // A change of the membership is not interrupted, and may make the step obsolete.
        if let Ok(_cycle) = node.cycle.try_lock()
            && node.is_run_by(&checked)
            && !node.is_stopping()
        {
            step.take(node).await;
        }
        false
    }

    async fn verdict(&mut self, node: &NodeShared, members: &[Participant]) -> Verdict {
        let config = &node.config.downing;
        let unreachable: Vec<NodeName> = members
            .iter()
            .filter(|member| member.is_active && !member.is_reachable)
            .map(|member| member.name.clone())
            .collect();
        let names = crate::base::text::joined(&unreachable, ", ");
        let stable_for = match self.stability.observe(config, runtime::now(), unreachable) {
            Partition::None => {
                self.release_lease(node).await;
                return Verdict::Whole;
            }
            Partition::Changing if self.lease_held_at.is_some() && !self.holds_lease(node, members).await => {
                return Verdict::Down("the side of this node has lost the lease".to_owned());
            }
            Partition::Changing => return Verdict::Undecided,
            Partition::ChangingTooLong => {
                return Verdict::Down(format!("the unreachable members keep changing, now: {names}"));
            }
            Partition::Stable(since) => since,
        };
        let keeps = match decide(&config.strategy, members) {
            Decision::Keep => true,
            Decision::Down => false,
            Decision::AskLease { is_majority: false } if stable_for < MINORITY_DELAY => {
                return Verdict::Undecided;
            }
            // The winners release the lease once they have marked this side as down.
            Decision::AskLease { is_majority: false } if node.lifecycle.is_down() => false,
            Decision::AskLease { .. } => self.holds_lease(node, members).await,
        };
        match keeps {
            true => Verdict::Keep,
            false => Verdict::Down(format!(
                "this node did not reach {names}, and its side of the partition lost under the downing \
                 strategy {}",
                config.strategy
            )),
        }
    }

    async fn release_lease(&mut self, node: &NodeShared) {
        self.lease_asked_at = None;
        if let (Some(lease), Some(holder), Some(_)) =
            (&self.lease, self.lease_holder.take(), self.lease_held_at.take())
        {
            // If this fails, the lease expires.
            runtime::within(LEASE_INTERVAL, lease.release(&node.local_node(), holder.as_str())).await;
        }
    }

    /// A side holds the lease in the name of its oldest member. The name stays if that member stops cleanly. If it
    /// becomes unreachable, it may be on a side of its own, which keeps the lease.
    async fn holds_lease(&mut self, node: &NodeShared, members: &[Participant]) -> bool {
        let now = runtime::now();
        let mut active = members.iter().filter(|member| member.is_active);
        let is_here =
            |holder: &NodeName| active.clone().all(|member| member.is_reachable || member.name != *holder);
        let holder = self.lease_holder.take().filter(is_here);
        self.lease_holder = holder.or_else(|| Some(active.find(|member| member.is_reachable)?.name.clone()));
        if self.lease_asked_at.is_none_or(|at| now - at >= LEASE_INTERVAL)
            && let Some((lease, holder)) = self.lease.as_ref().zip(self.lease_holder.as_ref())
        {
            let is_first = self.lease_asked_at.replace(now).is_none();
            match runtime::within(LEASE_INTERVAL, lease.acquire(&node.local_node(), holder.as_str())).await {
                Some(Ok(is_held)) => self.lease_held_at = is_held.then_some(now),
                Some(Err(error)) if is_first => tracing::warn!(%error, "the lease cannot be acquired"),
                _ => {}
            }
        }
        self.lease_held_at.is_some_and(|at| runtime::now() - at < LEASE_TRUSTED)
    }
}

/// Probes recover before the log does, and the log may say that this incarnation is down.
async fn may_resume(replica: &Weak<Replica>, verdict: &Verdict) -> bool {
    let Some(replica) = replica.upgrade() else { return false };
    // A side may win without a quorum.
    let is_current = replica.catch_up().await.is_some() || matches!(verdict, Verdict::Keep);
    is_current && replica.own_status().is_some_and(MemberStatus::is_active)
}

fn participants(node: &NodeShared, replica: &Replica) -> Vec<Participant> {
    let (view, unreachable) = (replica.store.view(), node.membership.reachability.unreachable());
    let voters = crate::engine::raft::voters_of(&view);

    let participant = |(id, member): (&NodeId, &Member)| Participant {
        name: member.name.clone(),
        votes: voters.contains_key(id),
        // One that was ready for a shutdown is expected to be gone.
        is_active: member.status.is_active()
            && !(member.status.is_shutting_down() && unreachable.contains(id)),
        has_role: node.config.downing.role.as_ref().is_some_and(|role| member.roles().contains(role)),
        is_reachable: !unreachable.contains(id),
    };
    view.system().members.iter().map(participant).collect()
}

/// The active members, if this node's side of a partition has lost or may yet lose; else none.
pub(crate) fn possible_winners(node: &NodeShared, replica: &Replica) -> BTreeSet<NodeId> {
    let wins = match decide(&node.config.downing.strategy, &participants(node, replica)) {
        Decision::Keep => true,
        Decision::Down => false,
        Decision::AskLease { .. } => node.membership.holds_lease.load(Ordering::Relaxed),
    };
    let view = replica.store.view();
    view.system()
        .members
        .iter()
        .filter(|(_, member)| !wins && member.status.is_active())
        .map(|(id, _)| *id)
        .collect()
}

enum Step {
    Down(String),
    /// The log says that this incarnation is down, or leaving although its leave has failed. Both are final.
    Restart,
    Resume,
}

impl Step {
    async fn take(self, node: &Arc<NodeShared>) {
        match self {
            Self::Down(why) => {
                simulation::mark!("node that downed itself");
                let stays = node.config.downing.on_down == OnDown::Stay;
                let why = why + if stays { "; it stays down until its process restarts" } else { "" };
                node.lifecycle.down(why.clone()).await;
                // A drained node has run its hooks, and has taken calls since.
                (node.wiring.finish_calls)(node).await;
                if node.config.downing.on_down == OnDown::Exit {
                    drop(node.begin_shutdown(StopCause::Down(why)));
                }
            }
            Self::Restart => {
                if !node.lifecycle.is_down() {
                    node.lifecycle.prepare_regardless(Reason::Restart).await;
                }
                run_again(node).await;
                node.lifecycle.rebooted(Reason::Restart).await;
            }
            Self::Resume => node.lifecycle.resume().await,
        }
    }
}
