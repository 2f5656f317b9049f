//! What a node keeps about its membership. It outlives the incarnations.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use parking_lot::Mutex;
use tabularaft_schema::TableName;
use tokio::sync::Notify;

use crate::membership::changes::join_checks::JoinChecks;
use crate::membership::failure_detector::reachability::ReachabilityHub;
use crate::membership::formation::state::Formation;

pub(crate) struct MembershipState {
    pub(crate) formation: Formation,
    pub(crate) join_checks: JoinChecks,
    /// See [`NodeBuilder::hold_only`](crate::NodeBuilder::hold_only).
    pub(crate) held_tables: Option<BTreeSet<TableName>>,
    pub(crate) reachability: ReachabilityHub,
    /// Notified when the reachability or the own status has changed.
    pub(crate) downing_wake: Arc<Notify>,
    /// Whether this node's side of the present partition has the lease of `lease-majority`.
    pub(crate) holds_lease: AtomicBool,
    pub(crate) rejoins: Mutex<Rejoins>,
}

/// The attempts of a node to rejoin under a new id.
#[derive(Default)]
pub(crate) struct Rejoins {
    pub(crate) last: Option<Instant>,
    /// How many have failed since one succeeded, after they had stopped the node.
    pub(crate) failures: u32,
}

impl MembershipState {
    pub(crate) fn new(
        formation: Formation,
        join_checks: JoinChecks,
        held_tables: Option<BTreeSet<TableName>>,
    ) -> Self {
        Self {
            formation,
            join_checks,
            held_tables,
            reachability: ReachabilityHub::new(),
            downing_wake: Arc::default(),
            holds_lease: AtomicBool::new(false),
            rejoins: Mutex::default(),
        }
    }
}
