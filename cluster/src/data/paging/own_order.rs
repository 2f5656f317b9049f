//! Slices of a copy in the copy's own order, for a caller that needs no order. A set in memory is then not sorted.

use std::ops::ControlFlow;

use tabularaft_engine::error::ReadError;
use tabularaft_store::IndexBounds;

use super::pager::{EXAMINED_BYTES_MAX, EXAMINED_MAX};
use crate::data::transaction::{Hidden, Reading};

/// Visits the records within the bounds that follow the storage key `after`, until `visit` has enough or a request has
/// examined enough. Returns the storage key after which the next slice begins; `None` at the end of the copy.
///
/// Slices of different views fit together only while the copy's `order_seed` stays, and only if the table is no bag.
pub(crate) fn read_in_own_order(
    reading: Reading<'_>,
    keys: &IndexBounds,
    after: Option<&[u8]>,
    visit: &mut dyn FnMut(&[u8]) -> ControlFlow<()>,
) -> Result<Option<Vec<u8>>, ReadError> {
    let (copy, mut hidden) = (reading.copy, Hidden::default());
    let bytes_max = if copy.is_read_from_disk() { EXAMINED_BYTES_MAX } else { usize::MAX };
    let (mut examined, mut bytes) = (0, 0);
    let mut outcome = Ok(None);
    copy.visit_rows_after(after, &mut |key, row| {
        examined += 1;
        bytes += row.value().len();
        let next = match keys.contain(key) {
            true => copy.record_of(row).map_err(ReadError::from).and_then(|record| {
                Ok(if reading.shows(&mut hidden, key, &record)? {
                    visit(&record)
                } else {
                    ControlFlow::Continue(())
                })
            }),
            false => Ok(ControlFlow::Continue(())),
        };

        outcome = match next {
            Ok(ControlFlow::Continue(())) if examined < EXAMINED_MAX && bytes < bytes_max => {
                return ControlFlow::Continue(());
            }
            Ok(_) => Ok(Some(key.to_vec())),
            Err(error) => Err(error),
        };
        ControlFlow::Break(())
    })?;
    outcome
}
