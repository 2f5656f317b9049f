//! Reading a set in memory in key order, page by page, with one sort.

use std::ops::ControlFlow;

use super::bounds::KeyBounds;
use super::row::RowRef;
use super::view::{Records, TableView};
use crate::error::StoreError;
use crate::maps::{HashedMap, MemoryTable, SortedPlaces};

/// The key order of one view of a set in memory. It holds neither the view nor its records.
#[doc(hidden)]
pub struct KeyOrder(SortedPlaces);

impl KeyOrder {
    /// The most memory that it takes for a record, which is while it is built.
    pub const BYTES_PER_RECORD: usize = SortedPlaces::BYTES_PER_RECORD;
}

impl TableView {
    /// Sorts all keys. `None` unless this is a ready set in memory.
    #[doc(hidden)]
    pub fn key_order(&self) -> Option<KeyOrder> {
        self.ready_set().map(|set| KeyOrder(SortedPlaces::of(set)))
    }

    /// Lends the records of [`in_key_order`](Self::in_key_order) until `each` returns `Break`, and finds the first by a
    /// binary search. An order that was made of other records is ignored, so each such call sorts anew.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    #[doc(hidden)]
    pub fn visit_in_order(
        &self,
        order: &KeyOrder,
        bounds: KeyBounds<'_>,
        reverse: bool,
        each: &mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        if self.ready_set().and_then(|set| order.0.visit(set, bounds, reverse, each)).is_some() {
            return Ok(());
        }

        for record in self.in_key_order(bounds, reverse, None) {
            let record = record?;
            if each(record.key(), record.row()).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn ready_set(&self) -> Option<&HashedMap> {
        let Records::Memory(MemoryTable::Hashed(set)) = &self.records else { return None };
        self.is_ready().then_some(set)
    }
}

impl std::fmt::Debug for KeyOrder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyOrder").finish_non_exhaustive()
    }
}
