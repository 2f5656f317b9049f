//! The row of CSV that names the fields, and the style that it shows for the other rows.

use std::collections::BTreeSet;

use tabularaft::schema::Layout;

use super::cell::{Cell, CellForm, Row, shown};
use super::column_names::field_of;
use super::export_advice;
use super::record_reader::RecordReader;
use crate::files::refusals::{Fault, Refusals, Stop};
use crate::files::text_file::BYTE_ORDER_MARK;

#[derive(Clone)]
pub(super) struct Header {
    pub(super) columns: Vec<Column>,
    /// The number of columns up to the last one that has a name.
    pub(super) named_columns: usize,
    /// A program that quotes every name may quote a missing value too.
    pub(super) is_quoted: bool,
    /// A space follows a separator.
    pub(super) is_spaced: bool,
}

#[derive(Clone)]
pub(super) struct Column {
    pub(super) role: ColumnRole,
    name: String,
    /// Spaces that stand beside the name are no part of the column's text either.
    has_space_before: bool,
    has_space_after: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ColumnRole {
    /// With the place of the field.
    Field(usize),
    Skipped,
    Unnamed,
}

impl Header {
    pub(super) fn read(row: &Row, reader: &mut RecordReader, refusals: &mut Refusals) -> Result<Self, Stop> {
        let names: Vec<_> = row.cells().map(name_in).collect::<Option<_>>().ok_or(Stop::NotText(row.line))?;
        let layout = &reader.layout;
        if !names.iter().any(|name| field_of(layout, name).is_some()) {
            return Err(Stop::At(row.line, no_header(&names, reader)));
        }

        let skipped = reader.skipped.in_header(&names, row.line, layout);
        let is_spaced = row.cells().skip(1).any(follows_space);
        let mut columns: Vec<Column> = Vec::new();
        for (at, (cell, name)) in row.cells().zip(names).enumerate() {
            let role = match field_of(layout, name).map(|(place, _)| ColumnRole::Field(place)) {
                _ if skipped.iter().any(|skipped| skipped == name) => ColumnRole::Skipped,
                None if name.is_empty() => ColumnRole::Unnamed,
                None => {
                    refusals.add(Fault::UnknownColumn(at), row.line, || {
                        let fields = reader.field_names();
                        format!("there is no field {}; the fields are {fields}; --skip-column leaves a column out", shown(name))
                    });
                    ColumnRole::Skipped
                }
                Some(role) if columns.iter().any(|column| column.role == role) => {
                    return Err(Stop::At(row.line, format!("the column {} occurs twice", shown(name))));
                }
                Some(role) => role,
            };
            columns.push(Column {
                role,
                name: name.to_owned(),
                has_space_before: follows_space(cell),
                has_space_after: is_spaced && cell.content.ends_with(b" "),
            });
        }

        let is_named = |column: &Column| column.role != ColumnRole::Unnamed;
        Ok(Self {
            named_columns: columns.iter().rposition(is_named).map_or(0, |last| last + 1),
            is_quoted: row.cells().all(|cell| cell.is_quoted() || cell.is_blank()),
            is_spaced,
            columns,
        })
    }

    /// Whether most of the row's cells name fields, as in the header of a second file that was joined to the first.
    pub(super) fn may_be_followed_by(&self, row: &Row, layout: &Layout) -> bool {
        let is_name =
            |name| field_of(layout, name).is_some() || self.columns.iter().any(|column| column.name == name);
        let first = row.cells().find(|cell| !cell.content.is_empty());
        let fields = self.columns.iter().filter(|column| matches!(column.role, ColumnRole::Field(_))).count();
        first.and_then(name_in).is_some_and(is_name) && 2 * named_fields(row, layout) > fields
    }

    /// No program writes a header with quotes around only its first name. So a dump writes a record in this way.
    pub(super) fn is_quoted_as_record(&self, row: &Row) -> bool {
        let is_mixed =
            if row.len() == 1 { !self.is_quoted } else { !row.cells().all(|cell| cell.is_quoted()) };
        row.cells().find(|cell| !cell.content.is_empty()).is_some_and(|first| first.is_quoted()) && is_mixed
    }
}

/// How many different fields the row names.
pub(super) fn named_fields(row: &Row, layout: &Layout) -> usize {
    let places = row.cells().filter_map(|cell| Some(field_of(layout, name_in(cell)?)?.0));
    places.collect::<BTreeSet<_>>().len()
}

impl Column {
    /// The cell without the spaces that belong to the style of the file.
    pub(super) fn trimmed<'r>(&self, mut cell: Cell<'r>) -> Cell<'r> {
        if cell.form == CellForm::Bare && self.has_space_before {
            cell.content = cell.content.trim_ascii_start();
        }
        if cell.form == CellForm::Bare && self.has_space_after {
            cell.content = cell.content.trim_ascii_end();
        }
        cell
    }
}

/// Whether the row begins a file of its own. A dump quotes text that begins with the mark.
pub(super) fn has_mark(row: &Row) -> bool {
    row.cells()
        .next()
        .is_some_and(|cell| !cell.is_quoted() && cell.content.starts_with(BYTE_ORDER_MARK.as_bytes()))
}

/// After a byte-order mark, the parser takes quotes for content.
fn name_in(cell: Cell<'_>) -> Option<&str> {
    let text = cell.text()?;
    Some(text.strip_prefix(BYTE_ORDER_MARK).map_or(text, |name| name.trim_matches('"')).trim())
}

fn follows_space(cell: Cell<'_>) -> bool {
    match cell.form {
        CellForm::Quoted { follows_space } => follows_space,
        form => form == CellForm::Bare && cell.content.starts_with(b" "),
    }
}

fn no_header(names: &[&str], reader: &RecordReader) -> String {
    let first = names.first().copied().unwrap_or_default();
    format!(
        "the file begins with {}, and no row names a field; CSV needs a header with the fields, which are {}, and JSON begins \
         with `{{` or `[`; {}",
        shown(first),
        reader.field_names(),
        export_advice::for_json_line(first).unwrap_or(export_advice::HEADER)
    )
}
