//! Which tables have got or lost a name within the history.
//!
//! A position does not name its table. A subscriber opens a table by its name and resumes from a position, so the changes
//! fit its records only if that table had the name at that position too.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{TableId, TableName};

/// A table was created, renamed or dropped.
///
/// Persistent: the order of the fields is the format.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct NameChange {
    /// The log index of the change.
    pub(super) index: u64,
    pub(super) table: TableId,
    /// `None`: the table was created.
    pub(super) from: Option<TableName>,
    /// `None`: the table was dropped.
    pub(super) to: Option<TableName>,
}

/// The changes of names, in the order of the log. The ring bounds their number.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct NameChanges(VecDeque<NameChange>);

impl NameChanges {
    pub(super) fn extend(&mut self, changes: Vec<NameChange>) {
        self.0.extend(changes);
    }

    /// The lowest log index from which on at most `count_max` changes lie before `index`.
    pub(super) fn first_of_last(&self, count_max: usize, index: u64) -> u64 {
        let before = self.0.partition_point(|change| change.index < index);
        let newest_surplus = before.checked_sub(count_max + 1).and_then(|at| self.0.get(at));
        newest_surplus.map_or(0, |change| change.index + 1)
    }

    pub(super) fn forget_before(&mut self, index: u64) {
        let forgotten = self.0.partition_point(|change| change.index < index);
        self.0.drain(..forgotten);
    }

    /// Whether `table` has taken over `name` at the log index `first` or later: by a rename, or by its creation after another
    /// table has lost the name. A creation under a free name is no take-over, since the changes then hold all records.
    pub(super) fn is_taken_over(&self, first: u64, table: TableId, name: &TableName) -> bool {
        let start = self.0.partition_point(|change| change.index < first);
        let mut was_in_use = false;

        for change in self.0.range(start..) {
            let takes_name = change.table == table && change.to.as_ref() == Some(name);
            if takes_name && (was_in_use || change.from.is_some()) {
                return true;
            }
            was_in_use |= change.from.as_ref() == Some(name);
        }
        false
    }

    /// The table that had `name` just before the log index `first`. `present` has the name now.
    pub(super) fn holder_before(
        &self,
        first: u64,
        name: &TableName,
        present: Option<TableId>,
    ) -> Option<TableId> {
        let start = self.0.partition_point(|change| change.index < first);

        for change in self.0.range(start..) {
            if change.from.as_ref() == Some(name) {
                return Some(change.table);
            }
            if change.to.as_ref() == Some(name) {
                return None;
            }
        }
        present
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each change is a table with its names before and after; its place in the list is its log index.
    fn changes(list: &[(u64, &str, &str)]) -> NameChanges {
        let changes = (0..).zip(list).map(|(index, (table, from, to))| NameChange {
            index,
            table: TableId(*table),
            from: from.parse().ok(),
            to: to.parse().ok(),
        });
        NameChanges(changes.collect())
    }

    fn is_taken_over(changes: &NameChanges, first: u64, table: u64) -> bool {
        changes.is_taken_over(first, TableId(table), &"item".parse().unwrap())
    }

    #[test]
    fn a_creation_takes_a_name_over_only_from_a_table_that_had_it_since_the_position() {
        let recreated = changes(&[(1, "", "item"), (1, "item", ""), (2, "", "item")]);
        assert!(!is_taken_over(&recreated, 0, 1));
        assert_eq!([1, 2, 3].map(|first| is_taken_over(&recreated, first, 2)), [true, false, false]);
    }

    #[test]
    fn a_rename_takes_a_name_over_and_the_table_that_loses_the_name_is_still_followed() {
        let swapped = changes(&[(1, "item", "former"), (2, "next", "item")]);
        assert_eq!([0, 1, 2].map(|first| is_taken_over(&swapped, first, 2)), [true, true, false]);
        assert!(!is_taken_over(&swapped, 0, 1));
    }

    #[test]
    fn the_holder_of_a_name_is_known_at_each_position() {
        let swapped =
            changes(&[(1, "item", "former"), (2, "next", "item"), (2, "item", ""), (3, "", "item")]);
        let name = "item".parse().unwrap();
        let holders = [0, 1, 2, 3, 4].map(|first| swapped.holder_before(first, &name, Some(TableId(3))));
        assert_eq!(holders, [Some(TableId(1)), None, Some(TableId(2)), None, Some(TableId(3))]);
    }
}
