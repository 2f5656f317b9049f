//! The records of a file, read in batches. In a batch all records match the table, or the first bad one is reported.
//! In a JSON array the items take the place of the lines.

use std::io::{self, BufRead};

use bytes::Bytes;

use super::cell::RowSource;
use super::csv_reader::CsvRecords;
use super::escaped_rows::EscapedRows;
use super::format::{Format, Head};
use super::json_array::ArrayItems;
use super::quoted_rows::QuotedRows;
use super::remarks::FileReport;
use super::source::{RecordReader, Source};
use crate::files::lines::Lines;

/// A batch is complete with this many records …
const BATCH_RECORDS: usize = 1_000;

/// … or when its encoded records reach this many bytes.
const BATCH_BYTES: usize = 1 << 20;

/// Records that are written in one request. Lines are counted from 1.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(crate) first_line: u64,
    pub(crate) last_line: u64,
    pub(crate) records: Vec<Bytes>,
    /// The line of each record.
    pub(crate) lines: Vec<u64>,
    /// Bytes of the input read so far, including earlier batches.
    pub(crate) input_bytes: u64,
}

impl Batch {
    /// The second half of the records; `None` if there is only one.
    pub(crate) fn split_off_half(&mut self) -> Option<Self> {
        let half = Some(self.records.len() / 2).filter(|half| *half > 0)?;
        let (records, lines) = (self.records.split_off(half), self.lines.split_off(half));
        let first_line = *lines.first()?;
        let last_line = std::mem::replace(&mut self.last_line, first_line - 1);
        Some(Self { first_line, last_line, records, lines, input_bytes: self.input_bytes })
    }
}

/// The first invalid line of a batch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BadLine {
    /// The first line of its batch.
    pub(crate) first_line: u64,
    pub(crate) line: u64,
    pub(crate) why: String,
}

/// Reads batches from a file.
pub(crate) struct Batches<'i> {
    source: Box<dyn Source + 'i>,
    reader: RecordReader,
    /// What the places in the file are called.
    pub(crate) unit: &'static str,
}

impl<'i> Batches<'i> {
    /// Reads the start of `input`, which shows the format if none is given.
    pub(crate) fn open(
        mut input: impl BufRead + Send + 'i,
        format: Option<Format>,
        reader: RecordReader,
    ) -> io::Result<Self> {
        let head = Head::read(&mut input)?;
        let is_escaped = reader.options.escaped_tsv;
        let format =
            format.or(is_escaped.then_some(Format::Csv)).unwrap_or_else(|| head.format(&reader.layout));
        let bytes_max = reader.text_bytes_max();
        let (source, unit): (Box<dyn Source>, _) = match format {
            Format::Ndjson => (Box::new(Lines::new(head.before(input), bytes_max)), "line"),
            Format::Json => (Box::new(ArrayItems::new(head.before(input), bytes_max)), "item"),
            Format::Csv => {
                let separator = head.separator()?;
                let rows: Box<dyn RowSource> = if is_escaped {
                    Box::new(EscapedRows::new(head.before(input), bytes_max))
                } else {
                    Box::new(QuotedRows::new(separator, head.before(input), bytes_max))
                };
                (Box::new(CsvRecords::new(rows, separator, &reader.options)), "line")
            }
        };
        Ok(Self { source, reader, unit })
    }

    /// What the user should know about the part of the file that was read.
    pub(crate) fn report(&self) -> FileReport {
        let mut report = self.source.report();
        report.warnings.extend(self.reader.skipped.warnings());
        report
    }

    /// The next batch, or nothing at the end. Empty lines are skipped.
    pub(crate) fn next(&mut self) -> Result<Option<Batch>, BadLine> {
        let first_line = self.source.number() + 1;
        let mut batch = Batch { first_line, ..Batch::default() };
        let mut bytes = 0;
        while batch.records.len() < BATCH_RECORDS && bytes < BATCH_BYTES {
            let record = self.source.next(&mut self.reader);
            let record = record.map_err(|why| BadLine { first_line, line: self.source.number(), why })?;
            let Some(record) = record else { break };
            bytes += record.len();
            batch.records.push(Bytes::from(record));
            batch.lines.push(self.source.number());
        }
        (batch.last_line, batch.input_bytes) = (self.source.number(), self.source.input_bytes());
        Ok((!batch.records.is_empty()).then_some(batch))
    }
}

#[cfg(test)]
mod tests {
    use tabularaft::schema::{FieldType, Layout, RecordShape};

    use super::*;

    fn reader() -> RecordReader {
        let shape = RecordShape::new(1, [("name", FieldType::String), ("size", FieldType::U64)]);
        RecordReader::of(Layout::of_shape(&shape).into(), 100)
    }

    fn batches(input: &str) -> Batches<'_> {
        Batches::open(input.as_bytes(), Some(Format::Ndjson), reader()).unwrap()
    }

    fn line(size: u64) -> String {
        format!("{{\"name\":\"a\",\"size\":{size}}}\n")
    }

    #[test]
    fn lines_become_batches_and_the_last_needs_no_line_break() {
        let input: String = (0..2500).map(line).collect();
        let mut batches = batches(input.trim_end());
        let mut seen = Vec::new();
        while let Some(batch) = batches.next().unwrap() {
            seen.push((batch.first_line, batch.last_line, batch.records.len()));
        }
        assert_eq!(seen, [(1, 1000, 1000), (1001, 2000, 1000), (2001, 2500, 500)]);
    }

    #[test]
    fn a_batch_is_complete_when_it_has_enough_bytes() {
        let mut reader = reader();
        reader.record_bytes_max = u32::MAX;
        let big = format!("{{\"name\":\"{}\",\"size\":1}}\n", "x".repeat(600_000));
        let input = big.repeat(3);
        let mut batches = Batches::open(input.as_bytes(), Some(Format::Ndjson), reader).unwrap();
        assert_eq!(batches.next().unwrap().unwrap().records.len(), 2);
        assert_eq!(batches.next().unwrap().unwrap().records.len(), 1);
    }

    #[test]
    fn empty_lines_count_and_are_passed_over() {
        let input = format!("\n{}  \r\n{}\n", line(1), line(2));
        let batch = batches(&input).next().unwrap().unwrap();
        assert_eq!((batch.first_line, batch.last_line, batch.records.len()), (1, 5, 2));
        assert_eq!(batch.input_bytes, input.len() as u64);
        assert!(batches("\n\n").next().unwrap().is_none());
    }

    #[test]
    fn a_bad_line_is_named_with_its_number_and_its_reason() {
        let cases = [
            ("{\"name\":\"a\"}", "size"),
            ("{\"name\":\"a\",\"size\":\"b\"}", "size"),
            ("{\"name\":\"a\",\"size\":1,\"colour\":2}", "colour"),
            ("{\"name\":\"a\",\"size\":-1}", "size"),
            ("{\"name\":\"a\",\"size\":1,\"size\":2}", "`size` is given twice"),
            ("{\"name\":\"a\",\"size\":18446744073709551617}", "18446744073709551617"),
            ("{name:a}", "with the fields name, size"),
            ("[1]", "object"),
            ("{\"name\":", "not JSON"),
            ("nonsense", "not JSON"),
        ];
        for (bad, reason) in cases {
            let good: String = (0..1002).map(line).collect();
            let input = format!("{good}{bad}\n{good}");
            let mut batches = batches(&input);
            assert_eq!(batches.next().unwrap().unwrap().records.len(), 1000);
            let refused = batches.next().unwrap_err();
            assert_eq!((refused.first_line, refused.line), (1001, 1003), "{bad}");
            assert!(refused.why.contains(reason), "{bad}: {}", refused.why);
        }
    }

    #[test]
    fn files_are_read_as_windows_writes_them_and_other_encodings_are_named() {
        for good in ["\u{feff}{}\r\n{}\r\n", "\u{feff}\r\n{}\n{}", "{}\n\u{feff}{}\n\n"] {
            let input = good.replace("{}", line(7).trim_end());
            assert_eq!(batches(&input).next().unwrap().unwrap().records.len(), 2, "{good:?}");
        }
        let utf16: Vec<u8> = line(7).encode_utf16().flat_map(u16::to_le_bytes).collect();
        let marked = [b"\xff\xfe", utf16.as_slice()].concat();
        let latin = b"{\"name\":\"\xe9\",\"size\":1}\n".to_vec();
        for (bad, why) in [(utf16, "UTF-16"), (marked, "UTF-16"), (latin, "not in UTF-8")] {
            let refused =
                Batches::open(bad.as_slice(), Some(Format::Ndjson), reader()).unwrap().next().unwrap_err();
            assert!(refused.line == 1 && refused.why.contains(why), "{refused:?}");
        }
    }

    #[test]
    fn an_oversized_record_is_a_bad_line() {
        let input = format!("{{\"name\":\"{}\",\"size\":1}}", "x".repeat(101));
        let refused = batches(&input).next().unwrap_err();
        assert!(refused.why.contains("the limit is 100"), "{}", refused.why);
    }

    #[test]
    fn a_line_without_an_end_does_not_fill_the_memory() {
        let endless = std::io::BufReader::new(std::io::repeat(b'x'));
        let refused = Batches::open(endless, Some(Format::Ndjson), reader()).unwrap().next().unwrap_err();
        assert!(refused.why.contains("longer than"), "{}", refused.why);
    }

    #[test]
    fn a_reason_names_the_column_and_no_line_of_its_own() {
        let refused = batches("{\"name\": x}").next().unwrap_err();
        assert!(refused.why.contains("column 10") && !refused.why.contains("at line"), "{}", refused.why);
    }
}
