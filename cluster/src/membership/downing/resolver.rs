//! The one task that downs this node, and brings it back. It outlives the incarnations of the node.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tabularaft_discovery::Lease;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::config::downing::OnDown;
use tabularaft_engine::replica::{Replica, failover};
use tabularaft_engine::voters::Voters;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;
use tabularaft_store::{Incarnation, Member, MemberStatus};

use super::decision::{
    Decision, Participant, Partition, Stability, VoterChange, decide, is_majority_of_voters,
    may_be_majority_of_voters, other_side,
};
use super::lease::SideLease;
use crate::membership::changes::incarnation::run_again;
use crate::node::reason::{Reason, StopCause};
use crate::node::shared::NodeShared;

/// The pause between two checks while something is wrong.
const PAUSE: Duration = Duration::from_millis(250);
const MINORITY_DELAY: Duration = Duration::from_secs(2);
/// How long a majority asks for the lease without getting an answer, before it is down.
const LEASE_PATIENCE: Duration = Duration::from_secs(15);

#[derive(Default)]
struct Resolver {
    stability: Stability,
    lease: SideLease,
    /// Whether the lease is held only to keep it from the losers of an earlier partition.
    guards_lease: bool,
    /// Whether an incarnation of this process has been announced.
    was_announced: bool,
}

enum Verdict {
    /// There is no other side.
    Whole,
    Undecided,
    Keep,
    Down(String),
}

pub(crate) async fn run(node: Weak<NodeShared>, lease: Option<Arc<dyn Lease>>) {
    let mut resolver = Resolver { lease: SideLease::new(lease), ..Resolver::default() };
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
        let (mut members, checked) = (participants(node, &replica), Arc::downgrade(&replica));
        let relies_on_refusals = note_gone_voters(&replica, &mut members).await;
        let may_be_removed = may_be_removed(&replica, &members);
        drop(replica);
        let verdict = self.verdict(node, &members, may_be_removed).await;
        node.membership
            .holds_lease
            .store(matches!(verdict, Verdict::Keep) && self.lease.was_granted(), Ordering::Relaxed);
        let step = match verdict {
            Verdict::Down(why) if !is_down => Step::Down(why),
            _ if status == MemberStatus::Down && !is_down => {
                Step::Down("the leader could not reach this node, and has marked it as down".to_owned())
            }
            Verdict::Down(_) | Verdict::Undecided => return false,
            _ if !status.is_active() => Step::Restart,
            _ if is_down && !may_resume(&checked, &verdict, &members).await => return false,
            _ if is_down => Step::Resume,
            verdict => return matches!(verdict, Verdict::Whole) && !self.guards_lease && !relies_on_refusals,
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

    async fn verdict(&mut self, node: &NodeShared, members: &[Participant], may_be_removed: bool) -> Verdict {
        let (config, unreachable) = (&node.config.downing, other_side(members));
        let names = tabularaft_engine::base::text::joined(&unreachable, ", ");
        let lost_lease = || Verdict::Down("the side of this node has lost the lease".to_owned());
        let partition = self.stability.observe(config, runtime::now(), unreachable);
        let guards_lease = self.lease.has_losers(members) && partition == Partition::None;
        // The next partition may have other sides, so it is decided again.
        if !guards_lease && (self.guards_lease || partition == Partition::None) {
            self.lease.release(node).await;
        }
        self.guards_lease = guards_lease;

        // The winners release the lease once they have removed this side. They can also remove the majority of a role.
        let must_not_ask = may_be_removed && !self.lease.is_held();
        let stable_for = match partition {
            Partition::None if guards_lease && self.lease.hold(node, members).await == Some(false) => {
                return lost_lease();
            }
            Partition::None => return Verdict::Whole,
            Partition::Changing
                if self.lease.was_granted()
                    && (must_not_ask || self.lease.hold(node, members).await != Some(true)) =>
            {
                return lost_lease();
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
            Decision::AskLease { .. } if must_not_ask => false,
            Decision::AskLease { is_majority: false } if node.lifecycle.is_down() => false,
            Decision::AskLease { is_majority } => match self.lease.hold(node, members).await {
                None if is_majority && stable_for < LEASE_PATIENCE && !self.lease.was_granted() => {
                    return Verdict::Undecided;
                }
                is_held => is_held == Some(true),
            },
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
}

/// If only voters that were stopped make another side, this finds out which of them have no process. Returns whether it has asked.
async fn note_gone_voters(replica: &Arc<Replica>, members: &mut [Participant]) -> bool {
    if other_side(members).is_empty() || members.iter().any(|member| member.is_active && !member.is_reachable)
    {
        return false;
    }
    let system = Arc::clone(replica.store.view().system());
    for member in members.iter_mut().filter(|member| member.votes && !member.is_reachable) {
        if let Some((id, _)) = system.member_named(&member.name) {
            member.is_gone = failover::is_gone(replica, id).await;
        }
    }
    true
}

/// Whether this node has been out of contact for so long that autoclean may have removed it.
fn may_be_removed(replica: &Replica, members: &[Participant]) -> bool {
    let is_silent = |ms: u64| replica.raft().is_none_or(|raft| !raft.has_had_leader(ms / 2));
    replica.config.membership.autoclean_ms.is_some_and(is_silent)
        && may_be_majority_of_voters(members, |member| !member.is_reachable)
}

/// Probes recover before the log does, and the log may say that this incarnation is down.
async fn may_resume(replica: &Weak<Replica>, verdict: &Verdict, members: &[Participant]) -> bool {
    let Some(replica) = replica.upgrade() else { return false };
    // A side may win without a quorum. But if it has a majority of the voters and no quorum, those may be voters no longer.
    let wins_without_quorum =
        matches!(verdict, Verdict::Keep) && !is_majority_of_voters(members, |member| member.is_reachable);
    let is_current = replica.catch_up().await.is_some() || wins_without_quorum;
    is_current && replica.own_status().is_some_and(MemberStatus::is_active)
}

fn participants(node: &NodeShared, replica: &Replica) -> Vec<Participant> {
    let (view, unreachable) = (replica.store.view(), node.membership.reachability.unreachable());
    let voters = Voters::applied_in(&view);
    let is_away = |id: &NodeId| {
        unreachable.contains(id)
            && view.system().members.get(id).is_some_and(|member| member.status.is_active())
    };
    let newest_known = replica.matrix.borrow().newest_known_to_all(is_away);
    // Reports are lost when all their holders restart. A member that has not restarted would have the report of an observer, had
    // it joined while that one was reachable.
    let unreported = |id: &NodeId| is_away(id) && !replica.matrix.borrow().reports.contains_key(id);
    let oldest_unreported = view.system().members.keys().copied().find(unreported);
    let is_new = |id: NodeId, member: &Member| {
        let has_restarted = Incarnation { node: id, start: member.start }.starts() > 1;
        newest_known.is_some_and(|newest| id > newest)
            || (!has_restarted && oldest_unreported.is_some_and(|oldest| id > oldest))
    };
    let participant = |(id, member): (&NodeId, &Member)| Participant {
        name: member.name.clone(),
        votes: voters.has(*id),
        change: match voters.sets() {
            [old, new] if new.contains(id) && !old.contains(id) => VoterChange::Comes,
            [old, new] if old.contains(id) && !new.contains(id) => VoterChange::Goes,
            _ => VoterChange::None,
        },
        // One that was ready for a shutdown is expected to be gone.
        is_active: member.status.is_active()
            && !(member.status.is_shutting_down() && unreachable.contains(id)),
        has_role: node.config.downing.role.as_ref().is_some_and(|role| member.roles().contains(role)),
        is_reachable: !unreachable.contains(id),
        is_gone: false,
        is_new: !unreachable.contains(id) && is_new(*id, member),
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
        .lean_collect()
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
                node.rebooted(Reason::Restart).await;
            }
            Self::Resume => node.lifecycle.resume().await,
        }
    }
}
