//! Unique indexes of a table whose records get another shape: a migration that gives two records the same value is
//! rejected.

use std::sync::Arc;

use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::{IndexDef, IndexKeys, IndexValues, Layout, TableDef, Upgrade};
use tabularaft_store::{DuplicateFinder, Duplicates, SortSpace, Sorted, Sorter, StoreError, TableView};

use super::duplicates::{DUPLICATES_LISTED_MAX, refuse_duplicates};
use super::rejection::{Rejection, not_applicable};

/// How many records of one value are looked for. A rejection lists no more.
const HOLDERS_MAX: usize = 4;

/// The unique indexes of `next` that the table enforces already, and whose values may change with the records' shape.
pub(super) fn changed_unique<'a>(
    copy: &TableView,
    next: &'a TableDef,
    layout: &Arc<Layout>,
    upgrade: &Upgrade,
) -> Vec<&'a IndexDef> {
    let mut changed = Vec::new();
    for enforced in copy.indexes().iter().filter(|index| index.is_enforced()) {
        let present = enforced.def();
        let Some(renamed) = present.renamed(copy.layout(), layout) else { continue };
        let Some(index) = next.indexes.iter().find(|index| index.unique && renamed.stands_for(index)) else {
            continue;
        };
        // An index whose values do not change is unique already, unless missing ones begin to count.
        let is_same = upgrade.is_automatic() && present.on.keeps_entries(copy.layout(), layout);
        if !is_same || enforced.keys().is_some_and(IndexKeys::has_added_part) {
            changed.push(index);
        }
    }
    changed
}

/// The entries that the migrated records would have in a unique index, in an external sort.
///
/// Entries are only added. So those of a record that was changed or deleted since are stale, and two entries with one value
/// are duplicates only if both records still have the value.
pub(super) struct MigratedIndex {
    index: IndexDef,
    keys: IndexKeys,
    next: Arc<TableDef>,
    space: SortSpace,
    /// The entries since the last comparison.
    added: Option<Sorter>,
    /// The entries of each earlier comparison.
    compared: Vec<Sorted>,
    /// Reused for each record.
    values: IndexValues,
}

/// How to tell that an entry is stale.
#[derive(Clone, Copy)]
pub(super) struct Newest<'a> {
    pub(super) copy: &'a TableView,
    pub(super) upgrade: &'a Upgrade,
    /// Whether any record was written since the first entry was added.
    pub(super) is_written: bool,
}

impl MigratedIndex {
    /// For an index of `next`, which the table need not have yet.
    pub(super) fn new(
        next: &Arc<TableDef>,
        layout: &Arc<Layout>,
        index: &IndexDef,
        space: &SortSpace,
    ) -> Result<Self, Rejection> {
        let keys = IndexKeys::with_layout(next, layout, index);
        Ok(Self {
            index: index.clone(),
            keys: keys.map_err(|error| Rejection::Schema(error.to_string()))?,
            next: Arc::clone(next),
            space: space.clone(),
            added: None,
            compared: Vec::new(),
            values: IndexValues::default(),
        })
    }

    /// Adds the entries of a migrated record. A record whose values cannot be found has none, as in the index itself.
    pub(super) fn add(&mut self, storage_key: &[u8], record: &[u8]) -> Result<(), Rejection> {
        if self.keys.values(&self.next.shape, record, &mut self.values).is_err() {
            return Ok(());
        }
        for value in self.values.iter().filter(|value| !self.keys.is_missing(value)) {
            let added = self.added.get_or_insert_with(|| self.space.sorter());
            added.push(value, storage_key).map_err(|error| self.failed(&error))?;
        }
        Ok(())
    }

    /// Compares the entries since the last call with each other and with all earlier ones.
    pub(super) fn compare(&mut self, newest: Newest<'_>) -> Result<(), Rejection> {
        let Some(added) = self.added.take().map(Sorter::finish) else { return Ok(()) };
        let found = self.duplicates(&added, newest).map_err(|error| self.failed(&error))?;
        self.compared.push(added);
        refuse_duplicates(newest.copy, &self.index, Some(&self.keys), &found)
    }

    fn duplicates(&self, added: &Sorted, newest: Newest<'_>) -> Result<Duplicates, StoreError> {
        let mut finder = DuplicateFinder::new(DUPLICATES_LISTED_MAX);
        let mut entries = added.cursor()?;
        let mut earlier = self.compared.iter().map(Sorted::cursor).collect::<Result<Vec<_>, _>>()?;
        let mut value = Vec::new();
        let mut holders = Vec::new();

        while let Some(entry) = entries.entry() {
            value.clear();
            value
                .extend_from_slice(self.keys.value_type().split_key(entry).map_or(entry, |(value, _)| value));

            // No value is a prefix of another, so the entries that begin with the value are its own.
            for cursor in std::iter::once(&mut entries).chain(&mut earlier) {
                cursor.seek(&value)?;
                while let Some(key) = cursor.entry().and_then(|entry| entry.strip_prefix(value.as_slice())) {
                    self.add_holder(&mut holders, key, &value, newest)?;
                    cursor.advance()?;
                }
            }

            holders.lean_sort();
            holders.drain(..).for_each(|key| finder.push(&value, &key));
        }
        Ok(finder.finish())
    }

    /// Invariant: if `holders` has several keys, none is stale. Most values have one entry, whose record is not read.
    fn add_holder(
        &self,
        holders: &mut Vec<Vec<u8>>,
        key: &[u8],
        value: &[u8],
        newest: Newest<'_>,
    ) -> Result<(), StoreError> {
        if holders.len() >= HOLDERS_MAX || holders.iter().any(|holder| holder == key) {
            return Ok(());
        }
        if let [only] = holders.as_slice()
            && self.is_stale(only, value, newest)?
        {
            holders.clear();
        }
        if holders.is_empty() || !self.is_stale(key, value, newest)? {
            holders.push(key.to_vec());
        }
        Ok(())
    }

    fn is_stale(&self, key: &[u8], value: &[u8], newest: Newest<'_>) -> Result<bool, StoreError> {
        if !newest.is_written {
            return Ok(false);
        }
        let Some(row) = newest.copy.get(key)? else { return Ok(true) };
        let Ok(record) = newest.upgrade.record(row.record_version(), row.value()) else { return Ok(true) };

        let mut values = IndexValues::default();
        let has_values = self.keys.values(&self.next.shape, &record, &mut values).is_ok();
        Ok(!has_values || !values.contains(value))
    }

    fn failed(&self, error: &StoreError) -> Rejection {
        let why = format!("index {} could not be checked for duplicates: {error}", self.index.name);
        not_applicable(&self.next, why)
    }
}
