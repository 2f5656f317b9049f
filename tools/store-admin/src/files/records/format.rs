//! The formats of files of records, and how the start of a file shows its format.

use std::io::{self, BufRead, Cursor, Read as _};

use clap::ValueEnum;
use tabularaft::internal::text_file;
use tabularaft::schema::Layout;

use super::column_names::field_of;

pub(super) const BYTE_ORDER_MARK: &str = "\u{feff}";
const SEPARATORS: [u8; 3] = [b',', b';', b'\t'];
const HEAD_BYTES_MAX: usize = 1 << 16;

/// The first bytes of files that are no text, each with the way out.
const FOREIGN_FILES: [(&[u8], &str); 3] = [
    (
        b"PK\x03\x04",
        "the file is a spreadsheet (.xlsx, .ods) or a zip archive; in your spreadsheet program choose \
         File > Save As > \"CSV UTF-8\", or unpack the archive",
    ),
    (
        b"\xd0\xcf\x11\xe0",
        "the file is a spreadsheet (.xls); in your spreadsheet program choose File > Save As > \"CSV UTF-8\"",
    ),
    (
        b"SQLite format 3\0",
        "the file is a SQLite database; export a table with `sqlite3 -json FILE 'select * from TABLE'`",
    ),
];

/// `--format`
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// One JSON object per line
    Ndjson,
    /// One JSON array of objects
    Json,
    /// A row with the names of the fields, then a row for each record
    Csv,
}

/// The start of a file, to the end of its first line that is not blank.
pub(super) struct Head(Vec<u8>);

impl Head {
    pub(super) fn read(input: &mut impl BufRead) -> io::Result<Self> {
        let mut head = Self(Vec::new());
        while head.0.len() < HEAD_BYTES_MAX && !head.content().iter().any(|byte| b"\r\n{".contains(byte)) {
            let next = input.fill_buf()?;
            if next.is_empty() {
                break;
            }
            let length = next.len();
            head.0.extend_from_slice(next);
            input.consume(length);
        }
        match FOREIGN_FILES.iter().find(|(start, _)| head.0.starts_with(start)) {
            Some((_, why)) => Err(io::Error::other(*why)),
            None => Ok(head),
        }
    }

    fn content(&self) -> &[u8] {
        self.0.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(&self.0).trim_ascii_start()
    }

    fn first_line(&self) -> &[u8] {
        self.content().split(|byte| b"\r\n".contains(byte)).next().unwrap_or_default()
    }

    /// CSV begins with a row that has a separator or is the name of a field.
    pub(super) fn format(&self, layout: &Layout) -> Format {
        let line = self.first_line();
        match line.first() {
            Some(b'[') => Format::Json,
            Some(b'{') | None => Format::Ndjson,
            _ if line.iter().any(|byte| SEPARATORS.contains(byte)) && !line.contains(&b'{') => Format::Csv,
            _ if field_of(layout, String::from_utf8_lossy(line).trim_matches('"')).is_some() => Format::Csv,
            _ => Format::Ndjson,
        }
    }

    /// The first separator outside of quotes. A file with one column has none.
    ///
    /// # Errors
    /// The file is compressed or in UTF-16.
    pub(super) fn separator(&self) -> io::Result<Option<u8>> {
        text_file::decode(self.0.get(..2).unwrap_or_default(), 2)?;
        let mut outside_quotes = self.first_line().split(|byte| *byte == b'"').step_by(2).flatten();
        Ok(outside_quotes.find(|byte| SEPARATORS.contains(byte)).copied())
    }

    /// The whole file, without its byte-order mark.
    pub(super) fn before<R: BufRead>(self, rest: R) -> impl BufRead + use<R> {
        let skipped = if self.0.starts_with(BYTE_ORDER_MARK.as_bytes()) { BYTE_ORDER_MARK.len() } else { 0 };
        let mut head = Cursor::new(self.0);
        head.set_position(skipped as u64);
        head.chain(rest)
    }
}
