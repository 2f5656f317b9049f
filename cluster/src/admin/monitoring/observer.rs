//! Records in the journal what has changed in the cluster.

use std::ops::Range;
use std::sync::{Arc, Weak};

use tabularaft_engine::base::runtime;
use tabularaft_engine::raft;
use tabularaft_engine::raft::Leadership;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{NodeId, Schema, TableName};
use tabularaft_store::{LogIndex, Member, SystemState};

use crate::node::journal::{EventKind, Journal};
use crate::node::shared::NodeShared;

/// The task may have slept through any number of writes.
const ENTRIES_READ_MAX: u64 = 1_000;

/// It compares states, so it adds nothing to a write. A state that lasts less than its pause may have no event.
pub(crate) struct Observer {
    node: Weak<NodeShared>,
    seen: Option<(Arc<SystemState>, Arc<Schema>, LogIndex)>,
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
        let (system, schema, applied) =
            (&Arc::clone(view.system()), &Arc::clone(view.schema()), view.applied_index());
        drop(view);
        if let Some((system_before, schema_before, before)) =
            self.seen.replace((Arc::clone(system), Arc::clone(schema), applied))
        {
            if !Arc::ptr_eq(&system_before, system) {
                note_members(journal, &system_before, system);
            }
            if !Arc::ptr_eq(&schema_before, schema) {
                let changes =
                    in_order(replica, table_changes(&schema_before, schema), before.0 + 1..applied.0 + 1)
                        .await;
                changes.iter().for_each(|(table, what)| {
                    journal.note(EventKind::Table, format!("table {table} was {what}"))
                });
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

type TableChanges = Vec<(TableName, &'static str)>;

fn table_changes(before: &Schema, now: &Schema) -> TableChanges {
    let dropped = before.tables().filter(|table| now.table_by_id(table.id).is_none());
    let mut changes: TableChanges = dropped.map(|table| (table.def.name.clone(), "dropped")).collect();
    for table in now.tables() {
        match before.table_by_id(table.id) {
            None => changes.push((table.def.name.clone(), "created")),
            Some(former) if former != table => changes.push((table.def.name.clone(), "changed")),
            Some(_) => {}
        }
    }
    changes
}

/// Two states do not tell the order of their differences, so the last of the entries between the states are read.
async fn in_order(replica: &Replica, mut changes: TableChanges, entries: Range<u64>) -> TableChanges {
    if changes.len() > 1 {
        let log = replica.log.clone();
        let purged = log.bounds().purged.map_or(0, |purged| purged.index);
        let entries =
            entries.start.max(purged + 1).max(entries.end.saturating_sub(ENTRIES_READ_MAX))..entries.end;
        let read = runtime::blocking(move || raft::redefined_tables(&log, entries)).await;
        let order = read.ok().and_then(Result::ok).unwrap_or_default();
        changes.lean_sort_by_key(|(table, _)| order.iter().rposition(|redefined| redefined == table));
    }
    changes
}
