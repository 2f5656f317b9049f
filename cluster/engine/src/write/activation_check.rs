//! Checks before a unique index becomes active that no two records have one of its values.

use std::sync::Arc;

use tabularaft_schema::IndexValues;
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{DuplicateFinder, IndexBounds, StoreError, TableView};

use super::duplicates::{DUPLICATES_LISTED_MAX, refuse_duplicates};
use super::record_check::{RecordCheck, WrittenKeys, cost_of};
use super::rejection::{Rejection, not_applicable};

/// Scans the entries of one view, and looks up the values of the records that were written since.
pub(super) struct ActivationCheck {
    index: String,
    /// `None` once all entries have been read.
    scan: Option<EntryScan>,
    /// Whether the scanned copy is known to have a duplicate, so that later writes do not matter.
    will_fail: bool,
}

struct EntryScan {
    copy: Arc<TableView>,
    unread: IndexBounds,
    finder: DuplicateFinder,
}

impl ActivationCheck {
    pub(super) fn new(copy: &Arc<TableView>, index: &str) -> Self {
        Self { index: index.to_owned(), scan: Some(EntryScan::of(copy)), will_fail: false }
    }

    /// Whether one of the written records shares a value with another record.
    fn has_duplicate(&self, copy: &TableView, written: &WrittenKeys) -> Result<bool, StoreError> {
        let index = copy.index(&self.index)?;
        let mut values = IndexValues::default();
        for key in written.iter() {
            note_step();
            let Some(row) = copy.get(key)? else { continue };
            // A record that cannot be migrated has no entry.
            let Ok(record) = copy.record_of(row.as_row_ref()) else { continue };
            copy.index_values(index, &record, &mut values);

            for value in values.iter().filter(|value| !index.is_missing(value)) {
                for entry in index.try_entries(&IndexBounds::value(value), false) {
                    if entry?.storage_key() != key {
                        return Ok(true);
                    }
                }
            }
        }
        Ok(false)
    }
}

impl RecordCheck for ActivationCheck {
    fn step(
        &mut self,
        newest: &Arc<TableView>,
        written: &WrittenKeys,
        cost_max: u64,
    ) -> Result<bool, Rejection> {
        let unreadable = |error: StoreError| not_applicable(newest.def(), error);
        if !self.will_fail && self.has_duplicate(newest, written).map_err(unreadable)? {
            // The rejection counts and lists all duplicates, which takes a scan of this copy.
            self.scan = Some(EntryScan::of(newest));
            self.will_fail = true;
        }

        let Some(mut scan) = self.scan.take() else { return Ok(true) };
        if !scan.read(&self.index, cost_max).map_err(unreadable)? {
            self.scan = Some(scan);
            return Ok(false);
        }

        let index = scan.copy.index(&self.index).map_err(unreadable)?;
        refuse_duplicates(&scan.copy, index.def(), index.keys(), &scan.finder.finish())?;
        if self.will_fail {
            let why = format!("index {} differs from the records; run `store-admin verify`", self.index);
            return Err(not_applicable(newest.def(), why));
        }
        Ok(true)
    }
}

impl EntryScan {
    fn of(copy: &Arc<TableView>) -> Self {
        let finder = DuplicateFinder::new(DUPLICATES_LISTED_MAX);
        Self { copy: Arc::clone(copy), unread: IndexBounds::ALL, finder }
    }

    /// Reads the next entries, and returns whether they were the last ones.
    fn read(&mut self, index: &str, cost_max: u64) -> Result<bool, StoreError> {
        let index = self.copy.index(index)?;
        let mut cost = 0;
        for entry in index.try_entries(&self.unread, false) {
            let entry = entry?;
            if !index.is_missing(entry.value()) {
                self.finder.push(entry.value(), entry.storage_key());
            }

            cost += cost_of(entry.value().len() + entry.storage_key().len());
            if cost > cost_max {
                self.unread = IndexBounds::ALL.after(&entry.to_bytes(), false);
                return Ok(false);
            }
        }
        Ok(true)
    }
}
