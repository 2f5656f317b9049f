//! What valid CSV may mean otherwise. A later row can settle each of these doubts, so they are decided after the last row.

use tabularaft::schema::__private::Named;

use super::cell::{Cell, CellForm};
use super::csv_cells::{is_text, unmarked};
use super::escaped_rows::unescape;
use super::missing_words::{ESCAPED_NULL, QUOTED_EMPTY, missing_flag};
use crate::files::refusals::{Fault, Refusals};
use crate::output;

/// The cells of one kind.
#[derive(Clone, Default)]
struct Sightings {
    count: u64,
    first_line: u64,
}

impl Sightings {
    fn add(&mut self, line: u64) {
        if self.count == 0 {
            self.first_line = line;
        }
        self.count += 1;
    }

    fn note(&self, singular: &str, plural: &str) -> Option<String> {
        let subject = if self.count == 1 { singular } else { plural };
        (self.count > 0)
            .then(|| format!("{} {subject}, first in line {}", output::count(self.count), self.first_line))
    }
}

/// A word for a missing value.
#[derive(Clone)]
struct DoubtfulWord {
    word: &'static str,
    first_field: String,
    cells: Sightings,
    /// Whether its fields could take it as a value.
    may_be_value: bool,
}

#[derive(Clone, Default)]
pub(super) struct CsvDoubts {
    /// The file is read as CSV, and may be the escaped text of a database. A backslash that begins no escape rules that out.
    pub(super) may_be_escaped: bool,
    /// A file with one column is more often a dump than the text of a database, and a dump has quotes for other reasons.
    has_tabs: bool,
    escapes: Sightings,
    first_escaped_cell: String,
    words: Vec<DoubtfulWord>,
    /// The file has `\N`, and so no other word.
    has_escaped_null: bool,
    quoted_empty: Sightings,
    has_bare_cell: bool,
    has_bare_empty_cell: bool,
    spanning_cells: Sightings,
    lost_apostrophes: Sightings,
    titles: Sightings,
}

impl CsvDoubts {
    /// `is_settled` if a flag or the header says whether the file has escapes.
    pub(super) fn new(separator: Option<u8>, is_settled: bool) -> Self {
        let has_tabs = separator == Some(b'\t');
        Self { may_be_escaped: !is_settled && (has_tabs || separator.is_none()), has_tabs, ..Self::default() }
    }

    /// Notes what any cell of a named column shows about the file.
    pub(super) fn note_form(&mut self, cell: Cell<'_>, line: u64) {
        match cell.form {
            CellForm::Bare => {
                self.has_bare_cell = true;
                self.has_bare_empty_cell |= cell.content.is_empty();
            }
            CellForm::Quoted { .. } if cell.has_any_of(b"\r\n") => self.spanning_cells.add(line),
            CellForm::Null => self.has_escaped_null = true,
            _ => {}
        }
    }

    /// Notes a cell that is no missing value, and no word of `--missing`.
    pub(super) fn note_text(&mut self, cell: Cell<'_>, field: &Named, line: u64) {
        let is_marked = cell.content.starts_with(b"'") && cell.form != CellForm::Escaped;
        if is_marked && is_text(field.of.required()) && cell.text().is_some_and(|text| unmarked(text) != text)
        {
            self.lost_apostrophes.add(line);
        }

        if self.may_be_escaped && self.looks_escaped(cell) {
            if self.escapes.count == 0 {
                self.first_escaped_cell = cell.shown();
            }
            self.escapes.add(line);
        }
    }

    /// Whether the cell has backslashes that all are escapes, quotes that no spreadsheet would write, or quotes around other rows.
    fn looks_escaped(&mut self, cell: Cell<'_>) -> bool {
        if cell.is_quoted() {
            let has_rows = cell.has_any_of(b"\t") && cell.has_any_of(b"\n");
            let is_needless = !cell.content.is_empty() && !cell.has_any_of(b"\t\",;\r\n");
            return self.has_tabs && (has_rows || is_needless);
        }
        if cell.has_any_of(b"\\") {
            self.may_be_escaped = unescape(cell.content, &mut Vec::new()).is_some();
            return self.may_be_escaped;
        }
        false
    }

    pub(super) fn note_word(&mut self, word: &'static str, field: &Named, may_be_value: bool, line: u64) {
        if !self.words.iter().any(|known| known.word == word) {
            self.words.push(DoubtfulWord {
                word,
                first_field: field.name.clone(),
                cells: Sightings::default(),
                may_be_value,
            });
        }
        if let Some(known) = self.words.iter_mut().find(|known| known.word == word) {
            known.cells.add(line);
            known.may_be_value &= may_be_value;
        }
    }

    pub(super) fn note_title(&mut self, line: u64) {
        self.titles.add(line);
    }

    /// Notes `""` in an optional field, under a header that has all its names in quotes.
    pub(super) fn note_quoted_empty(&mut self, line: u64) {
        self.quoted_empty.add(line);
    }

    /// A file that quotes every cell has no other form for a missing value.
    pub(super) const fn is_quoted_empty_missing(&self) -> bool {
        !self.has_bare_cell
    }

    pub(super) fn refuse(&self, is_escaped: bool, refusals: &mut Refusals) {
        let Sightings { count, first_line } = self.escapes;
        let looks_escaped = self.may_be_escaped && count > 0;
        if looks_escaped {
            refusals.add_many(Fault::Escapes, first_line, count, || {
                format!(
                    "the cell {} has two meanings; give --escaped-tsv for the text of PostgreSQL or MySQL, which has escapes such \
                     as \\N and no quoting, or --format csv for a file with quoting and no escapes",
                    self.first_escaped_cell
                )
            });
        }
        self.refuse_words(is_escaped, looks_escaped, refusals);

        // R means empty text by such a cell, and Python may mean a missing value.
        let Sightings { count, first_line } = self.quoted_empty;
        if count > 0 && self.has_bare_cell && !self.has_bare_empty_cell {
            refusals.add_many(Fault::QuotedEmpty, first_line, count, || {
                format!(
                    "the file quotes all text, so {QUOTED_EMPTY} has two meanings; give {} if it is a missing value, or {} if \
                     it is empty text",
                    missing_flag(QUOTED_EMPTY),
                    missing_flag("")
                )
            });
        }
    }

    fn refuse_words(&self, is_escaped: bool, looks_escaped: bool, refusals: &mut Refusals) {
        // Beside `\N`, any other word is text. And `\N` itself belongs to the doubt about escapes.
        let has_null =
            self.has_escaped_null || (looks_escaped && self.words.iter().any(|it| it.word == ESCAPED_NULL));
        let is_settled = |it: &&DoubtfulWord| has_null && (it.may_be_value || it.word == ESCAPED_NULL);
        let open: Vec<_> = self.words.iter().filter(|it| !is_settled(it)).collect();
        let Some(first) = open.first() else { return };

        let found: Vec<_> =
            open.iter().map(|it| format!("field `{}` has {}", it.first_field, it.word)).collect();
        let mut flags: Vec<_> = open.iter().map(|it| missing_flag(it.word)).collect();
        // With the flag, an empty cell would become empty text.
        let (empty, null) = (missing_flag(""), missing_flag(ESCAPED_NULL));
        flags.extend(self.has_bare_empty_cell.then(|| format!("(and {empty} if an empty cell does too)")));
        let as_text = match (is_escaped, looks_escaped) {
            _ if !open.iter().all(|it| it.may_be_value) => String::new(),
            (true, _) => format!("; if none does, give {null}"),
            (_, true) => {
                format!("; if none does, give {null} with --escaped-tsv, or {empty} with --format csv")
            }
            _ => format!("; if none does, give {empty}"),
        };

        let count = open.iter().map(|it| it.cells.count).sum();
        refusals.add_many(Fault::MissingWord, first.cells.first_line, count, || {
            let (found, flags) = (found.join(", and "), flags.join(" "));
            format!("{found}; for each word that stands for a missing value, give {flags}{as_text}")
        });
    }

    /// What the user is told about a file that loads.
    pub(super) fn notes(&self) -> Vec<String> {
        let apostrophes = self.lost_apostrophes.note(
            "text has lost the apostrophe that guards a formula",
            "texts have lost the apostrophes that guard formulas",
        );
        let apostrophes = apostrophes.map(|fact| {
            format!("{fact}; that is right for a file of `dump`; from another program, export as JSON to keep such text")
        });
        let titles = self.titles.note("line was skipped as a title", "lines were skipped as titles");
        let spanning = self.spanning_cells.note("cell spans lines", "cells span lines");
        [titles, spanning, apostrophes].into_iter().flatten().collect()
    }
}
