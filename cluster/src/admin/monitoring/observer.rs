//! Records in the journal what has changed in the cluster.

use std::sync::{Arc, Weak};

use tabularaft_engine::raft::Leadership;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_schema::{NodeId, Schema};
use tabularaft_store::{Member, SystemState};

use crate::node::journal::{EventKind, Journal};
use crate::node::shared::NodeShared;

/// It compares states, so it adds nothing to a write. A state that lasts less than its pause may have no event.
pub(crate) struct Observer {
    node: Weak<NodeShared>,
    seen: Option<(Arc<SystemState>, Arc<Schema>)>,
    /// The last known leader and its term.
    leader: Option<(NodeId, u64)>,
}

impl Observer {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, seen: None, leader: None }
    }
}

impl Reconcile for Observer {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.node.upgrade() else { return Next::OnChange };
        let (view, journal) = (replica.store.view(), &node.lifecycle.journal);
        let (system, schema) = (view.system(), view.schema());
        if let Some((system_before, schema_before)) =
            self.seen.replace((Arc::clone(system), Arc::clone(schema)))
        {
            if !Arc::ptr_eq(&system_before, system) {
                note_members(journal, &system_before, system);
            }
            if !Arc::ptr_eq(&schema_before, schema) {
                note_tables(journal, &schema_before, schema);
            }
        }
        let leader = match *replica.leadership.borrow() {
            Leadership::Leading { term } => Some((replica.node(), term)),
            Leadership::Following { ref leader, term } => leader.as_ref().map(|(id, _)| (*id, term)),
        };
        if let Some((id, term)) = leader.filter(|_| leader != self.leader)
            && let Some(member) = system.members.get(&id)
        {
            node.transport.counters.leader_changes.add(self.leader.replace((id, term)).is_some().into());
            journal.note(EventKind::Leader, format!("{} leads in term {term}", member.name));
        }
        Next::OnChange
    }
}

fn note_members(journal: &Journal, before: &SystemState, now: &SystemState) {
    let state = |member: &Member| {
        let status = serde_json::json!(member.status);
        format!(
            "{}{}",
            status.as_str().unwrap_or_default(),
            if member.draining { ", and drains" } else { "" }
        )
    };
    for (id, member) in &now.members {
        let what = match before.members.get(id) {
            None => "was admitted".to_owned(),
            Some(former) if former.start != member.start => "has started".to_owned(),
            Some(former) if state(former) != state(member) => format!("is {}", state(member)),
            Some(_) => continue,
        };
        journal.note(EventKind::Member, format!("{} {what}", member.name));
    }
    for (_, member) in before.members.iter().filter(|(id, _)| !now.members.contains_key(id)) {
        journal.note(EventKind::Member, format!("{} is no longer a member", member.name));
    }
}

fn note_tables(journal: &Journal, before: &Schema, now: &Schema) {
    for table in before.tables().filter(|table| now.table_by_id(table.id).is_none()) {
        journal.note(EventKind::Table, format!("table {} was dropped", table.def.name));
    }
    for table in now.tables() {
        let what = match before.table_by_id(table.id) {
            None => "created",
            Some(former) if former != table => "changed",
            Some(_) => continue,
        };
        journal.note(EventKind::Table, format!("table {} was {what}", table.def.name));
    }
}
