//! The value of a field as the text of a CSV cell, and back. The field's type decides what a cell means.

use serde_json::Value as Json;
use tabularaft::schema::__private::{LogicalType, Named};
use tabularaft::schema::{FieldType, Layout, RecordError, Value};

/// Before the text of a cell, it keeps a spreadsheet from running the text as a formula.
pub(super) const TEXT_MARK: char = '\'';

/// Whether text gets a mark. Text that looks marked gets one more, so that reading can always take one away.
fn needs_mark(text: &str) -> bool {
    let text = text.trim_start_matches(TEXT_MARK);
    text.trim().is_empty()
        || text.starts_with(['\t', '\r', '\n'])
        || text.trim_start().starts_with(['=', '+', '-', '@'])
}

pub(super) fn marked(text: &str) -> String {
    if needs_mark(text) { format!("{TEXT_MARK}{text}") } else { text.to_owned() }
}

fn unmarked(cell: &str) -> &str {
    cell.strip_prefix(TEXT_MARK).filter(|text| needs_mark(text)).unwrap_or(cell)
}

/// The field that a cell of the first row names, with any case and with blanks around it. A space or a hyphen may stand
/// for an underscore.
pub(super) fn field_of<'l>(layout: &'l Layout, cell: &str) -> Option<&'l Named> {
    let name = unmarked(cell.trim());
    let spellings = [name.to_owned(), name.replace([' ', '-'], "_")];
    layout.field(name).map(|(_, field)| field).or_else(|| {
        spellings
            .iter()
            .find_map(|name| layout.fields().iter().find(|field| field.name.eq_ignore_ascii_case(name)))
    })
}

pub(super) fn is_number(of: &LogicalType) -> bool {
    matches!(of.required(), LogicalType::Integer(_) | LogicalType::F32 | LogicalType::F64)
}

/// A missing value is an empty cell. So is empty text, unless the field is optional.
pub(super) fn to_cell(of: &LogicalType, value: &Value) -> Result<String, RecordError> {
    if value.is_null() {
        return Ok(String::new());
    }
    let text = of.required().to_text(value)?;
    Ok(if is_number(of) || (text.is_empty() && of.required() == of) { text } else { marked(&text) })
}

/// The JSON form of a cell; `None` if the cell gives no value.
pub(super) fn from_cell(of: &LogicalType, cell: &str) -> Result<Option<Json>, RecordError> {
    let required = of.required();
    let is_text = matches!(required, LogicalType::String | LogicalType::Char);
    let cell = if is_text { cell } else { cell.trim() };
    let text = match required.stored() {
        _ if cell.is_empty() && required != of => return Ok(Some(Json::Null)),
        _ if cell.is_empty() && !matches!(of, LogicalType::String | LogicalType::Bytes) => return Ok(None),
        FieldType::Bool => cell.to_ascii_lowercase(),
        _ => unmarked(cell).to_owned(),
    };
    required.to_json(&required.parse_text(&text)?).map(Some)
}

/// One row, separated by commas. Cells with the separators of other regions are quoted too.
pub(super) fn row(cells: &[String]) -> String {
    let quoted = |cell: &String| match cell.contains([',', ';', '\t', '"', '\r', '\n']) {
        true => format!("\"{}\"", cell.replace('"', "\"\"")),
        false => cell.clone(),
    };
    cells.iter().map(quoted).collect::<Vec<_>>().join(",")
}
