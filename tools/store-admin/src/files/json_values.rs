//! The JSON values of a file, one at a time: one in each line, each across several lines, or as the items of an array.

use std::io::Read;

use serde_json::Deserializer;
use serde_json::value::RawValue;

use super::refusals::Stop;
use super::text_file::BYTE_ORDER_MARK;

/// JSON is longer than the encoded record: escapes take six times the bytes, and field names are added.
const TEXT_BYTES_PER_RECORD_BYTE: u64 = 8;
/// Bytes that the text of a record may have beyond that.
const TEXT_BYTES_FIXED: u64 = 1 << 16;
/// No record of any table is larger, since no request is.
pub(crate) const RECORD_BYTES_MAX: u32 = 18 * 1024 * 1024;
const READ_BYTES_MIN: usize = 256 << 10;

/// The longest text that a record of this many bytes needs.
pub(crate) fn text_bytes_max(record_bytes_max: u32) -> u64 {
    u64::from(record_bytes_max.min(RECORD_BYTES_MAX)) * TEXT_BYTES_PER_RECORD_BYTE + TEXT_BYTES_FIXED
}

/// The fault of a row or a value that is past [`text_bytes_max`].
pub(crate) fn too_long(bytes_max: u64) -> String {
    format!("longer than {bytes_max} bytes, which is more than any record needs")
}

/// The library counts lines from the start of the value; the caller knows the line of the file.
pub(crate) fn without_line(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    match text.strip_suffix(&place) {
        Some(what) => format!("{what} at column {}", error.column()),
        None => text,
    }
}

/// The line breaks in a text.
fn line_breaks(text: &[u8]) -> u64 {
    text.iter().filter(|byte| **byte == b'\n').count() as u64
}

pub(crate) struct JsonValues<R> {
    input: R,
    bytes_max: u64,
    /// Whether values are numbered as items, and not by their lines.
    counts_items: bool,
    buffer: Vec<u8>,
    /// Where the unread part of the buffer begins, and its line.
    start: usize,
    line: u64,
    items: u64,
    is_in_array: bool,
    has_ended: bool,
}

/// Why the text before the reader is no value.
pub(crate) enum NoValue {
    Stop(Stop),
    /// With the number of the line or the item, the cause, and the start of the text.
    Malformed(u64, String, String),
}

impl<R: Read> JsonValues<R> {
    pub(crate) const fn new(input: R, bytes_max: u64, counts_items: bool) -> Self {
        Self {
            input,
            bytes_max,
            counts_items,
            buffer: Vec::new(),
            start: 0,
            line: 1,
            items: 0,
            is_in_array: false,
            has_ended: false,
        }
    }

    /// Shows the number and the text of each value to `take`, until that fails. Returns the last line.
    pub(crate) fn each(
        mut self,
        mut take: impl FnMut(u64, &str) -> Result<(), Stop>,
    ) -> Result<u64, NoValue> {
        loop {
            self.skip_between_values();
            let unread = self.buffer.get(self.start..).unwrap_or_default();
            let number = if self.counts_items { self.items + 1 } else { self.line };
            // The end of the buffer may have cut a byte-order mark.
            let is_short = unread.len() < BYTE_ORDER_MARK.len() && !self.has_ended;

            match Deserializer::from_slice(unread).into_iter::<&RawValue>().next() {
                Some(Ok(value)) if value.get().len() as u64 <= self.bytes_max && !is_short => {
                    take(number, value.get()).map_err(NoValue::Stop)?;
                    self.line += line_breaks(value.get().as_bytes());
                    self.start += value.get().len();
                    self.items += 1;
                }
                Some(Err(error)) if !is_short && !is_cut(&error, unread, self.has_ended) => {
                    return Err(self.malformed(number, &error, unread));
                }
                _ if unread.len() as u64 > self.bytes_max => {
                    let why = format!("it is {}", too_long(self.bytes_max));
                    return Err(NoValue::Malformed(number, why, start_of(unread)));
                }
                _ if !self.has_ended => self.read_more().map_err(NoValue::Stop)?,
                _ if self.is_in_array => {
                    let why = "the file ends inside the array: it was cut short".to_owned();
                    return Err(NoValue::Stop(Stop::At(number, why)));
                }
                _ => return Ok(self.line),
            }
        }
    }

    /// Files that were joined have several arrays, or byte-order marks between their values.
    fn skip_between_values(&mut self) {
        loop {
            let unread = self.buffer.get(self.start..).unwrap_or_default();
            match unread.first() {
                Some(b'\n') => self.line += 1,
                Some(b' ' | b'\t' | b'\r') => {}
                Some(b',') if self.is_in_array => {}
                Some(b'[') if !self.is_in_array => self.is_in_array = true,
                Some(b']') if self.is_in_array => self.is_in_array = false,
                _ if unread.starts_with(BYTE_ORDER_MARK.as_bytes()) => {
                    self.start += BYTE_ORDER_MARK.len() - 1
                }
                _ => return,
            }
            self.start += 1;
        }
    }

    /// It doubles an incomplete value, which is then parsed again from its start.
    fn read_more(&mut self) -> Result<(), Stop> {
        self.buffer.drain(..std::mem::take(&mut self.start));
        let room = (self.bytes_max + 1).saturating_sub(self.buffer.len() as u64);
        let wanted = (self.buffer.len() as u64).min(room).max(READ_BYTES_MIN as u64);
        self.has_ended = (self.input.by_ref().take(wanted).read_to_end(&mut self.buffer)? as u64) < wanted;
        Ok(())
    }

    fn malformed(&self, number: u64, error: &serde_json::Error, unread: &[u8]) -> NoValue {
        if let Err(invalid) = str::from_utf8(unread)
            && invalid.error_len().is_some()
        {
            let valid = unread.get(..invalid.valid_up_to()).unwrap_or_default();
            return NoValue::Stop(Stop::NotText(self.line + line_breaks(valid)));
        }

        let place = match self.line + error.line().saturating_sub(1) as u64 {
            line if line == number && !self.counts_items => String::new(),
            line => format!(" of line {line}"),
        };
        let why = match error.is_eof() {
            true => "not JSON: the file ends inside the value: it was cut short".to_owned(),
            false => format!("not JSON: {}{place}", without_line(error)),
        };
        NoValue::Malformed(number, why, start_of(unread))
    }
}

/// Whether more input may complete the value. The library takes a number that ends after its point for a wrong one.
fn is_cut(error: &serde_json::Error, unread: &[u8], has_ended: bool) -> bool {
    let last_line = unread.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let is_at_end = (error.line() as u64, error.column()) >= (line_breaks(unread) + 1, last_line.len());
    !has_ended && (error.is_eof() || is_at_end)
}

/// The start of the first line.
fn start_of(text: &[u8]) -> String {
    let line: Vec<u8> = text.iter().copied().take(4_096).take_while(|byte| *byte != b'\n').collect();
    String::from_utf8_lossy(&line).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(text: &[u8]) -> Result<Vec<(u64, String)>, NoValue> {
        let mut values = Vec::new();
        let take = |line, value: &str| {
            values.push((line, value.to_owned()));
            Ok(())
        };
        JsonValues::new(text, 1 << 20, false).each(take).map(|_| values)
    }

    #[test]
    fn the_end_of_a_read_may_cut_a_value_anywhere() {
        let value = "{\"a\":-1.5e+3,\n\"é😀\\u00e9\\\"\":[true,null]}";
        let rest = format!("\u{feff}[{value},\n{value}]");
        for before_end in 0..=rest.len() {
            let text = " ".repeat(READ_BYTES_MIN - before_end) + &rest;
            let read = values(text.as_bytes()).ok();
            assert_eq!(read, Some(vec![(1, value.to_owned()), (3, value.to_owned())]), "{before_end}");
        }
    }

    #[test]
    fn a_value_without_an_end_does_not_fill_the_memory() {
        let endless = b"{\"a\":\"".chain(std::io::repeat(b'x'));
        let read = JsonValues::new(endless, 1 << 20, false).each(|_, _| Ok(()));
        assert!(matches!(read, Err(NoValue::Malformed(1, why, _)) if why.contains("longer than")));
    }
}
