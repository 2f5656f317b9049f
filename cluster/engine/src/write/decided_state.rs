//! Records as everything decided so far leaves them: the newest view with the changes of entries in flight on top.

use bytes::Bytes;
use tabularaft_schema::TableKind;
use tabularaft_store::{TableView, View};

use super::hot::row_lock_table::RecordKey;
use super::overlay::{Overlay, PendingRow};
use super::rejection::{Rejection, not_applicable};

#[derive(Clone, Copy)]
pub(super) struct DecidedState<'a> {
    pub(super) view: &'a View,
    pub(super) overlay: &'a Overlay,
    pub(super) next_version: u64,
}

impl DecidedState<'_> {
    /// The version of the record, without copying the record.
    pub(super) fn version(&self, copy: &TableView, key: &Bytes) -> Result<Option<u64>, Rejection> {
        if let Some(pending) = self.overlay.get(copy.id(), key) {
            return Ok(pending.row.as_ref().map(|row| row.version));
        }
        copy.get_with(key, |row| row.version()).map_err(|error| not_applicable(copy.def(), error))
    }

    pub(super) fn row(&self, copy: &TableView, key: &Bytes) -> Result<Option<PendingRow>, Rejection> {
        if let Some(pending) = self.overlay.get(copy.id(), key) {
            return Ok(pending.row.clone());
        }
        let Some(row) = copy.get(key).map_err(|error| not_applicable(copy.def(), error))? else {
            return Ok(None);
        };
        let record = copy.record_of(row.as_row_ref()).map_err(|error| not_applicable(copy.def(), error))?;
        Ok(Some(PendingRow {
            version: row.version(),
            value: Bytes::copy_from_slice(&record),
            owner: row.owner(),
        }))
    }

    /// The record, for the transaction that locks it.
    pub(super) fn record(&self, (table, key): &RecordKey) -> Result<Option<Bytes>, Rejection> {
        let copy = self.view.table(*table).ok_or(Rejection::NoSuchTable(table.0))?;
        if copy.def().kind == TableKind::Bag {
            return Err(not_applicable(copy.def(), "the records of a bag cannot be read for update"));
        }
        Ok(self.row(copy, key)?.map(|row| row.value))
    }
}
