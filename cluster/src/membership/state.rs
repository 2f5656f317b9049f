//! What a node keeps about its membership. It outlives the incarnations.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use parking_lot::Mutex;
use tabularaft_engine::base::text::joined;
use tabularaft_schema::{NodeId, TableName};
use tokio::sync::Notify;

use crate::membership::changes::join_checks::JoinChecks;
use crate::membership::failure_detector::reachability::ReachabilityHub;
use crate::membership::formation::state::Formation;

pub(crate) struct MembershipState {
    pub(crate) formation: Formation,
    pub(crate) join_checks: JoinChecks,
    /// See [`NodeBuilder::hold_only`](crate::NodeBuilder::hold_only). It includes the tables that the copy hooks ask for.
    pub(crate) held_tables: Option<BTreeSet<TableName>>,
    /// The cluster and the id under which that list was applied. A restart of the store alone keeps what an operator has changed.
    pub(crate) held_tables_applied: Mutex<Option<(Option<u128>, NodeId)>>,
    pub(crate) reachability: ReachabilityHub,
    /// Notified when the reachability or the own status has changed.
    pub(crate) downing_wake: Arc<Notify>,
    /// Whether this node's side of the present partition has the lease of `lease-majority`.
    pub(crate) holds_lease: AtomicBool,
    pub(crate) rejoins: Mutex<Rejoins>,
    /// The node runs only for `recover --from-cluster`. It reports that it is stopping, so that no leader gives it a vote.
    pub(crate) is_rebuild: bool,
    /// From [`Node::prepare_stop`](crate::Node::prepare_stop) until the end of the drain.
    pub(crate) prepares_stop: AtomicBool,
    /// Whether the start has ignored its `--join`, because this node is the last member of its cluster.
    pub(crate) has_ignored_join: AtomicBool,
    pub(crate) has_had_replica: AtomicBool,
    /// Held while the node asks a foreign member whether it has lost its data, and acts on the answer.
    pub(crate) lost_data_check: Arc<tokio::sync::Mutex<()>>,
}

/// The attempts of a node to rejoin under a new id.
#[derive(Default)]
pub(crate) struct Rejoins {
    pub(crate) last: Option<Instant>,
    /// How many have failed since one succeeded, after they had stopped the node.
    pub(crate) failures: u32,
    /// The error of the last such attempt.
    pub(crate) last_error: Option<String>,
    /// See [`NodeStatus::emptied_by_rejoin`](crate::admin::NodeStatus::emptied_by_rejoin).
    pub(crate) emptied: Vec<TableName>,
}

impl Rejoins {
    /// A join or a rejoin has succeeded, and has given up the records of these ram tables.
    pub(crate) fn note_join(&mut self, emptied: Vec<TableName>) {
        if !emptied.is_empty() {
            tracing::warn!(
                tables = %joined(&emptied, ", "),
                "the rejoin has discarded the records of ram tables, which restart empty unless another member has them"
            );
        }
        self.last_error = None;
        self.emptied = emptied;
    }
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
            held_tables: held_tables.map(with_wanted_tables),
            held_tables_applied: Mutex::default(),
            lost_data_check: Arc::default(),
            reachability: ReachabilityHub::new(),
            downing_wake: Arc::default(),
            holds_lease: AtomicBool::new(false),
            rejoins: Mutex::default(),
            is_rebuild: false,
            prepares_stop: AtomicBool::new(false),
            has_ignored_join: AtomicBool::new(false),
            has_had_replica: AtomicBool::new(false),
        }
    }
}

/// A `hold_only` list with the tables that the copy hooks ask for. A hook that fails refuses the join.
fn with_wanted_tables(mut list: BTreeSet<TableName>) -> BTreeSet<TableName> {
    let copies = tabularaft_schema::copy_modules().unwrap_or_default();
    list.extend(copies.into_iter().filter(|(_, mode)| mode.is_some()).map(|(table, _)| table));
    list
}
