//! The start of a file shows its format, and where the header of CSV stands.

use std::io::{BufRead, Cursor, Read as _};

use tabularaft::schema::Layout;

use super::cell::{Row, RowSource as _};
use super::csv_header::named_fields;
use super::format::Format;
use super::quoted_rows::QuotedRows;
use crate::files::refusals::Stop;

const SEPARATORS: [u8; 3] = [b',', b';', b'\t'];
const HEAD_BYTES_MAX: u64 = 1 << 16;
/// The header stands among this many lines that are not blank.
const HEAD_LINES_MAX: usize = 100;

pub(super) struct Head(Vec<u8>);

/// A line that is not blank.
#[derive(Clone, Copy)]
pub(super) struct HeadLine<'h> {
    pub(super) text: &'h [u8],
    /// Counted from 1.
    pub(super) number: u64,
    offset: usize,
}

impl Head {
    pub(super) fn read(input: &mut impl BufRead) -> Result<Self, Stop> {
        let mut head = Self(Vec::new());
        input.take(HEAD_BYTES_MAX).read_to_end(&mut head.0)?;
        // Such as a workbook, or UTF-16 without its mark.
        let binary = head.lines().next().filter(|line| line.text.contains(&0)).map(|line| line.number);
        binary.map_or(Ok(head), |line| Err(Stop::NotText(line)))
    }

    /// A title such as `[2026] report` begins no array of records.
    pub(super) fn format(&self) -> Format {
        match self.0.trim_ascii_start() {
            [b'[', items @ ..]
                if items.trim_ascii_start().first().is_none_or(|next| b"{[]".contains(next)) =>
            {
                Format::Json
            }
            [b'{', ..] | [] => Format::Ndjson,
            _ => Format::Csv,
        }
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = HeadLine<'_>> {
        let (mut offset, mut number) = (0, 1);
        let lines = self.0.split_inclusive(|byte| b"\r\n".contains(byte)).map(move |text| {
            let line = HeadLine { text, number, offset };
            offset += text.len();
            number += u64::from(!(text.ends_with(b"\r") && self.0.get(offset) == Some(&b'\n')));
            line
        });
        lines.filter(|line| !line.text.trim_ascii().is_empty()).take(HEAD_LINES_MAX)
    }

    /// The first line that names two fields. A line that is one name alone is the header of a single column, unless it stands
    /// directly above such a line. `None` if the file is blank.
    pub(super) fn header(&self, layout: &Layout) -> Option<HeadLine<'_>> {
        let lines: Vec<_> = self.lines().map(|line| (line, line.named_fields(layout))).collect();
        let names_two = |at: usize| lines.get(at).is_some_and(|(_, named)| *named >= 2);
        let is_header = |(at, (line, named)): &(usize, &(HeadLine<'_>, usize))| {
            names_two(*at) || (*named == 1 && line.separator().is_none() && !names_two(at + 1))
        };

        let header = lines.iter().enumerate().find(is_header).map(|(_, header)| header);
        header
            .or_else(|| lines.iter().find(|(_, named)| *named == 1))
            .or(lines.first())
            .map(|(line, _)| *line)
    }

    /// The file from this line on.
    pub(super) fn from<R: BufRead>(&self, line: Option<HeadLine<'_>>, rest: R) -> impl BufRead + use<R> {
        let start = line.map_or(0, |line| line.offset);
        Cursor::new(self.0.get(start..).unwrap_or_default().to_vec()).chain(rest)
    }
}

impl HeadLine<'_> {
    /// The first separator outside of quotes. A file with one column has none.
    pub(super) fn separator(&self) -> Option<u8> {
        let mut outside_quotes = self.text.split(|byte| *byte == b'"').step_by(2).flatten();
        outside_quotes.find(|byte| SEPARATORS.contains(byte)).copied()
    }

    fn named_fields(&self, layout: &Layout) -> usize {
        let mut row = Row::default();
        // The cells before a faulty quote count too, so that such a header gets its own message.
        let _ = QuotedRows::new(self.separator(), self.text, 1, u64::MAX).read(&mut row, true);
        named_fields(&row, layout)
    }
}
