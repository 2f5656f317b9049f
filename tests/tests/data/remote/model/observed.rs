//! What a node holds and reports after some writes, in the terms of the model.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::{ChangeKind, Subscription};

use super::operations::Row;
use super::plain::{Life, Model, Options};
use super::versions::Version;
use super::ways::Ways;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stored {
    pub(super) row: Row,
    /// The record has a new version, so its age has restarted.
    is_rewritten: bool,
    owner: Option<Life>,
}

/// The state of a table before some writes, and the events since.
pub(super) struct Observer<R: Version> {
    model: Model,
    records: Vec<(Row, u64)>,
    /// Local content has no events.
    changes: Option<Subscription<R>>,
}

impl<R: Version> Observer<R> {
    /// The node must have applied all that the model has.
    pub(super) async fn begin(ways: &Ways, model: &Model) -> Self {
        let has_events = model.options != Options::LocalContent;
        Self {
            model: model.clone(),
            records: ways.http.versioned_rows(R::TABLE).await,
            changes: has_events.then(|| ways.node.table::<R>().unwrap().subscribe().unwrap().1),
        }
    }

    pub(super) fn version_of(&self, id: u64) -> u64 {
        self.records.iter().find(|(row, _)| row.id == id).map_or(0, |(_, version)| *version)
    }

    /// Compares the node with the model after the writes, and returns what differs for each key.
    pub(super) async fn differences(mut self, ways: &Ways, model: &Model) -> Vec<(u64, String)> {
        ways.node.linearize().await.unwrap();
        let stored = self.stored(ways).await;
        let expected = self.expected(model);
        let mut differences = differences_by_key("the table has", &stored, &expected);

        if let Some(replayed) = self.replayed(model.is_bag) {
            let expected = expected.into_iter().map(|stored| Stored { owner: None, ..stored }).collect();
            differences.extend(differences_by_key("the events give", &replayed, &expected));
        }
        differences
    }

    fn expected(&self, model: &Model) -> BTreeSet<Stored> {
        let stored = model.rows.iter().map(|(stamp, row)| Stored {
            row: row.clone(),
            is_rewritten: *stamp > self.model.last_stamp,
            owner: model.owners.get(stamp).copied(),
        });
        stored.collect()
    }

    async fn stored(&self, ways: &Ways) -> BTreeSet<Stored> {
        let owners = owners_by_version(ways, R::TABLE);
        let stored = ways.http.versioned_rows(R::TABLE).await.into_iter().map(|(row, version)| Stored {
            row,
            is_rewritten: self.records.iter().all(|(_, former)| *former < version),
            owner: owners.get(&version).copied(),
        });
        stored.collect()
    }

    /// What a cache holds that has followed the events.
    fn replayed(&mut self, is_bag: bool) -> Option<BTreeSet<Stored>> {
        let cached = |row, is_rewritten| Stored { row, is_rewritten, owner: None };
        let mut cache: BTreeSet<_> = self.records.iter().map(|(row, _)| cached(row.clone(), false)).collect();

        while let Some(change) = self.changes.as_mut()?.try_next().unwrap() {
            let old = change.old.map(R::row);
            let new = change.new.map(R::row);
            let is_replaced = |row: &Row| Some(row) == old.as_ref() || (is_bag && Some(row) == new.as_ref());
            cache.retain(|stored| change.kind != ChangeKind::Clear && !is_replaced(&stored.row));
            cache.extend(new.map(|row| cached(row, true)));
        }
        Some(cache)
    }
}

fn owners_by_version(ways: &Ways, table: &str) -> BTreeMap<u64, Life> {
    let view = ways.node.store_view().unwrap();
    let copy = view.table_named(&table.parse().unwrap()).filter(|copy| copy.def().options.owned);
    let records = copy.into_iter().flat_map(|copy| copy.rows()).map(Result::unwrap);
    records
        .filter_map(|record| record.owner().map(|owner| (record.version(), (owner.node, owner.start))))
        .collect()
}

fn differences_by_key(
    what: &str,
    found: &BTreeSet<Stored>,
    expected: &BTreeSet<Stored>,
) -> Vec<(u64, String)> {
    let ids: BTreeSet<_> = found.symmetric_difference(expected).map(|stored| stored.row.id).collect();
    let of_key = |all: &BTreeSet<Stored>, id| {
        all.iter().filter(|stored| stored.row.id == id).cloned().collect::<Vec<_>>()
    };
    ids.into_iter()
        .map(|id| (id, format!("{what} {:?}, not {:?}", of_key(found, id), of_key(expected, id))))
        .collect()
}
