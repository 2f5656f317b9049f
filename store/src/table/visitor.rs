//! What a scan lends its rows to.

use std::ops::ControlFlow;

use super::row::RowRef;
use crate::error::StoreError;

/// Gets a storage key and its row, and says whether the scan goes on.
pub(crate) type Visitor<'v> = dyn FnMut(&[u8], RowRef<'_>) -> ControlFlow<()> + 'v;

/// Runs a scan with a visitor that may fail, which ends the scan. Returns `Break` if the visitor has.
pub(crate) fn try_visit<E: From<StoreError>>(
    scan: impl FnOnce(&mut Visitor<'_>) -> Result<(), StoreError>,
    mut each: impl FnMut(&[u8], RowRef<'_>) -> Result<ControlFlow<()>, E>,
) -> Result<ControlFlow<()>, E> {
    let mut outcome = Ok(ControlFlow::Continue(()));
    scan(&mut |key, row| match each(key, row) {
        Ok(ControlFlow::Continue(())) => ControlFlow::Continue(()),
        end => {
            outcome = end;
            ControlFlow::Break(())
        }
    })?;
    outcome
}
