//! The value of a field as the text of a CSV cell, and back. The field's type decides what a cell means.

use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::{RecordError, Value};

use super::exported_values::in_own_form;

/// Before the text of a cell, it keeps a spreadsheet from running the text as a formula.
pub(super) const TEXT_MARK: char = '\'';

/// Whether text gets a mark. Text that looks marked gets one more, so that reading can always take one away.
pub(super) fn needs_mark(text: &str) -> bool {
    let text = text.trim_start_matches(TEXT_MARK);
    text.trim().is_empty()
        || text.starts_with(['\t', '\r', '\n'])
        || text.trim_start().starts_with(['=', '+', '-', '@'])
}

pub(super) fn unmarked(cell: &str) -> &str {
    cell.strip_prefix(TEXT_MARK).filter(|text| needs_mark(text)).unwrap_or(cell)
}

/// Whether empty text is a value of the type.
pub(super) const fn may_be_empty(of: &LogicalType) -> bool {
    matches!(of, LogicalType::String | LogicalType::Bytes)
}

pub(super) fn is_number(of: &LogicalType) -> bool {
    matches!(of.required(), LogicalType::Integer(_) | LogicalType::F32 | LogicalType::F64)
}

/// The stored value of a cell; `None` if the cell gives no value.
pub(super) fn from_cell(of: &LogicalType, cell: &str) -> Result<Option<Value>, RecordError> {
    let required = of.required();
    let is_optional = matches!(of, LogicalType::Optional(_));
    let cell = if is_text(required) { cell } else { cell.trim() };
    match cell {
        "" if is_optional => Ok(Some(Value::Null)),
        "" if !may_be_empty(of) => Ok(None),
        // Base64 has no apostrophe, and a dump puts one before base64 that looks hexadecimal.
        _ if is_binary(required) => {
            from_text(required, cell.strip_prefix(TEXT_MARK).unwrap_or(cell)).map(Some)
        }
        _ => from_text(required, unmarked(cell)).map(Some),
    }
}

/// The stored value of text in the type's own form, or else in a form of other programs.
pub(super) fn from_text(of: &LogicalType, text: &str) -> Result<Value, RecordError> {
    if matches!(of, LogicalType::String) {
        return Ok(Value::String(text.to_owned()));
    }
    of.parse_text(text).or_else(|error| of.parse_text(&in_own_form(of, text).ok_or(error)?))
}

pub(super) const fn is_text(of: &LogicalType) -> bool {
    matches!(of, LogicalType::String | LogicalType::Char)
}

pub(super) const fn is_binary(of: &LogicalType) -> bool {
    matches!(of, LogicalType::Bytes | LogicalType::ByteArray(_))
}

pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}
