//! Scans that lend each key and row to a visitor, and so allocate nothing for a record.
//!
//! A visitor may run code of the application. It is called under no lock, and outside the guard that takes a panic for
//! damage of the database.

use std::ops::{Bound, ControlFlow};

use super::bounds::{ALL_KEYS, KeyBounds, contains};
use super::row::RowRef;
use super::view::{Records, TableView};
use super::visitor::Visitor;
use crate::error::StoreError;
use crate::maps::MemoryTable;

impl TableView {
    /// Lends the records of [`range`](Self::range), forwards and without a limit, until `each` returns `Break`. `each` may
    /// read the store, and its panic passes through.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    #[doc(hidden)]
    pub fn visit_rows(
        &self,
        bounds: KeyBounds<'_>,
        each: &mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        self.readable()?;
        self.records.visit(bounds, each)
    }

    /// As [`visit_rows`](Self::visit_rows), for the records of [`rows_after`](Self::rows_after).
    ///
    /// # Errors
    /// As [`get`](Self::get).
    #[doc(hidden)]
    pub fn visit_rows_after(
        &self,
        key: Option<&[u8]>,
        each: &mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        self.readable()?;
        self.records.visit_after(key, each)
    }
}

impl Records {
    pub(crate) fn visit(&self, bounds: KeyBounds<'_>, each: &mut Visitor<'_>) -> Result<(), StoreError> {
        let _ = match self {
            Records::Disk(records) => return records.visit(bounds, each),
            Records::Memory(MemoryTable::Ordered(map)) => {
                map.range(bounds).try_for_each(|(key, row)| each(key, row))
            }
            Records::Memory(MemoryTable::Hashed(set)) if bounds == ALL_KEYS => set.iter().visit(each),
            Records::Memory(MemoryTable::Hashed(set)) => set.iter().visit(&mut |key, row| {
                if contains(bounds, key) { each(key, row) } else { ControlFlow::Continue(()) }
            }),
        };
        Ok(())
    }

    /// Visits the records that follow `key` in their own order.
    pub(crate) fn visit_after(&self, key: Option<&[u8]>, each: &mut Visitor<'_>) -> Result<(), StoreError> {
        if let (Records::Memory(MemoryTable::Hashed(set)), Some(key)) = (self, key) {
            let _ = set.iter_after(key).visit(each);
            return Ok(());
        }
        self.visit((key.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded), each)
    }
}
