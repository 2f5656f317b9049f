//! Changes of single fields as requests, for tables and for transactions.

use bytes::Bytes;
use serde::Serialize;
use tabularaft_schema::__private::{Declaration, FieldChange, LogicalType, Named};
use tabularaft_schema::{FieldUpdate, Layout, Record, RecordError, Value};

use crate::engine::write::functions::Function;
use crate::engine::write::{Combine, Delta, Rejection, Update, not_applicable};

/// Who knows whether the record type can hold the outcome of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checker {
    /// The table has the ranges of the type.
    Table,
    /// The layout of the type is narrower than the table's, or the table has none.
    Layout,
    /// Only decoding tells, because the field's type implements `FieldShape` by hand.
    Type,
}

pub(crate) fn checker(own: &Declaration, table: &Layout, change: &Update) -> Checker {
    let (Update::Combine { field, .. } | Update::Append { field, .. }) = change else {
        return Checker::Table;
    };
    let place = *field as usize;
    let types = own.layout.fields().get(place).zip(table.fields().get(place));
    match types {
        _ if own.is_by_hand(place) => Checker::Type,
        _ if !table.encodes_as(&own.layout) => Checker::Layout,
        // An item is within the type's range before it is sent.
        Some((ours, theirs)) if matches!(change, Update::Combine { .. }) && ours.of != theirs.of => {
            Checker::Layout
        }
        _ => Checker::Table,
    }
}

fn field_of<'d>(own: &'d Declaration, name: &str) -> Result<(u32, &'d Named), Rejection> {
    let found = own.layout.field(name).map(|(place, field)| (place as u32, field));
    found.ok_or_else(|| not_applicable(&own.def, format!("it has no field {name}")))
}

fn encoded<R: Record>(record: Option<&R>) -> Result<Option<Bytes>, RecordError> {
    Ok(record.map(Record::encode).transpose()?.map(Bytes::from))
}

pub(crate) fn combine<R: Record, E: From<RecordError> + From<Rejection>>(
    own: &Declaration,
    field: &str,
    how: Combine,
    number: Delta,
    otherwise: Option<&R>,
) -> Result<Update, E> {
    Ok(Update::Combine { field: field_of(own, field)?.0, how, number, otherwise: encoded(otherwise)? })
}

/// The change that appends the item which `item` makes for the list's type of items.
pub(crate) fn append<R: Record, E: From<RecordError> + From<Rejection>>(
    own: &Declaration,
    name: &str,
    item: impl FnOnce(&LogicalType) -> Result<Value, RecordError>,
    otherwise: Option<&R>,
) -> Result<Update, E> {
    let (field, Named { of, .. }) = field_of(own, name)?;
    let of = of.item().ok_or_else(|| not_applicable(&own.def, format!("field {name} is not a list")))?;
    let item = item(of).and_then(|item| of.encode(item));
    let item = item.map_err(|error| not_applicable(&own.def, error.within(name).to_string()))?;
    Ok(Update::Append { field, item: item.into(), otherwise: encoded(otherwise)? })
}

pub(crate) fn typed<R: Record, E: From<RecordError> + From<Rejection>>(
    own: &Declaration,
    update: &FieldUpdate<R>,
    otherwise: Option<&R>,
) -> Result<Update, E> {
    let (how, number) = match &update.how {
        FieldChange::Plus(number) => (Combine::Add, number),
        FieldChange::AtMost(number) => (Combine::Min, number),
        FieldChange::AtLeast(number) => (Combine::Max, number),
        FieldChange::Append(item) => {
            return append(own, &update.field, |of| of.parse_json(&item.to_json()?), otherwise);
        }
    };
    let number = match number {
        Value::I64(number) => Delta::Integer(*number),
        Value::F64(number) => Delta::Float(*number),
        other => {
            return Err(not_applicable(&own.def, format!("a {} is not a number", other.kind_name())).into());
        }
    };
    combine(own, &update.field, how, number, otherwise)
}

/// The change that calls a function.
pub(crate) fn call<R: Record, A: Serialize, V>(
    function: &Function<R, A, V>,
    argument: &A,
) -> Result<Update, Rejection> {
    let function = function.name().to_owned();
    match postcard::to_stdvec(argument) {
        Ok(argument) => Ok(Update::Call { function, argument: argument.into() }),
        Err(error) => Err(Rejection::Function { function, why: error.to_string() }),
    }
}
