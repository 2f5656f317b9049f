//! Small text files as people save them: with a byte-order mark, with any line ends, or in the wrong encoding.
//! All parts of Tabularaft read them here, which is the lowest crate that reads any.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::discovery::DiscoveryError;

/// The limit of lists, tokens and certificates.
const DISCOVERY_BYTES_MAX: u64 = 1 << 20;

/// As [`read`], of a file.
///
/// # Errors
/// As [`read`].
pub fn read_path(path: &Path, bytes_max: u64) -> io::Result<String> {
    read(File::open(path)?, bytes_max)
}

/// Reads text in UTF-8, and no more than the limit. The result has no byte-order mark, and its lines end in `\n`.
///
/// # Errors
/// The input is too long, compressed, or in another encoding; the message says which.
pub fn read(input: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.take(bytes_max + 1).read_to_end(&mut bytes)?;
    let text = decode(&bytes, bytes_max)?;
    if str::from_utf8(&bytes).is_ok() {
        Ok(text)
    } else {
        Err(invalid("it is not in UTF-8: save it as UTF-8"))
    }
}

/// As [`read`], for formats of which only the ASCII matters: a comment may be in Latin-1.
///
/// # Errors
/// The input is too long, compressed, or in UTF-16.
pub fn decode(bytes: &[u8], bytes_max: u64) -> io::Result<String> {
    match bytes {
        _ if bytes.len() as u64 > bytes_max => {
            return Err(invalid(&format!("it has more than {bytes_max} bytes")));
        }
        [0x1f, 0x8b, ..] => return Err(invalid("it is compressed with gzip: unpack it first")),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, 1..0x80, ..] | [1..0x80, 0, ..] => {
            return Err(invalid("it is in UTF-16: save it as UTF-8"));
        }
        _ => {}
    }
    let (mut text, mut before) = (String::with_capacity(bytes.len()), '\n');
    for next in String::from_utf8_lossy(bytes).chars() {
        match (before, next) {
            // Files that were joined have a mark at the start of a later line.
            ('\r', '\n') | ('\r' | '\n', '\u{feff}') => {}
            (_, '\r') => text.push('\n'),
            _ => text.push(next),
        }
        before = next;
    }
    Ok(text)
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

/// The bytes of a pipe.
pub(crate) async fn read_all(reader: impl AsyncRead + Unpin) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if reader.take(DISCOVERY_BYTES_MAX + 1).read_to_end(&mut bytes).await? as u64 > DISCOVERY_BYTES_MAX {
        return Err(io::Error::other(format!("more than {DISCOVERY_BYTES_MAX} bytes")));
    }
    Ok(bytes)
}

/// A file that the settings of a discovery name.
pub(crate) async fn read_file(path: &Path) -> Result<String, DiscoveryError> {
    let read = async {
        // Opening a named pipe would block a thread for ever.
        if !tokio::fs::metadata(path).await?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        decode(&read_all(tokio::fs::File::open(path).await?).await?, DISCOVERY_BYTES_MAX)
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

    #[test]
    fn the_wrong_kind_of_file_is_named_and_an_endless_one_is_not_read() {
        for (bytes, why) in [
            (&b"\xff\xfea\0"[..], "UTF-16"),
            (b"a\0", "UTF-16"),
            (b"\x1f\x8b\x08", "gzip"),
            (b"caf\xe9", "not in UTF-8"),
        ] {
            assert!(read(bytes, 4).unwrap_err().to_string().contains(why), "{bytes:?}");
        }
        assert_eq!(read(io::repeat(b'x'), 4).unwrap_err().to_string(), "it has more than 4 bytes");
    }
}
