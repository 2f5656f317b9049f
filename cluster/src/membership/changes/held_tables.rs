//! A learner's side of its `hold_only` list.
//!
//! The learner has the cluster store the list, and the leader derives the copies from it: see [`held_copies`]. The learner itself
//! decides only the tables that exist when it starts.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use litemap::LiteMap;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::member_survey::learn_disks;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_engine::write::held_copies::{self, Learner};
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{MemberChange, View};

use crate::node::shared::NodeShared;

pub(crate) struct HeldTables {
    node: Weak<NodeShared>,
    /// A table is decided once for each name, so what an operator changes lasts until a rename or a restart.
    decided: LiteMap<TableId, TableName>,

    /// The last warning in the log.
    warned: Option<String>,
}

impl HeldTables {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, decided: LiteMap::new(), warned: None }
    }

    /// Returns false if a change is to be tried again.
    async fn decide_tables(
        &mut self,
        node: &NodeShared,
        replica: &Replica,
        list: &BTreeSet<TableName>,
    ) -> bool {
        let schema = Arc::clone(replica.store.view().schema());
        self.decided.retain(|id, name| schema.table_by_id(*id).is_some_and(|table| table.def.name == *name));

        let Some(has_only_disk) = has_only_disk(replica).await else { return false };
        let learner = Learner { name: &node.name, has_only_disk };

        let mut is_done = true;
        for table in schema.tables() {
            if self.decided.contains_key(&table.id) || table.def.name.check_not_reserved().is_err() {
                continue;
            }
            if !is_ordered_since_start(replica, table.id)
                && let Some(change) = held_copies::change_for(learner, list, table)
                && let Err(error) = node.change_schema(change).await
            {
                tracing::debug!(table = %table.def.name, %error, "a copy is not changed yet");
                is_done = false;
            } else {
                self.decided.insert(table.id, table.def.name.clone());
            }
        }
        is_done
    }

    fn log_unknown_names(&mut self, node: &NodeShared, view: &View) {
        let warning = unknown_names(node, view);
        if let Some(why) = warning.as_deref().filter(|_| warning != self.warned) {
            tracing::warn!(why, "the hold-only list names a table that does not exist");
        }
        self.warned = warning;
    }
}

impl Reconcile for HeldTables {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.node.upgrade().filter(|_| replica.own_status().is_some()) else {
            return Next::OnChange;
        };
        let list = node.membership.held_tables.as_ref();
        let system = Arc::clone(replica.store.view().system());

        if system.hold_only(replica.node()) != list {
            let change = MemberChange::HoldOnly { node: replica.node(), tables: list.cloned() };
            if let Err(error) = replica.change_members(vec![change]).await {
                tracing::debug!(%error, "the hold-only list is not stored yet");
                return Next::Soon;
            }
        }

        // A voter holds every table, such as a learner that has left its cluster and serves alone.
        let Some(list) = list.filter(|_| !replica.electorate().has(replica.node())) else {
            return Next::OnChange;
        };
        self.log_unknown_names(&node, &replica.store.view());

        // Once the cluster has the list and the earlier tables are decided, the leader decides all later tables.
        let membership = Some((replica.peers.cluster_id(), replica.node()));
        let is_left_to_leader = *node.membership.held_tables_applied.lock() == membership;
        if !is_left_to_leader && !self.decide_tables(&node, replica, list).await {
            return Next::Soon;
        }
        *node.membership.held_tables_applied.lock() = membership;
        Next::OnChange
    }
}

/// Whether an operator has added the copy since this node has become ready, which may be before its list is applied.
fn is_ordered_since_start(replica: &Replica, table: TableId) -> bool {
    let view = replica.store.view();
    let added_at = view.table(table).and_then(|copy| copy.added_at());
    replica.loading.ready_at.get().is_some_and(|ready| added_at > Some(*ready))
}

/// Whether this learner has a disk while no voter has a disk. `None` until the voters that decide it have answered.
async fn has_only_disk(replica: &Replica) -> Option<bool> {
    let disks = &replica.member_disks;
    let voters = replica.raft()?.membership().voters;
    for voter in replica.peers.members().iter().filter(|member| voters.contains(&member.id)) {
        if disks.may_be_only_disk(replica.node(), &voters) {
            learn_disks(replica, std::slice::from_ref(voter)).await;
        }
    }

    let may_have = disks.may_be_only_disk(replica.node(), &voters);
    let is_certain = !may_have || voters.iter().all(|voter| disks.has_disk(*voter).is_some());
    is_certain.then_some(may_have)
}

/// A warning if the node's list has names that no table has.
pub(crate) fn unknown_names(node: &NodeShared, view: &View) -> Option<String> {
    let list = node.membership.held_tables.as_ref()?;
    let unknown = joined(list.iter().filter(|name| view.schema().table(name.as_str()).is_none()), ", ");

    (!unknown.is_empty()).then(|| {
        format!(
            "the hold-only list of {} names tables that do not exist: {unknown}; create the tables, or restart the node \
             with a corrected list",
            node.name
        )
    })
}
