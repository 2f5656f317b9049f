//! From records to the entries of an index.

use std::borrow::Cow;

use tabularaft_schema::{IndexKeys, IndexValues, TableDef, Upgrade};

use crate::table::migrated_record::record_of;
use crate::table::row::RowRef;

/// Computes the values of a stored record for an index. A record that cannot be read has none.
///
/// All index entries are computed here, on every node and in every mode, so that they cannot differ.
pub(crate) fn values_of(
    def: &TableDef,
    upgrade: Option<&Upgrade>,
    keys: &IndexKeys,
    row: RowRef<'_>,
    values: &mut IndexValues,
) {
    values_in(def, keys, readable_record(def, upgrade, row).as_deref(), values);
}

/// The first half of [`values_of`], which all indexes of a table can share: the record in the present shape.
pub(super) fn readable_record<'r>(
    def: &TableDef,
    upgrade: Option<&Upgrade>,
    row: RowRef<'r>,
) -> Option<Cow<'r, [u8]>> {
    record_of(def, upgrade, row).inspect_err(|_| log_unreadable(def)).ok()
}

/// The second half of [`values_of`]. Without a record there are no values.
pub(super) fn values_in(def: &TableDef, keys: &IndexKeys, record: Option<&[u8]>, values: &mut IndexValues) {
    let Some(record) = record else { return values.clear() };
    if keys.values(&def.shape, record, values).is_err() {
        log_unreadable(def);
    }
}

/// Without the error, which may quote the record.
fn log_unreadable(def: &TableDef) {
    tracing::debug!(table = %def.name, "a record that cannot be read is not indexed");
}
