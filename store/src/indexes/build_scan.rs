//! Reading a table in slices for a build on disk.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use tabularaft_schema::{IndexKeys, IndexValues, TableDef, Upgrade};

use super::entries::values_of;
use crate::error::StoreError;
use crate::table::bounds::ALL_KEYS;
use crate::table::row::RowRef;
use crate::table::state::TableState;
use crate::table::view::Records;
use crate::table::visitor::{Visitor, try_visit};

/// The records of a table at one moment, with what is needed to read them.
pub(super) struct ScanSource {
    def: Arc<TableDef>,
    upgrade: Option<Arc<Upgrade>>,
    records: Records,
}

impl ScanSource {
    pub(super) fn of(table: &TableState) -> Self {
        Self { def: Arc::clone(&table.def), upgrade: table.upgrade.clone(), records: table.records() }
    }

    /// Whether a scan of this source can go on in the newer one. A set in memory has an order of its own.
    pub(super) fn continues_in(&self, newer: &Self) -> bool {
        matches!((&self.records, &newer.records), (Records::Disk(_), Records::Disk(_)))
    }

    pub(super) fn values_of(&self, keys: &IndexKeys, row: RowRef<'_>, values: &mut IndexValues) {
        values_of(&self.def, self.upgrade.as_deref(), keys, row, values);
    }
}

/// How far a scan is.
///
/// Each slice may come from a newer [`ScanSource`], so that no view pins old pages for hours. That is safe: a record that
/// no write has touched is the same in all sources, and checkpoints write the entries of all other records.
#[derive(Default)]
pub(super) struct BuildScan {
    /// The last key that was read.
    after: Option<Vec<u8>>,
    /// The last key on disk at the first slice. Writers may append faster than the scan reads.
    last: Option<Vec<u8>>,
    pub(super) records: u64,
}

impl BuildScan {
    /// Gives the next records to `each`, until it has reported `slice_bytes` of work together with the records' own
    /// bytes. Returns whether all records have been read.
    pub(super) fn read_slice(
        &mut self,
        source: &ScanSource,
        slice_bytes: usize,
        mut each: impl FnMut(&[u8], RowRef<'_>) -> Result<usize, StoreError>,
    ) -> Result<bool, StoreError> {
        let records = &source.records;
        if self.after.is_none() && matches!(records, Records::Disk(_)) {
            let last = records.range(ALL_KEYS, true, Some(1)).next().transpose()?;
            self.last = last.map(|record| record.key().to_vec());
        }

        let after = self.after.clone();
        let low = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let high = self.last.as_deref().map_or(Bound::Unbounded, Bound::Included);
        let rest = |visitor: &mut Visitor<'_>| match records {
            Records::Memory(_) => records.visit_after(after.as_deref(), visitor),
            Records::Disk(_) => records.visit((low, high), visitor),
        };

        let mut bytes = 0;
        let read = |key: &[u8], row: RowRef<'_>| {
            bytes += key.len() + row.value().len() + each(key, row)?;
            self.records += 1;
            if bytes < slice_bytes {
                return Ok(ControlFlow::Continue(()));
            }
            self.after = Some(key.to_vec());
            Ok(ControlFlow::Break(()))
        };
        try_visit(rest, read).map(|flow| flow.is_continue())
    }
}
