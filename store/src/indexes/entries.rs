//! From records to the entries of an index.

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
    let gathered = match record_of(def, upgrade, row) {
        Ok(record) => keys.values(&def.shape, &record, values).map_err(|error| error.to_string()),
        Err(error) => {
            values.clear();
            Err(error.to_string())
        }
    };
    if let Err(error) = gathered {
        tracing::debug!(%error, table = %def.name, "a record that cannot be read is not indexed");
    }
}
