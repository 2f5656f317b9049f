//! Lines of JSON text, of bounded length.

use std::io::{BufRead, Read};

/// JSON is longer than the encoded record: escapes take six times the bytes, and field names are added.
const LINE_BYTES_PER_RECORD_BYTE: u64 = 8;

/// Bytes that a line may have beyond that.
const LINE_BYTES_FIXED: u64 = 1 << 16;

/// No record of any table is larger, since no request is.
pub(crate) const RECORD_BYTES_MAX: u32 = 18 * 1024 * 1024;

/// The line of a JSON text is always 1 here; the caller knows the line of the file.
pub(crate) fn without_line(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    match text.strip_suffix(&place) {
        Some(what) => format!("{what} at column {}", error.column()),
        None => text,
    }
}

/// The longest line that a record of this many bytes needs.
pub(crate) fn line_bytes_max(record_bytes_max: u32) -> u64 {
    u64::from(record_bytes_max.min(RECORD_BYTES_MAX)) * LINE_BYTES_PER_RECORD_BYTE + LINE_BYTES_FIXED
}

/// Lines of bounded length, counted from 1. Empty ones are skipped.
pub(crate) struct Lines<R> {
    input: R,
    bytes_max: u64,
    /// The number of the line that was read last.
    pub(crate) line: u64,
    /// Bytes read so far.
    pub(crate) input_bytes: u64,
    buffer: Vec<u8>,
}

impl<R: BufRead> Lines<R> {
    pub(crate) fn new(input: R, bytes_max: u64) -> Self {
        Self { input, bytes_max, line: 0, input_bytes: 0, buffer: Vec::new() }
    }

    /// The next line that is not empty, without white space around it; nothing at the end.
    pub(crate) fn next(&mut self) -> Result<Option<&[u8]>, String> {
        while self.read_line()? {
            let is_empty = matches!(self.buffer.trim_ascii(), b"" | b"\xef\xbb\xbf");
            if !is_empty {
                return Ok(Some(self.buffer.trim_ascii()));
            }
        }
        Ok(None)
    }

    /// Reads a line into the buffer; false at the end. A line without an end does not exhaust memory.
    fn read_line(&mut self) -> Result<bool, String> {
        let limit = self.bytes_max;
        self.buffer.clear();
        self.line += 1;
        let read = Read::by_ref(&mut self.input).take(limit + 1).read_until(b'\n', &mut self.buffer);
        let read = read.map_err(|error| format!("cannot be read: {error}"))? as u64;
        self.input_bytes += read;
        if read == 0 {
            self.line -= 1;
        }
        if read > limit {
            return Err(format!(
                "the line is longer than {limit} bytes, which is more than any record needs"
            ));
        }
        Ok(read > 0)
    }
}
