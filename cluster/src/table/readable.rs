//! Whether a copy can be read as records of a type, and their decoding.

use std::sync::Arc;

use tabularaft_schema::{Record, TableDef, TableName};
use tabularaft_store::{StoreError, StoredRecord, TableView};

use crate::error::ReadError;

/// The copy, if there is one that can be read.
pub(crate) fn ready<'v>(
    copy: Option<&'v Arc<TableView>>,
    name: &TableName,
) -> Result<&'v Arc<TableView>, ReadError> {
    let copy = copy.ok_or_else(|| ReadError::NoCopy(name.clone()))?;
    if copy.is_ready() { Ok(copy) } else { Err(ReadError::Loading(name.clone())) }
}

/// Fails if records of the table cannot be read as those of the type. Copy modes, limits and indexes may differ,
/// since the operator may change them.
pub(crate) fn check_records(ours: &TableDef, table: &tabularaft_schema::Table) -> Result<(), ReadError> {
    let differences = ours.record_differences(&table.def);
    match differences.is_empty() {
        true => Ok(()),
        false => Err(ReadError::Definition { table: table.def.name.clone(), differences }),
    }
}

/// Decodes a stored record.
pub(crate) fn decoded<R: Record>(
    copy: &TableView,
    stored: Result<StoredRecord<'_>, StoreError>,
) -> Result<R, ReadError> {
    let stored = stored?;
    Ok(R::decode(&copy.record_bytes(&stored)?)?)
}

/// All records under an encoded key.
pub(crate) fn all_decoded<R: Record>(copy: &TableView, key: &[u8]) -> Result<Vec<R>, ReadError> {
    copy.get_all_with(key, |row| Ok(R::decode(&copy.record_of(row)?)?))
}
