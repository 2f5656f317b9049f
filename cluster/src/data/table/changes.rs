//! Changes of single fields as requests, for tables and for transactions.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_engine::base::payload;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::functions::Function;
use tabularaft_engine::write::{Changed, Combine, Delta, Rejection, Update, appendix, not_applicable};
use tabularaft_schema::__private::{Declaration, FieldChange, FieldPath, LogicalType};
use tabularaft_schema::{FieldUpdate, Layout, Record, RecordError, TableDef, Value};
use tabularaft_store::OpResult;

use super::write::write_error;
use crate::data::transaction::{TransactionError, TxError};

/// Who knows whether the record type can hold the outcome of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checker {
    /// The table has the ranges of the type.
    Table,
    /// The layout of the type is narrower than the table's, the table has none, or the change is at a path inside a field.
    Layout,
    /// Only decoding tells, because the field's type implements `FieldShape` by hand.
    Type,
}

pub(crate) fn checker(own: &Declaration, table: &Layout, change: &Update) -> Checker {
    let place = match change {
        Update::Combine { field, .. } | Update::Append { field, .. } => *field as usize,
        Update::CombineAt { path, .. } | Update::AppendAt { path, .. } => {
            let is_by_hand = own.layout.path(path).is_ok_and(|path| own.is_by_hand(path.first_field()));
            return if is_by_hand { Checker::Type } else { Checker::Layout };
        }
        Update::Call { .. } => return Checker::Table,
    };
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

fn path_of(own: &Declaration, name: &str) -> Result<FieldPath, Rejection> {
    own.layout.path(name).map_err(|_| not_applicable(&own.def, format!("it has no field {name}")))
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
    let otherwise = encoded(otherwise)?;
    Ok(match own.layout.field(field) {
        Some((place, _)) => Update::Combine { field: place as u32, how, number, otherwise },
        None => Update::CombineAt { path: path_of(own, field)?.name().to_owned(), how, number, otherwise },
    })
}

/// The change that appends the item which `item` makes for the list's type of items.
pub(crate) fn append<R: Record, E: From<RecordError> + From<Rejection>>(
    own: &Declaration,
    name: &str,
    item: impl FnOnce(&LogicalType) -> Result<Value, RecordError>,
    otherwise: Option<&R>,
) -> Result<Update, E> {
    let path = path_of(own, name)?;
    let of =
        appendix(path.of()).ok_or_else(|| not_applicable(&own.def, format!("field {name} is not a list")))?;
    let item = item(of).and_then(|item| of.encode(item));
    let item = item.map_err(|error| not_applicable(&own.def, error.within(name).to_string()))?;
    let otherwise = encoded(otherwise)?;
    Ok(match own.layout.field(name).filter(|(_, field)| field.of.item().is_some()) {
        Some((place, _)) => Update::Append { field: place as u32, item: item.into(), otherwise },
        None => Update::AppendAt { path: name.to_owned(), item: item.into(), otherwise },
    })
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
    match payload::encode(argument) {
        Ok(argument) => Ok(Update::Call { function, argument: argument.into() }),
        Err(why) => Err(Rejection::Function { function, why: format!("its argument cannot be sent: {why}") }),
    }
}

/// What a function has returned.
pub(crate) fn returned<V: DeserializeOwned>(result: Option<OpResult>) -> Result<V, WriteError> {
    let value = match result {
        Some(OpResult::Value(value)) => value,
        _ => Bytes::new(),
    };
    // The call has happened, but its result is lost: any other error would mean that it had not happened.
    let lost = |why| WriteError::Unknown { why: format!("what the function returned cannot be read: {why}") };
    payload::decode(&value).map_err(lost)
}

/// A change that the caller computes, because only it can check the outcome. The records are in the table's shape.
pub(crate) fn computed<R: Record>(
    def: &TableDef,
    layout: &Layout,
    key: &[u8],
    change: &Update,
    before: Option<&Bytes>,
) -> Result<(Option<Bytes>, OpResult), Rejection> {
    let Changed { after, result, .. } = change.apply_as(def, layout, Layout::of::<R>(), before)?;
    let changed = after.as_ref().map(|value| layout.decode::<R>(def, value)).transpose();
    if changed
        .map_err(|error| not_applicable(def, error))?
        .is_some_and(|changed| changed.key().as_bytes() != key)
    {
        return Err(not_applicable(def, "the change makes a record with another key"));
    }
    Ok((after, result))
}

/// Why a change has failed that the caller has computed in a transaction.
pub(crate) fn failed_change(def: &TableDef, error: TransactionError) -> WriteError {
    match error {
        TransactionError::Write(error) => error,
        TransactionError::Closure(TxError::Read(error)) => write_error(error),
        TransactionError::Closure(TxError::Refused(rejection)) => rejection.into(),
        TransactionError::Closure(TxError::Record(error)) => error.into(),
        other => not_applicable(def, other).into(),
    }
}
