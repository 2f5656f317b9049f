//! A part of an index, made from the records for one read.

use std::ops::{Bound, ControlFlow};

use tabularaft_schema::{IndexDef, IndexKeys, IndexValues};

use super::entry::IndexBounds;
use super::entry_set::EntrySet;
use super::view::IndexView;
use crate::error::StoreError;
use crate::table::bounds::ALL_KEYS;
use crate::table::row::RowRef;
use crate::table::view::TableView;
use crate::table::visitor::try_visit;

impl IndexView {
    /// The entries within the bounds that an index with these values would have. Reads every record.
    ///
    /// # Errors
    /// A record cannot be read.
    #[doc(hidden)]
    pub fn scanned(
        copy: &TableView,
        def: &IndexDef,
        keys: IndexKeys,
        bounds: &IndexBounds,
    ) -> Result<Self, StoreError> {
        Self::scanned_part(copy, def, keys, bounds, false, usize::MAX).map(|(index, _)| index)
    }

    /// As [`scanned`](Self::scanned), but only the first entries in the direction of reading: at least `wanted` if there
    /// are as many, and fewer than twice that. If more entries follow, it also returns the last entry of the part.
    ///
    /// # Errors
    /// A record cannot be read.
    #[doc(hidden)]
    pub fn scanned_part(
        copy: &TableView,
        def: &IndexDef,
        keys: IndexKeys,
        bounds: &IndexBounds,
        reverse: bool,
        wanted: usize,
    ) -> Result<(Self, Option<Vec<u8>>), StoreError> {
        let wanted = wanted.max(1);
        let mut entries = EntrySet::default();
        let mut part = bounds.clone();
        let mut last = None;
        let mut values = IndexValues::default();
        let mut scratch = Vec::new();

        let add = |key: &[u8], row: RowRef<'_>| -> Result<_, StoreError> {
            // As in an index, a record whose values cannot be computed has none.
            let _ = keys.values(&copy.def().shape, &copy.record_of(row)?, &mut values);
            for value in values.iter().filter(|value| part.contain(&[*value, key].concat())) {
                entries.insert(value, key, &mut scratch);
            }

            if entries.len() / 2 >= wanted {
                let (first, end) = Self::in_memory(def, keys.clone(), std::mem::take(&mut entries))
                    .first_entries(reverse, wanted)?;
                entries = first;
                part = part.clone().up_to(&end, reverse);
                last = Some(end);
            }
            Ok(ControlFlow::Continue(()))
        };
        let _ = try_visit(|each| copy.visit_rows(ALL_KEYS, each), add)?;
        Ok((Self::in_memory(def, keys, entries), last))
    }

    /// So many entries from one end, and the bytes of the last of these entries.
    fn first_entries(&self, reverse: bool, count: usize) -> Result<(EntrySet, Vec<u8>), StoreError> {
        let mut first = EntrySet::default();
        let mut last = None;
        let mut scratch = Vec::new();
        for entry in self.try_entries(&IndexBounds::ALL, reverse).take(count) {
            let entry = last.insert(entry?);
            first.insert(entry.value(), entry.storage_key(), &mut scratch);
        }
        Ok((first, last.map(|last| last.to_bytes()).unwrap_or_default()))
    }
}

impl IndexBounds {
    /// The entries within these bounds that [`after`](Self::after) leaves out.
    #[doc(hidden)]
    #[must_use]
    pub fn up_to(self, entry: &[u8], reverse: bool) -> Self {
        let place = Bound::Included(entry.to_vec());
        if reverse { Self { low: place, ..self } } else { Self { high: place, ..self } }
    }
}
