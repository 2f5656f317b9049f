//! Which members this node reaches, for the application and the operator.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_engine::rpc::matrix::Matrix;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{Member, SystemState};
use tokio::sync::broadcast;

use crate::node::journal::{EventKind, Journal};

const EVENTS_KEPT: usize = 1_024;

/// Which members one node reaches. Another node may see it differently.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Reachability {
    /// The sequence number of the last [`ReachabilityEvent`]. It counts in this process only.
    pub sequence: u64,
    /// The members that this node reaches neither directly nor through another member.
    pub unreachable: BTreeSet<NodeName>,
    /// For each reachable observer, whether each member that it watches answers its probes.
    pub observers: BTreeMap<NodeName, BTreeMap<NodeName, bool>>,
}

/// A member has become unreachable, or reachable again. An unreachable member that is removed has no event.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReachabilityEvent {
    /// One more than that of the event before.
    pub sequence: u64,
    /// The member.
    pub name: NodeName,
    /// Whether this node reaches it now.
    pub reachable: bool,
}

/// The present reachability and its subscribers. It outlives the incarnations of the node.
pub(crate) struct ReachabilityHub {
    /// With the ids of the unreachable members.
    state: Mutex<(Reachability, BTreeSet<NodeId>)>,
    events: broadcast::Sender<ReachabilityEvent>,
}

impl ReachabilityHub {
    pub(crate) fn new() -> Self {
        Self { state: Mutex::default(), events: broadcast::channel(EVENTS_KEPT).0 }
    }

    pub(crate) fn snapshot(&self) -> Reachability {
        self.state.lock().0.clone()
    }

    pub(crate) fn unreachable(&self) -> BTreeSet<NodeId> {
        self.state.lock().1.clone()
    }

    pub(crate) fn is_unreachable(&self, node: NodeId) -> bool {
        self.state.lock().1.contains(&node)
    }

    pub(crate) fn subscribe(&self) -> (Reachability, broadcast::Receiver<ReachabilityEvent>) {
        let state = self.state.lock();
        (state.0.clone(), self.events.subscribe())
    }

    /// Derives the reachability from the matrix, and sends an event for each change.
    pub(super) fn publish(&self, own: NodeId, matrix: &Matrix, system: &SystemState, journal: &Journal) {
        let is_witness = |node| system.members.get(&node).is_some_and(|member| member.status.is_active());
        let name = |node: &NodeId| Some(system.members.get(node)?.name.clone());
        let (state, ids) = &mut *self.state.lock();
        let known = matrix.reachable(own, is_witness);
        ids.clear();
        state.unreachable.retain(|name| system.member_named(name).is_some());
        for (node, Member { name, .. }) in &system.members {
            // Without news, as after a restart of either node, the member stays as it was.
            let reachable = known.get(node).copied().unwrap_or_else(|| !state.unreachable.contains(name));
            ids.extend((!reachable).then_some(*node));
            let has_changed = if reachable {
                state.unreachable.remove(name)
            } else {
                state.unreachable.insert(name.clone())
            };
            if has_changed {
                tracing::info!(member = %name, reachable, "the reachability of a member has changed");
                let now = if reachable { "reachable again" } else { "unreachable" };
                journal.note(EventKind::Member, format!("{name} is {now}"));
                state.sequence += 1;
                let _ = self.events.send(ReachabilityEvent {
                    sequence: state.sequence,
                    name: name.clone(),
                    reachable,
                });
            }
        }
        let reports = matrix.reports.iter().filter(|(observer, _)| !ids.contains(observer));
        let named = reports.filter_map(|(observer, report)| {
            let links = report.links.iter().filter(|(subject, _)| *subject != observer);
            let links = links.filter_map(|(subject, answers)| Some((name(subject)?, *answers)));
            Some((name(observer)?, links.lean_collect()))
        });
        state.observers = named.lean_collect();
    }
}
