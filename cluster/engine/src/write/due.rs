//! Which records of a table with `#[expires]` are *due*: their time has come, and they are still stored.
//!
//! A plain read hides a due record. The leader deletes a due record before it decides a request that rests on the record
//! (`due_first.rs`), and deletes the others in the background (`replica/record_ends.rs`).

use std::ops::Bound;
use std::time::Duration;

use tabularaft_schema::__private::{EXPIRY_INDEX, FieldValue, stored_time};
use tabularaft_schema::Value;
use tabularaft_store::{IndexBounds, IndexScan, IndexView, RowRef, StoreError, TableView};

/// Tells the records of one table that are due at one time.
#[derive(Debug, Clone, Copy)]
pub struct Due {
    field: u32,
    now: [u8; 12],
}

/// A table that is being restored keeps its records until it has been compared with the backup.
#[inline]
pub(crate) fn expires(copy: &TableView) -> bool {
    copy.layout().expiry_place().is_some() && !copy.def().name.is_being_restored()
}

impl Due {
    /// `None` if the table's records do not expire. Only otherwise `now` is called, for the time since 1970.
    #[inline]
    pub fn of(copy: &TableView, now: impl FnOnce() -> Duration) -> Option<Self> {
        let field = copy.layout().expiry_place().filter(|_| expires(copy))?;
        Some(Self { field: field as u32, now: stored_time(now()) })
    }

    /// `record` is in the table's present shape. A record that cannot be read is not due, so that its reader gets the error.
    pub fn has(&self, copy: &TableView, record: &[u8]) -> bool {
        let end = FieldValue::read(&copy.def().shape, record, self.field as usize);
        matches!(end, Ok(FieldValue::Bytes(end)) if *end <= *self.now.as_slice())
    }

    /// As [`has`](Self::has), for a row of any record version.
    pub fn has_row(&self, copy: &TableView, row: RowRef<'_>) -> bool {
        copy.record_of(row).is_ok_and(|record| self.has(copy, &record))
    }

    /// The entries of the due records, earliest first. `None` while the table's index is being built.
    pub fn entries<'c>(&self, copy: &'c TableView) -> Option<IndexScan<'c>> {
        Some(ends(copy.index(EXPIRY_INDEX).ok()?, Some(Value::Bytes(self.now.into()))))
    }

    /// How many records of the copy are due.
    pub fn count(&self, copy: &TableView) -> Result<u64, StoreError> {
        match self.entries(copy) {
            Some(mut entries) => entries.try_fold(0, |count, entry| entry.map(|_| count + 1)),
            None => {
                copy.rows().try_fold(0, |count, row| Ok(count + u64::from(self.has_row(copy, row?.row()))))
            }
        }
    }
}

/// The entries of the records that have an end, up to a stored time.
pub(crate) fn ends(index: &IndexView, upto: Option<Value>) -> IndexScan<'_> {
    let key = |value: Value| index.value_type()?.key_of_value(&value).ok();
    let missing = key(Value::Null);
    let upto = upto.map(|time| key(time).expect("an index over a timestamp holds every time"));
    let low = missing.as_ref().map_or(Bound::Unbounded, |key| Bound::Excluded(key.as_bytes()));
    let high = upto.as_ref().map_or(Bound::Unbounded, |key| Bound::Included(key.as_bytes()));
    index.try_entries(&IndexBounds::values(low, high), false)
}
