//! The items of one JSON array, read one at a time, so that the array may be larger than memory.

use std::io::{BufRead, Bytes};

use super::source::{RecordReader, Source};

pub(super) struct ArrayItems<R> {
    input: Bytes<R>,
    bytes_max: u64,
    input_bytes: u64,
    item: u64,
    has_ended: bool,
}

impl<R: BufRead> ArrayItems<R> {
    pub(super) fn new(input: R, bytes_max: u64) -> Self {
        Self { input: input.bytes(), bytes_max, input_bytes: 0, item: 0, has_ended: false }
    }

    fn byte(&mut self) -> Result<Option<u8>, String> {
        let byte = self.input.next().transpose().map_err(|error| format!("cannot be read: {error}"))?;
        self.input_bytes += u64::from(byte.is_some());
        Ok(byte)
    }

    fn after_blanks(&mut self) -> Result<Option<u8>, String> {
        loop {
            match self.byte()? {
                Some(blank) if blank.is_ascii_whitespace() => {}
                other => return Ok(other),
            }
        }
    }

    /// The text up to the comma or the bracket that ends the item.
    fn text(&mut self) -> Result<Vec<u8>, String> {
        let (mut text, mut depth, mut is_in_string, mut is_escaped) = (Vec::new(), 0_u64, false, false);
        while text.len() as u64 <= self.bytes_max {
            let byte = self.byte()?.ok_or("the file ends inside the array: it was cut short")?;
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' if is_in_string => is_escaped = true,
                b'"' => is_in_string = !is_in_string,
                _ if is_in_string => {}
                b',' | b']' if depth == 0 => {
                    self.has_ended = byte == b']';
                    return Ok(text);
                }
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth = depth.saturating_sub(1),
                _ => {}
            }
            text.push(byte);
        }
        Err(format!("the item is longer than {} bytes, which is more than any record needs", self.bytes_max))
    }
}

impl<R: BufRead + Send> Source for ArrayItems<R> {
    fn next(&mut self, reader: &mut RecordReader) -> Result<Option<Vec<u8>>, String> {
        if self.has_ended {
            return Ok(None);
        }
        self.item += 1;
        if self.item == 1 && self.after_blanks()? != Some(b'[') {
            return Err("the file does not begin with `[`, so it is not a JSON array".into());
        }
        let text = self.text()?;
        if self.has_ended && self.after_blanks()?.is_some() {
            return Err(
                "more text follows the end of the array; a file holds one array, or one object in each line"
                    .into(),
            );
        }
        match text.trim_ascii() {
            [] if self.has_ended => Ok(None),
            item => reader.exported_record(item).map(Some),
        }
    }

    fn number(&self) -> u64 {
        self.item
    }

    fn input_bytes(&self) -> u64 {
        self.input_bytes
    }
}
