//! Which of the registered functions that the tables need on the leader a member's program has.
//!
//! The schema names the index functions and the migrations, so each node knows which of those it lacks. Nothing
//! stored names an update function: a table needs one if the program of any member registers it for that table.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeSet;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::functions;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeName, Schema, TableName};
use tabularaft_store::{IndexState, View};

/// How many missing functions a warning names.
const NAMED_MAX: usize = 5;

/// What one program has for the tables of one schema. It travels as JSON: add fields, never change one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Functions {
    pub(super) schema_version: u64,
    /// The secondary indexes, by table and name, whose values the program cannot compute.
    pub(super) unavailable_indexes: BTreeSet<(TableName, String)>,
    /// The tables with records of a former version that the program cannot convert.
    pub(super) missing_migrations: BTreeSet<TableName>,
    /// The names of its update functions that have a table.
    pub(super) updates: BTreeSet<String>,
}

impl Functions {
    pub(crate) fn of_this_program(view: &View) -> Self {
        let schema = view.schema();
        let updates =
            functions::registered().filter(|function| has_table_of_record(schema, function.table()));
        let mut own = Self {
            schema_version: schema.version(),
            updates: updates.map(|function| function.name().to_owned()).lean_collect(),
            ..Self::default()
        };

        // The leader decides no write to a table with local content.
        for table in schema.tables().filter(|table| !table.def.options.local_content) {
            let name = &table.def.name;
            for index in view.table(table.id).into_iter().flat_map(|copy| copy.indexes()) {
                if matches!(index.state(), IndexState::Unavailable { .. }) {
                    own.unavailable_indexes.insert((name.clone(), index.def().name.clone()));
                }
            }
            if !table.former.is_empty() && schema.upgrade(table).check().is_err() {
                own.missing_migrations.insert(name.clone());
            }
        }
        own
    }

    /// `Greater`: this program has all that the other one has, and more. `None`: each lacks something of the other's.
    ///
    /// What the schema names decides first, because a program may still register an update function that nobody calls.
    pub(super) fn compare(&self, other: &Self) -> Option<Ordering> {
        let by_schema = by_inclusion(self.lacks_no_more_than(other), other.lacks_no_more_than(self))?;
        match by_schema {
            Ordering::Equal => by_inclusion(
                self.updates.is_superset(&other.updates),
                other.updates.is_superset(&self.updates),
            ),
            _ => Some(by_schema),
        }
    }

    fn lacks_no_more_than(&self, other: &Self) -> bool {
        self.unavailable_indexes.is_subset(&other.unavailable_indexes)
            && self.missing_migrations.is_subset(&other.missing_migrations)
    }

    /// A key for sorting that agrees with [`Functions::compare`]; more is better.
    pub(super) fn score(&self) -> (Reverse<usize>, usize) {
        let lacked = self.unavailable_indexes.len() + self.missing_migrations.len();
        (Reverse(lacked), self.updates.len())
    }

    /// In words, all that the program lacks if these update functions are needed.
    fn lacked(&self, needed_updates: &BTreeSet<String>) -> Vec<String> {
        let indexes = self
            .unavailable_indexes
            .iter()
            .map(|(table, index)| format!("the function of secondary index {index} of table {table}"));
        let migrations = self.missing_migrations.iter().map(|table| format!("a migration of table {table}"));
        let updates = needed_updates.difference(&self.updates);
        indexes.chain(migrations).chain(updates.map(|name| format!("the function `{name}`"))).collect()
    }
}

/// A table may have another name than its record type gives it.
fn has_table_of_record(schema: &Schema, record: &str) -> bool {
    schema.table(record).is_some() || schema.tables().any(|table| schema.layout(table).is_of_record(record))
}

fn by_inclusion(includes: bool, is_included: bool) -> Option<Ordering> {
    (includes || is_included).then(|| includes.cmp(&is_included))
}

/// For the status: what the leader lacks, and whether a voter has it.
pub(crate) fn warning(replica: &Replica, programs: &LiteMap<NodeName, Functions>) -> Option<String> {
    let leader = replica.hearing().leader(replica.node())?;
    let leader = replica.store.view().system().members.get(&leader)?.name.clone();

    let needed_updates = programs.values().flat_map(|program| &program.updates).cloned().lean_collect();
    let mut lacked = programs.get(&leader)?.lacked(&needed_updates);
    if lacked.is_empty() {
        return None;
    }
    if lacked.len() > NAMED_MAX {
        let more = lacked.split_off(NAMED_MAX).len();
        lacked.push(format!("{more} more"));
    }

    let view = replica.store.view();
    let voters = voters_of(&view);
    let mut names = voters.keys().filter_map(|id| Some(&view.system().members.get(id)?.name));
    let complete = names
        .find(|name| programs.get(*name).is_some_and(|program| program.lacked(&needed_updates).is_empty()));
    let remedy = match complete {
        Some(voter) => {
            format!("if {voter} does not take over, run `store-admin cluster transfer-leader {voter}`")
        }
        None => "no voter that answers has every needed function; run a program that has them on a voter"
            .to_owned(),
    };
    Some(format!(
        "the leader {leader} rejects the writes that need what its program lacks: {}; {remedy}",
        lacked.join(", ")
    ))
}

#[cfg(test)]
impl Functions {
    /// A program that lacks the functions of these indexes, and has these update functions.
    pub(super) fn sample(unavailable: &[&str], updates: &[&str]) -> Self {
        let table = TableName::new("user").unwrap();
        Self {
            unavailable_indexes: unavailable
                .iter()
                .map(|index| (table.clone(), (*index).to_owned()))
                .collect(),
            updates: updates.iter().map(|name| (*name).to_owned()).collect(),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_better_only_if_it_loses_nothing_that_counts_as_much() {
        let plain = Functions::sample(&[], &[]);
        let books = Functions::sample(&[], &["book"]);
        assert_eq!(books.compare(&plain), Some(Ordering::Greater));
        assert_eq!(books.compare(&Functions::sample(&[], &["cancel"])), None);
        assert_eq!(books.compare(&books), Some(Ordering::Equal));

        let without_index = Functions::sample(&["mail"], &["book"]);
        assert_eq!(plain.compare(&without_index), Some(Ordering::Greater));
        assert_eq!(without_index.compare(&Functions::sample(&["phone"], &[])), None);

        let missing_migrations = [TableName::new("part").unwrap()].into();
        let without_migration = Functions { missing_migrations, ..books };
        assert_eq!(without_migration.compare(&plain), Some(Ordering::Less));
    }
}
