//! Visits the records of a copy where the records lie, without a copy of each row.

use std::ops::ControlFlow;

use tabularaft_engine::error::ReadError;
use tabularaft_store::{RowRef, StoreError, TableView};

/// What the visitor of a scan returns after each record.
pub(crate) type Next = Result<ControlFlow<()>, ReadError>;

/// What a walk of the store calls with each storage key and row.
type EachRow<'e> = &'e mut dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()>;

/// Gives `visit` the storage key and the record of each row of the walk, in the table's present shape, until `visit`
/// has enough or fails.
pub(crate) fn visit_records(
    copy: &TableView,
    mut visit: impl FnMut(&[u8], &[u8]) -> Next,
    walk: impl FnOnce(EachRow<'_>) -> Result<(), StoreError>,
) -> Result<(), ReadError> {
    let mut outcome = Ok(());
    walk(&mut |key, row| {
        let next = copy.record_of(row).map_err(ReadError::from).and_then(|record| visit(key, &record));
        next.unwrap_or_else(|error| {
            outcome = Err(error);
            ControlFlow::Break(())
        })
    })?;
    outcome
}
