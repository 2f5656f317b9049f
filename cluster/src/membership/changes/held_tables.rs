//! Keeps the copies of a learner to the tables that it has named.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use tabularaft_schema::{CopyMode, NodeName, SchemaChange, Table, TableId, TableName};

use crate::engine::replica::Replica;
use crate::engine::replica::reconcile::{Next, Reconcile};
use crate::node::shared::NodeShared;

/// Every member holds the store's own tables.
pub(super) fn is_held(named: &BTreeSet<TableName>, table: &TableName) -> bool {
    named.contains(table) || table.check_not_reserved().is_err()
}

pub(crate) struct HeldTables {
    node: Weak<NodeShared>,
    /// Each table is decided once, so what an operator changes lasts until the node restarts.
    decided: BTreeSet<TableId>,
}

impl HeldTables {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, decided: BTreeSet::new() }
    }
}

impl Reconcile for HeldTables {
    const PAUSE_MS: u64 = 200;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.node.upgrade().filter(|_| replica.own_status().is_some()) else {
            return Next::OnChange;
        };
        let Some(named) = &node.membership.held_tables else { return Next::OnChange };
        let schema = Arc::clone(replica.store.view().schema());
        self.decided.retain(|id| schema.table_by_id(*id).is_some());
        let mut next = Next::OnChange;
        for table in schema.tables() {
            // A table that is being restored gets its name later.
            if self.decided.contains(&table.id) || table.def.name.check_not_reserved().is_err() {
                continue;
            }
            if let Some(change) = change(&node.name, named, table)
                && let Err(error) = node.change_schema(change).await
            {
                tracing::debug!(table = %table.def.name, %error, "a copy is not changed yet");
                next = Next::Soon;
            } else {
                self.decided.insert(table.id);
            }
        }
        next
    }
}

fn change(own: &NodeName, named: &BTreeSet<TableName>, of: &Table) -> Option<SchemaChange> {
    let table = of.def.name.clone();
    let node = own.clone();
    match (named.contains(&table) || of.def.options.local_content, of.copies.get(&node)) {
        (true, Some(None)) => Some(SchemaChange::SetCopy { table, node, mode: of.def.copy }),
        // A copy stays if it may be the only one on a disk: it has a mode of its own, or another node has left the disk.
        (false, None) if !of.copies.values().any(|mode| *mode == Some(CopyMode::Ram)) => {
            Some(SchemaChange::DeleteCopy { table, node })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::{FieldType, Schema, TableDef};

    use super::*;

    #[test]
    fn a_disc_table_is_not_given_up_while_another_node_holds_it_in_ram() {
        let mut def = TableDef::builder("t").unwrap().field("id", FieldType::U64).key("id").build().unwrap();
        def.copy = CopyMode::Disc;
        let mut table =
            (**Schema::default().apply(&def.into()).unwrap().unwrap().table("t").unwrap()).clone();
        let own = "learner@host".parse().unwrap();
        assert!(change(&own, &BTreeSet::new(), &table).is_some());
        table.copies.insert("voter@host".parse().unwrap(), Some(CopyMode::Ram));
        assert_eq!(change(&own, &BTreeSet::new(), &table), None);
    }
}
