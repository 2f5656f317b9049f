//! How one node holds the lease of `lease-majority` for its side.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_discovery::Lease;
use tabularaft_engine::base::runtime;
use tabularaft_schema::NodeName;

use super::decision::Participant;
use crate::node::shared::NodeShared;

/// The time between two requests for the lease, and the deadline of each.
const INTERVAL: Duration = Duration::from_secs(5);
/// The time from one request to the next if it has failed.
const RETRY: Duration = Duration::from_secs(1);
/// How long a lease that cannot be renewed counts as held: half of its time.
const TRUSTED: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(super) struct SideLease {
    lease: Option<Arc<dyn Lease>>,
    holder: Option<NodeName>,
    ask_at: Option<Instant>,
    held_at: Option<Instant>,
    is_refused: bool,
    /// The members against which this side has won the lease. One that was frozen asks for it at any later time.
    losers: BTreeSet<NodeName>,
}

impl SideLease {
    pub(super) fn new(lease: Option<Arc<dyn Lease>>) -> Self {
        Self { lease, ..Self::default() }
    }

    /// Whether the last answer has granted it.
    pub(super) fn was_granted(&self) -> bool {
        self.held_at.is_some()
    }

    /// Whether the last grant is so recent that no other side can have had the lease since.
    pub(super) fn is_held(&self) -> bool {
        self.held_at.is_some_and(|at| runtime::now() - at < TRUSTED)
    }

    /// Whether the lease must be kept from members that have lost, and are still away.
    pub(super) fn has_losers(&mut self, members: &[Participant]) -> bool {
        self.losers
            .retain(|loser| members.iter().any(|member| member.name == *loser && !member.is_reachable));
        !self.losers.is_empty()
    }

    /// Takes or renews the lease when that is due. Returns whether this side has it; `None`: nobody has answered.
    ///
    /// A side holds the lease in the name of its oldest member. The name stays if that member stops cleanly. If it
    /// becomes unreachable, it may be on a side of its own, which keeps the lease.
    pub(super) async fn hold(&mut self, node: &NodeShared, members: &[Participant]) -> Option<bool> {
        let now = runtime::now();
        let mut active = members.iter().filter(|member| member.is_active);
        let away = active.clone().filter(|member| !member.is_reachable).map(|member| &member.name);
        let holder = self.holder.take().filter(|holder| away.clone().all(|name| name != holder));
        self.holder = holder.or_else(|| Some(active.find(|member| member.is_reachable)?.name.clone()));
        if self.ask_at.is_none_or(|at| now >= at)
            && let Some((lease, holder)) = self.lease.as_ref().zip(self.holder.as_ref())
        {
            let is_first = self.ask_at.replace(now + RETRY).is_none();
            match runtime::within(INTERVAL, lease.acquire(&node.local_node(), holder.as_str())).await {
                Some(Ok(is_held)) => {
                    (self.held_at, self.is_refused, self.ask_at) =
                        (is_held.then_some(now), !is_held, Some(now + INTERVAL));
                }
                Some(Err(error)) if is_first => tracing::warn!(%error, "the lease cannot be acquired"),
                _ => {}
            }
        }
        if self.is_held() {
            self.losers.extend(away.cloned());
            return Some(true);
        }
        self.is_refused.then_some(false)
    }

    pub(super) async fn release(&mut self, node: &NodeShared) {
        (self.ask_at, self.is_refused) = (None, false);
        if let (Some(lease), Some(holder), Some(_)) = (&self.lease, self.holder.take(), self.held_at.take()) {
            // If this fails, the lease expires.
            runtime::within(INTERVAL, lease.release(&node.local_node(), holder.as_str())).await;
        }
    }
}
