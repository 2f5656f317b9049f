//! Whether a copy can be read as records of a type, and their decoding.

use std::borrow::Cow;
use std::sync::Arc;

use tabularaft_schema::{Record, RecordRef, TableName};
use tabularaft_store::{RowRef, StoreError, StoredRecord, TableView};

use crate::error::ReadError;

/// The copy, if there is one that can be read.
pub fn ready<'v>(
    copy: Option<&'v Arc<TableView>>,
    name: &TableName,
) -> Result<&'v Arc<TableView>, ReadError> {
    let copy = copy.ok_or_else(|| ReadError::NoCopy(name.clone()))?;
    if copy.is_ready() { Ok(copy) } else { Err(ReadError::Loading(name.clone())) }
}

/// Decodes a record that is in the copy's present shape.
#[inline]
pub fn decode<R: Record>(copy: &TableView, record: &[u8]) -> Result<R, ReadError> {
    Ok(copy.layout().decode(copy.def(), record)?)
}

/// Decodes a stored record.
pub fn decoded<R: Record>(
    copy: &TableView,
    stored: Result<StoredRecord<'_>, StoreError>,
) -> Result<R, ReadError> {
    let stored = stored?;
    decode(copy, &copy.record_bytes(&stored)?)
}

/// Lends a row as a record of the type.
#[inline]
pub fn lend<R: Record, T>(
    copy: &TableView,
    row: RowRef<'_>,
    read: impl FnOnce(RecordRef<'_, R>) -> Result<T, ReadError>,
) -> Result<T, ReadError> {
    let converted;
    let record = if is_encoded_as::<R>(copy, row) {
        row.value()
    } else {
        converted = in_encoding_of::<R>(copy, row)?;
        &converted
    };
    read(RecordRef::of_encoded(record))
}

/// Whether the row needs neither a migration nor a conversion.
#[inline(always)]
fn is_encoded_as<R: Record>(copy: &TableView, row: RowRef<'_>) -> bool {
    row.record_version() == copy.def().shape.version && copy.layout().encodes_as(&R::declaration().layout)
}

#[cold]
fn in_encoding_of<R: Record>(copy: &TableView, row: RowRef<'_>) -> Result<Vec<u8>, ReadError> {
    let record = copy.record_of(row)?;
    Ok(match R::declaration().converted::<R>(copy.def(), copy.layout(), &record)? {
        Cow::Owned(converted) => converted,
        Cow::Borrowed(_) => record.into_owned(),
    })
}
