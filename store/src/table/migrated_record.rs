//! Stored rows as records of the table's present shape.

use std::borrow::Cow;

use tabularaft_schema::{MigrationError, TableDef, Upgrade};

use crate::table::row::{Row, RowRef};

/// The bytes of the record in the table's present shape: those of a former version are migrated.
///
/// All reads of records use this function, so that migrated records cannot differ.
pub(crate) fn record_of<'r>(
    def: &TableDef,
    upgrade: Option<&Upgrade>,
    row: RowRef<'r>,
) -> Result<Cow<'r, [u8]>, MigrationError> {
    if row.record_version() == def.shape.version {
        return Ok(Cow::Borrowed(row.value()));
    }
    match upgrade {
        Some(upgrade) => upgrade.record(row.record_version(), row.value()).map(Cow::Owned),
        None => Err(MigrationError::UnknownVersion {
            table: def.name.clone(),
            version: row.record_version(),
            present: def.shape.version,
        }),
    }
}

/// The row that a change has replaced, in the shape that subscribers read.
pub(crate) fn in_present_form(def: &TableDef, upgrade: Option<&Upgrade>, old: Row) -> Row {
    if old.record_version() == def.shape.version {
        return old;
    }
    match record_of(def, upgrade, old.as_row_ref()) {
        Ok(record) => {
            let row = RowRef::new(old.version(), old.owner(), &record);
            row.with_record_version(def.shape.version).to_row()
        }
        // The error may quote the record.
        Err(_) => {
            tracing::warn!(table = %def.name, "a record that was replaced cannot be shown");
            old
        }
    }
}
