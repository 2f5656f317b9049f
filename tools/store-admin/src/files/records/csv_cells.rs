//! The value of a field as the text of a CSV cell, and back. The field's type decides what a cell means.

use serde_json::Value as Json;
use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::RecordError;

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

/// The JSON form of a cell; `None` if the cell gives no value.
pub(super) fn from_cell(of: &LogicalType, cell: &str) -> Result<Option<Json>, RecordError> {
    let required = of.required();
    let is_text = matches!(required, LogicalType::String | LogicalType::Char);
    let cell = if is_text { cell } else { cell.trim() };
    match cell {
        "" if required != of => Ok(Some(Json::Null)),
        "" if !may_be_empty(of) => Ok(None),
        _ => from_text(required, unmarked(cell)).map(Some),
    }
}

/// The JSON form of text in the type's own form, or else in a form of other programs.
pub(super) fn from_text(of: &LogicalType, text: &str) -> Result<Json, RecordError> {
    let value = of.parse_text(text).or_else(|error| of.parse_text(&in_own_form(of, text).ok_or(error)?))?;
    of.to_json(&value)
}

pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}
