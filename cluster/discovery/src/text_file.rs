//! Turns the bytes of a file that a user has saved into text. All parts of Tabularaft do so here, in the lowest crate that
//! reads such a file.
//!
//! Our programs have the feature `_encodings`, and also read UTF-16 that has a byte-order mark. Without it the text is UTF-8.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

#[cfg(feature = "_encodings")]
pub use encoding_rs::Encoding;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use zeroize::Zeroizing;

use crate::discovery::DiscoveryError;

/// The limit of lists, tokens and certificates.
const DISCOVERY_BYTES_MAX: u64 = 1 << 20;

/// The line, counted from 1, with the first bytes that are no text.
#[derive(Debug, thiserror::Error)]
#[error("line {0} is not UTF-8 text; save the file as UTF-8, or unpack it if it is compressed or a workbook")]
pub struct NotText(pub u64);

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// The input in UTF-8, without its byte-order mark. Such a mark wins over `encoding`.
///
/// Bytes that are no text become U+FFFD with an `encoding`. Without one they pass unchanged, and the caller finds them.
#[cfg(feature = "_encodings")]
pub fn decoded<R: Read>(input: R, encoding: Option<&'static Encoding>) -> impl Read + use<R> {
    encoding_rs_io::DecodeReaderBytesBuilder::new()
        .encoding(encoding)
        .bom_override(true)
        .utf8_passthru(encoding.is_none())
        .strip_bom(true)
        .build(input)
}

/// As [`read`], of a file.
///
/// # Errors
/// As [`read`].
pub fn read_path(path: &Path, bytes_max: u64) -> io::Result<String> {
    read(File::open(path)?, bytes_max)
}

/// Reads a small file, and no more than the limit. The lines of the result end in `\n`, and none begins with a byte-order mark.
///
/// # Errors
/// The input is too long, or has a line that is [`NotText`].
pub fn read(input: impl Read, bytes_max: u64) -> io::Result<String> {
    #[cfg(feature = "_encodings")]
    let input = decoded(input, None);
    // The file may hold a secret, of which no copy is to stay behind.
    let mut bytes = Zeroizing::new(Vec::with_capacity(4_096));
    if input.take(bytes_max + 1).read_to_end(&mut bytes)? as u64 > bytes_max {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("it has more than {bytes_max} bytes"),
        ));
    }

    // No such file has a NUL, and UTF-16 without its mark has many.
    let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let text = valid.split('\0').next().unwrap_or_default();
    if text.len() < bytes.len() {
        return Err(NotText(text.matches('\n').count() as u64 + 1).into());
    }
    let lines = text.split("\r\n").flat_map(|lines| lines.split(['\r', '\n']));
    Ok(lines.map(|line| line.trim_start_matches('\u{feff}')).collect::<Vec<_>>().join("\n"))
}

/// The bytes of a pipe.
pub(crate) async fn read_all(reader: impl AsyncRead + Unpin) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if reader.take(DISCOVERY_BYTES_MAX + 1).read_to_end(&mut bytes).await? as u64 > DISCOVERY_BYTES_MAX {
        return Err(io::Error::other(format!("more than {DISCOVERY_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

/// The text of the bytes from [`read_all`].
pub(crate) fn text_of(bytes: &[u8]) -> io::Result<String> {
    read(bytes, DISCOVERY_BYTES_MAX)
}

/// A file that the settings of a discovery name.
pub(crate) async fn read_file(path: &Path) -> Result<String, DiscoveryError> {
    let read = async {
        // Opening a named pipe would block a thread for ever.
        if !tokio::fs::metadata(path).await?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        text_of(&read_all(tokio::fs::File::open(path).await?).await?)
    };
    read.await.map_err(|error| DiscoveryError(format!("cannot read {}: {error}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_line_ends_make_no_difference() {
        for saved in ["a\n\nb\n", "\u{feff}a\r\n\r\nb\r\n", "a\r\rb\r", "a\n\n\u{feff}b\n"] {
            assert_eq!(read(saved.as_bytes(), 100).unwrap(), "a\n\nb\n", "{saved:?}");
        }
    }

    #[cfg(feature = "_encodings")]
    #[test]
    fn utf_16_with_a_mark_reads_like_utf_8() {
        for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
            let saved: Vec<u8> = "\u{feff}Zoë\r\n".encode_utf16().flat_map(bytes_of).collect();
            assert_eq!(read(saved.as_slice(), 100).unwrap(), "Zoë\n");
        }
    }

    #[test]
    fn other_bytes_are_refused_with_their_line_and_an_endless_file_is_not_read() {
        for (bytes, line) in
            [(&b"\x1f\x8b\x08"[..], 1), (b"a\0b\0", 1), (b"a\ncaf\xe9", 2), (b"\xef\xbb\xbf\n\n\xe9", 3)]
        {
            assert_eq!(read(bytes, 9).unwrap_err().to_string(), NotText(line).to_string());
        }
        assert_eq!(read(io::repeat(b'x'), 4).unwrap_err().to_string(), "it has more than 4 bytes");
    }
}
