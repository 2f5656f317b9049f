//! What a table should hold, and what a query should find. It uses nothing of the product.

use std::collections::BTreeMap;

use super::exchange::Request;
use super::operations::{Field, Query, Row};

/// Records by a number that each write draws anew, so a record with the same number is unchanged. The number stands for
/// the record's version, and so for its age.
pub(super) type Stamped = BTreeMap<u64, Row>;

/// The id of a node, and the number of its start.
pub(super) type Life = (u64, u64);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Options {
    #[default]
    Plain,
    Ttl,
    Owned,
    LocalContent,
}

#[derive(Clone, Default)]
pub(super) struct Model {
    pub(super) is_bag: bool,
    pub(super) options: Options,
    pub(super) rows: Stamped,
    /// By stamp.
    pub(super) owners: BTreeMap<u64, Life>,
    pub(super) last_stamp: u64,
}

impl Model {
    pub(super) fn end_life(&mut self, life: Life) {
        self.rows.retain(|stamp, _| self.owners.get(stamp) != Some(&life));
    }

    /// The migration to version 3.
    pub(super) fn migrate(&mut self) {
        self.rows.values_mut().for_each(|row| row.score *= 2);
    }

    /// The records of a bag that are equal for a record type count once. JSON has all fields.
    pub(super) fn shown(&self, Request { query, version, way, .. }: &Request) -> Stamped {
        let mut shown = Stamped::new();
        for (stamp, row) in self.matching(query, *version) {
            if way.writes_json() || !shown.values().any(|other| *other == row) {
                shown.insert(stamp, row);
            }
        }
        shown
    }

    pub(super) fn matching(&self, query: &Query, version: u8) -> Stamped {
        let matches = |row: &Row| {
            query.ids.as_ref().is_none_or(|ids| ids.contains(&row.id))
                && query.teams.as_ref().is_none_or(|teams| teams.contains(&row.team))
                && has_wanted_due(query, row)
                && query.unwanted_score != Some(row.score)
        };
        let found = self.rows.iter().filter(|(_, row)| matches(row));
        found.map(|(stamp, row)| (*stamp, row.in_version(version))).collect()
    }
}

/// `None` meets no bound, but an index without bounds has it.
fn has_wanted_due(query: &Query, row: &Row) -> bool {
    let Some(dues) = query.dues else { return true };
    match row.due {
        Some(due) => dues.from.is_none_or(|from| from <= due) && dues.to.is_none_or(|to| due < to),
        None => query.scans_index && dues.from.is_none() && dues.to.is_none() && !query.without_none,
    }
}

/// Where a record stands in the answer to a query. Records with the same place, which have one key, may come in any order.
pub(super) fn place(query: &Query, row: &Row) -> Vec<i64> {
    let values = query.order.iter().map(|field| match field {
        Field::Score => i64::from(row.score),
        Field::Team => i64::from(row.team),
        Field::Due => row.due.map_or(-1, i64::from),
    });
    values.chain([row.id as i64]).map(|value| if query.reverse { -value } else { value }).collect()
}

/// Whether `whole` has each record of `part`, and at least as often.
pub(super) fn is_within<'r>(
    part: impl IntoIterator<Item = &'r Row>,
    whole: impl IntoIterator<Item = &'r Row>,
) -> bool {
    let mut left: Vec<_> = whole.into_iter().collect();
    part.into_iter()
        .all(|row| left.iter().position(|other| *other == row).map(|at| left.remove(at)).is_some())
}
