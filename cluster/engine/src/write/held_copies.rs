//! The copies of a learner with a `hold_only` list.
//!
//! The leader changes them in the entry that gives a table its name, or a learner its list. So no view shows the learner
//! with a table that it is not to hold, and no record of that table is applied there.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, NodeId, NodeName, Schema, SchemaChange, Table, TableName};
use tabularaft_store::{Effect, MemberChange, SystemState, View};

use super::pending_effects::PendingEffects;
use super::rejection::{Rejection, name};
use super::request::{Op, Request};
use super::size::check_schema;
use crate::raft::voters_of;
use crate::system::restoring_name::is_hidden_name;

/// What the leader knows about the members beyond its view.
#[derive(Default)]
pub(super) struct Placement {
    /// The newest voters in the log.
    pub(super) voters: BTreeSet<NodeId>,
    /// The members that may have a disk, if no voter is known to have a disk.
    pub(super) only_disks: BTreeSet<NodeId>,
}

/// A member with a list.
#[derive(Clone, Copy)]
pub struct Learner<'a> {
    pub name: &'a NodeName,
    /// Whether the learner may have a disk while no voter has a disk.
    pub has_only_disk: bool,
}

/// Whether a list includes the table. A table that is being restored counts under its final name. Every member holds
/// the store's own tables, and those with local content.
pub(crate) fn is_listed(list: &BTreeSet<TableName>, table: &Table) -> bool {
    let name = &table.def.name;
    if table.def.options.local_content {
        return true;
    }
    match name.is_being_restored() {
        true => list.iter().any(|listed| is_hidden_name(name, listed)),
        false => list.contains(name) || name.check_not_reserved().is_err(),
    }
}

/// What a member with this list has to change about its copy of the table.
pub fn change_for(node: Learner<'_>, list: &BTreeSet<TableName>, table: &Table) -> Option<SchemaChange> {
    change(node.name, table, is_listed(list, table) || may_be_last_on_disk(node, table))
}

fn change(node: &NodeName, of: &Table, is_to_hold: bool) -> Option<SchemaChange> {
    if of.mode_on(node).is_some() == is_to_hold {
        return None;
    }
    let table = of.def.name.clone();
    let node = node.clone();
    Some(match is_to_hold {
        true => SchemaChange::SetCopy { table, node, mode: of.def.copy },
        false => SchemaChange::DeleteCopy { table, node },
    })
}

/// Whether the node's copy is on disk, and has a mode of its own, or another node has left the disk, or no voter has a disk.
fn may_be_last_on_disk(node: Learner<'_>, table: &Table) -> bool {
    let is_in_ram_elsewhere = table.copies.values().any(|mode| *mode == Some(CopyMode::Ram));

    table.mode_on(node.name).is_some_and(CopyMode::is_on_disk)
        && (table.copies.contains_key(node.name) || is_in_ram_elsewhere || node.has_only_disk)
}

/// Whether [`follow_lists`] may add effects to this request.
#[inline]
pub(super) fn concerns(system: &SystemState, request: &Request) -> bool {
    let has_lists = || system.members.keys().any(|node| system.hold_only(*node).is_some());
    request.ops.iter().any(|op| match op {
        Op::Member(MemberChange::HoldOnly { .. }) => true,
        Op::Member(MemberChange::Admit { .. }) | Op::Declare { .. } | Op::Reshape { .. } => has_lists(),
        Op::Schema(change) => change.given_name().is_some() && has_lists(),
        _ => false,
    })
}

/// Appends the changes of copies that follow from the effects of a request.
pub(super) fn follow_lists(pending: &mut PendingEffects, placement: &Placement) -> Result<(), Rejection> {
    let view = pending.state.view;
    let voters = voters_of(view);
    let system = pending.system.as_ref().unwrap_or(view.system());
    let transition = Transition::by(view, &pending.effects);

    let mut changes = Vec::new();
    for (id, member) in &system.members {
        // A voter holds every table, whatever its list says.
        if !voters.contains_key(id) && !placement.voters.contains(id) {
            let learner = Learner { name: &member.name, has_only_disk: placement.only_disks.contains(id) };
            changes.extend(transition.changes_of(*id, learner, system.hold_only(*id))?);
        }
    }
    if changes.is_empty() {
        return Ok(());
    }

    let mut schema = transition.schema;
    for change in changes {
        let next = schema.apply(&change).map_err(|error| Rejection::Schema(error.to_string()))?;
        schema = next.unwrap_or(schema);
        pending.push(Effect::Schema(change));
    }
    check_schema(&schema)?;
    pending.check_bytes()
}

/// The tables before and after the effects of a request.
struct Transition<'a> {
    before: &'a View,
    schema: Schema,
    /// The tables that the request has created or renamed.
    named: Vec<Arc<Table>>,
}

impl<'a> Transition<'a> {
    fn by(before: &'a View, effects: &[Effect]) -> Self {
        let mut schema = Schema::clone(before.schema());
        let mut names = BTreeSet::new();
        for effect in effects {
            let (next, name) = match effect {
                Effect::Schema(change) => (schema.apply(change), change.given_name()),
                Effect::Layout(change) => (schema.apply_layout(change), Some(change.table())),
                _ => continue,
            };
            // As in the applier, a change that is invalid has no effect.
            schema = next.ok().flatten().unwrap_or(schema);
            names.extend(name);
        }

        let former_id =
            |table: &Table| before.schema().table(table.def.name.as_str()).map(|former| former.id);
        let touched = names.into_iter().filter_map(|name| schema.table(name.as_str()));
        let named = touched.filter(|table| former_id(table) != Some(table.id)).cloned().collect();
        Self { before, schema, named }
    }

    /// The changes for the member that has this id, name and list after the request.
    fn changes_of(
        &self,
        id: NodeId,
        learner: Learner<'_>,
        list: Option<&BTreeSet<TableName>>,
    ) -> Result<Vec<SchemaChange>, Rejection> {
        let node = learner.name;
        // A node that joins again has another id, and keeps the copies of its name.
        let former_id = self.before.system().member_named(node).map(|(id, _)| id);
        let former_list = former_id.and_then(|id| self.before.system().hold_only(id));
        let tables = self.schema.tables();

        Ok(match (list, former_list) {
            (None, None) => Vec::new(),
            (None, Some(former_list)) => {
                let left_out = tables.filter(|table| !is_listed(former_list, table));
                left_out.filter_map(|table| change(node, table, true)).collect()
            }
            // A new member has no records yet that could be the last ones.
            (Some(list), _) if former_id.is_none() => {
                tables.filter_map(|table| change(node, table, is_listed(list, table))).collect()
            }
            (Some(list), _) if former_id == Some(id) && former_list == Some(list) => {
                let changes = self.named.iter().map(|table| self.checked_change(learner, list, table));
                changes.filter_map(Result::transpose).collect::<Result<_, _>>()?
            }
            // A table that waits must not keep a node from joining. The learner gives that copy up later.
            (Some(list), _) => {
                tables.filter_map(|table| self.checked_change(learner, list, table).ok().flatten()).collect()
            }
        })
    }

    /// Fails for a deletion while the leader loads the table, since the learner may be the only node with the records.
    fn checked_change(
        &self,
        node: Learner<'_>,
        list: &BTreeSet<TableName>,
        table: &Table,
    ) -> Result<Option<SchemaChange>, Rejection> {
        // A new table has no records that only the learner could have on a disk.
        let has_records = self.before.schema().table_by_id(table.id).is_some();
        // Otherwise a restore would take the table off its last disk.
        let change = match self.replaced_by(table).is_some_and(|replaced| may_be_last_on_disk(node, replaced))
        {
            true => change(node.name, table, true),
            false => {
                change_for(Learner { has_only_disk: node.has_only_disk && has_records, ..node }, list, table)
            }
        };

        match (&change, self.before.table(table.id)) {
            (Some(SchemaChange::DeleteCopy { .. }), Some(copy)) if copy.is_loading() => {
                Err(Rejection::TableLoading { table: name(copy) })
            }
            _ => Ok(change),
        }
    }

    /// The other table whose name this table has taken, or will take at the end of its restore.
    fn replaced_by(&self, table: &Table) -> Option<&Arc<Table>> {
        let name = &table.def.name;
        let before = self.before.schema();
        match name.is_being_restored() {
            true => before.tables().find(|live| is_hidden_name(name, &live.def.name)),
            false => before.table(name.as_str()).filter(|live| live.id != table.id),
        }
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::{FieldType, TableDef};

    use super::*;

    #[test]
    fn an_unlisted_copy_stays_only_if_it_may_be_the_last_one_on_a_disk() {
        use CopyMode::{Disc, DiscOnly, Ram};
        let learner: NodeName = "learner@host".parse().unwrap();
        let voter: NodeName = "voter@host".parse().unwrap();
        for (default, own_mode, stays) in [
            (Disc, None, false),
            (Disc, Some((&voter, Ram)), true),
            (Disc, Some((&voter, DiscOnly)), false),
            (Disc, Some((&learner, Ram)), false),
            (Ram, Some((&learner, Disc)), true),
            (Ram, Some((&voter, Disc)), false),
        ] {
            let mut def =
                TableDef::builder("t").unwrap().field("id", FieldType::U64).key("id").build().unwrap();
            def.copy = default;
            let schema = Schema::default().apply(&def.into()).unwrap().unwrap();
            let mut table = Table::clone(schema.table("t").unwrap());
            table.copies.extend(own_mode.map(|(node, mode)| (node.clone(), Some(mode))));

            assert_eq!(
                change_for(Learner { name: &learner, has_only_disk: false }, &BTreeSet::new(), &table)
                    .is_none(),
                stays,
                "{default} {own_mode:?}"
            );
        }
    }
}
