//! What a table should hold, and what a query should find. It uses nothing of the product.

use std::collections::BTreeMap;

use super::operations::{Order, Query, Row, Write};

/// Records by a number that each write draws anew, so a record with the same number is unchanged.
pub(super) type Stamped = BTreeMap<u64, Row>;

#[derive(Default)]
pub(super) struct Model {
    pub(super) is_bag: bool,
    pub(super) rows: Stamped,
    pub(super) last_stamp: u64,
}

impl Model {
    /// A writer of this record version neither sees nor changes the fields that it lacks.
    pub(super) fn apply(&mut self, write: &Write, version: u8) {
        match write {
            Write::Put(row) if self.is_bag => {
                if self.rows.values().all(|stored| stored.in_version(version) != *row) {
                    self.add(row.clone());
                }
            }
            Write::Put(row) => {
                let kept = self.take(row.id).and_then(|old| old.name).filter(|_| version == 1);
                self.add(Row { name: row.name.clone().or(kept), ..row.clone() });
            }
            Write::Delete(id) => self.rows.retain(|_, stored| stored.id != *id),
            Write::DeleteObject(row) => self.rows.retain(|_, stored| stored.in_version(version) != *row),
            Write::Patch(id, change) => {
                if let Some(old) = self.take(*id) {
                    self.add(change.made_to(old));
                }
            }
        }
    }

    /// The migration to version 3.
    pub(super) fn migrate(&mut self) {
        self.rows.values_mut().for_each(|row| row.score *= 2);
    }

    pub(super) fn matching(&self, query: &Query, version: u8) -> Stamped {
        let matches = |row: &Row| {
            query.ids.as_ref().is_none_or(|ids| ids.contains(&row.id))
                && query.teams.as_ref().is_none_or(|teams| teams.contains(&row.team))
                && query.unwanted_score != Some(row.score)
        };
        let found = self.rows.iter().filter(|(_, row)| matches(row));
        found.map(|(stamp, row)| (*stamp, row.in_version(version))).collect()
    }

    fn add(&mut self, row: Row) {
        self.last_stamp += 1;
        self.rows.insert(self.last_stamp, row);
    }

    fn take(&mut self, id: u64) -> Option<Row> {
        let stamp = *self.rows.iter().find(|(_, row)| row.id == id)?.0;
        self.rows.remove(&stamp)
    }
}

/// Where a record stands in the answer to a query. Records with the same place, such as those of one key, may come in any order.
pub(super) fn place(query: &Query, row: &Row, keys_break_ties: bool) -> (i64, i64) {
    let value = match query.order {
        Order::Key => 0,
        Order::Score => i64::from(row.score),
        Order::Team => i64::from(row.team),
    };
    let key = if keys_break_ties { row.id as i64 } else { 0 };
    if query.reverse { (-value, -key) } else { (value, key) }
}

/// Whether `whole` has each record of `part`, and at least as often. An old version sees some records of a bag as equal.
pub(super) fn is_within<'r>(
    part: impl IntoIterator<Item = &'r Row>,
    whole: impl IntoIterator<Item = &'r Row>,
) -> bool {
    let mut left: Vec<_> = whole.into_iter().collect();
    part.into_iter()
        .all(|row| left.iter().position(|other| *other == row).map(|at| left.remove(at)).is_some())
}
