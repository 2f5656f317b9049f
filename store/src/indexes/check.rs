//! Comparing the stored indexes of a table with its records.

use std::ops::ControlFlow;

use tabularaft_schema::{IndexKeys, IndexValues};

use super::entries::values_of;
use super::entry::IndexBounds;
use super::view::IndexView;
use crate::error::StoreError;
use crate::os::activity::note_step;
use crate::table::bounds::ALL_KEYS;
use crate::table::digest::TableDigest;
use crate::table::row::RowRef;
use crate::table::view::TableView;

/// A stored index whose entries are not those of its table's records.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct IndexMismatch {
    /// The name of the index.
    pub index: String,
    /// How many entries the index has.
    pub entries: u64,
    /// How many entries the records ask for. Equal counts do not mean equal entries.
    pub entries_expected: u64,
}

impl TableView {
    /// The stored indexes that differ from the records of this view. Reads all records once and each stored index once,
    /// and holds none of them. Indexes that are being built are left out.
    ///
    /// # Errors
    /// A record or an entry cannot be read.
    #[doc(hidden)]
    pub fn check_stored_indexes(&self) -> Result<Vec<IndexMismatch>, StoreError> {
        let stored = self.indexes().iter().filter(|index| index.is_stored());
        let mut checks: Vec<IndexCheck<'_>> = stored.filter_map(IndexCheck::of).collect();
        if checks.is_empty() {
            return Ok(Vec::new());
        }

        let mut values = IndexValues::default();
        self.visit_rows(ALL_KEYS, &mut |key, row| {
            note_step();
            for check in &mut checks {
                values_of(self.def(), self.upgrade(), check.keys, row, &mut values);
                values.iter().for_each(|value| add_entry(&mut check.expected, value, key));
            }
            ControlFlow::Continue(())
        })?;
        checks.iter().filter_map(|check| check.mismatch().transpose()).collect()
    }
}

struct IndexCheck<'v> {
    index: &'v IndexView,
    keys: &'v IndexKeys,
    /// A digest does not depend on the order, so the entries of the records need no sorting.
    expected: TableDigest,
}

impl<'v> IndexCheck<'v> {
    fn of(index: &'v IndexView) -> Option<Self> {
        Some(Self { index, keys: index.keys()?, expected: TableDigest::default() })
    }

    fn mismatch(&self) -> Result<Option<IndexMismatch>, StoreError> {
        let mut found = TableDigest::default();
        for entry in self.index.try_entries(&IndexBounds::ALL, false) {
            note_step();
            let entry = entry?;
            add_entry(&mut found, entry.value(), entry.storage_key());
        }

        if found == self.expected && self.index.len() as u64 == found.records {
            return Ok(None);
        }
        Ok(Some(IndexMismatch {
            index: self.index.def().name.clone(),
            entries: found.records,
            entries_expected: self.expected.records,
        }))
    }
}

fn add_entry(digest: &mut TableDigest, value: &[u8], storage_key: &[u8]) {
    digest.add_row(storage_key, RowRef::new(0, None, value));
}
