//! The value of a column in a record. Plain text and integers are written as they lie in the record.

use serde_json::Value as Json;
use tabularaft::schema::__private::{FieldPath, FieldValue, LogicalType};
use tabularaft::schema::{RecordError, Value};

use super::byte_forms::looks_like_digest;
use super::csv_cells::is_binary;

pub(super) enum ColumnValue<'r> {
    Text(&'r str),
    Unsigned(u64),
    Signed(i64),
    /// A stored value, of which only the column's type knows the readable form.
    Other(Value),
}

impl<'r> ColumnValue<'r> {
    /// `fields` are all fields of the record.
    pub(super) fn of(column: &FieldPath, fields: &[FieldValue<'r>]) -> Result<Self, RecordError> {
        let Some(field) = fields.get(column.first_field()) else { return Ok(Self::Other(Value::Null)) };
        let whole_type = column.is_whole_field().then(|| column.of().required());

        Ok(match (whole_type, field) {
            (Some(LogicalType::String), FieldValue::Text(text)) => Self::Text(text),
            (Some(LogicalType::Integer(_)), FieldValue::Owned(Value::U64(number))) => Self::Unsigned(*number),
            (Some(LogicalType::Integer(_)), FieldValue::Owned(Value::I64(number))) => Self::Signed(*number),
            (Some(_), _) => Self::Other(field.to_value().into_owned()),
            (None, _) => Self::Other(column.value(&field.to_value())?.into_owned()),
        })
    }

    /// Appends the value in JSON.
    pub(super) fn append_json(&self, of: &LogicalType, line: &mut Vec<u8>) -> Result<(), RecordError> {
        let written = match self {
            Self::Text(text) => serde_json::to_writer(line, text),
            Self::Unsigned(number) => serde_json::to_writer(line, number),
            Self::Signed(number) => serde_json::to_writer(line, number),
            Self::Other(value) => match of.to_json(value)? {
                // Every reader of JSON reads the same string, and `load` sees that the string is not hexadecimal.
                Json::String(base64) if is_binary(of.required()) && looks_like_digest(&base64) => {
                    let escaped: String =
                        base64.bytes().take(1).map(|first| format!("\\u{first:04x}")).collect();
                    line.extend(format!("\"{escaped}{}\"", base64.get(1..).unwrap_or_default()).bytes());
                    Ok(())
                }
                json => serde_json::to_writer(line, &json),
            },
        };
        written.expect("a vector takes any JSON");
        Ok(())
    }
}
