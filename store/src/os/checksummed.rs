//! What is read back by other builds, on disk and on the wire: bytes with a format version and a checksum.
//!
//! Persistent: add, never change or reuse.
//!
//! ```text
//! a sealed value                                a file header
//! 0 format version u8                           0  magic, 8 bytes
//! 1 crc32c u32 over byte 0 and from byte 5 on   8  format version u32
//! 5 the value in postcard                       12 crc32c u32 over all bytes of the header but these four
//!                                               16 what else the header holds
//! ```

use serde::{Deserialize, Serialize};

const SEAL_BYTES: usize = 5;

/// Why sealed bytes cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SealError {
    /// A newer build wrote them.
    #[error("it has format version {found}, this build reads up to {newest}: upgrade this node")]
    NewerFormat {
        /// The version found.
        found: u32,
        /// The newest version that this build reads.
        newest: u32,
    },
    /// The checksum does not fit the content.
    #[error("its checksum does not match: its bytes have changed since they were written")]
    Checksum,
    /// The bytes end early, are too long, or contain an invalid value.
    #[error("its content cannot be decoded: {why}")]
    Content {
        /// What the decoder found.
        why: String,
    },
}

/// Seals `value` as version `version` of its format.
pub(crate) fn seal<T: Serialize>(version: u8, value: &T) -> Vec<u8> {
    seal_with_tail(version, value, &[])
}

/// As [`seal`], for a value whose last part is encoded already.
pub(crate) fn seal_with_tail<T: Serialize>(version: u8, head: &T, tail: &[u8]) -> Vec<u8> {
    let start = vec![version, 0, 0, 0, 0];
    let mut bytes =
        postcard::to_io(head, start).expect("sealed values have only types that postcard encodes");
    bytes.extend_from_slice(tail);

    let crc = checksum_around(&bytes, 1);
    put(&mut bytes, 1, &crc.to_le_bytes());
    bytes
}

/// Checks version and checksum, and returns what follows them.
fn content(newest: u8, bytes: &[u8]) -> Result<&[u8], SealError> {
    let content =
        bytes.get(SEAL_BYTES..).ok_or_else(|| SealError::Content { why: "it ends early".into() })?;
    match bytes.first() {
        Some(&found) if found > newest => {
            return Err(SealError::NewerFormat { found: found.into(), newest: newest.into() });
        }
        Some(0) | None => return Err(SealError::Content { why: "its format version is 0".into() }),
        Some(_) => {}
    }
    if bytes.get(1..SEAL_BYTES) != Some(&checksum_around(bytes, 1).to_le_bytes()) {
        return Err(SealError::Checksum);
    }
    Ok(content)
}

/// Reads back what [`seal`] made. `newest` is the newest version that the caller's type reads.
pub(crate) fn unseal<'a, T: Deserialize<'a>>(newest: u8, bytes: &'a [u8]) -> Result<T, SealError> {
    decode(content(newest, bytes)?)
}

/// Decodes postcard that must fill `bytes` to their end.
pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, SealError> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(SealError::Content { why: "bytes follow its end".into() }),
        Err(error) => Err(SealError::Content { why: error.to_string() }),
    }
}

/// The checksum of all bytes but the four at `at`, where it is stored.
fn checksum_around(bytes: &[u8], at: usize) -> u32 {
    let (before, after) = (bytes.get(..at).unwrap_or_default(), bytes.get(at + 4..).unwrap_or_default());
    crc32c::crc32c_append(crc32c::crc32c(before), after)
}

/// Overwrites the bytes from `at` on; the callers' buffers have the space by construction.
pub(crate) fn put(bytes: &mut [u8], at: usize, field: &[u8]) {
    let space =
        bytes.get_mut(at..at + field.len()).expect("headers are allocated before their fields are filled in");
    space.copy_from_slice(field);
}

/// The kind and version of a file, or of a part of it that is verified on its own.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Header {
    pub(crate) magic: [u8; 8],
    /// The version written, and the newest one read.
    pub(crate) version: u32,
}

impl Header {
    /// What [`seal`](Self::seal) fills in.
    pub(crate) const BYTES: usize = 16;
    const CRC_AT: usize = 12;

    /// Fills in the first [`BYTES`](Self::BYTES) of a header whose other bytes are complete.
    pub(crate) fn seal(self, header: &mut [u8]) {
        put(header, 0, &self.magic);
        put(header, 8, &self.version.to_le_bytes());
        let crc = checksum_around(header, Self::CRC_AT);
        put(header, Self::CRC_AT, &crc.to_le_bytes());
    }

    /// Whether this build reads what follows `header`. The checksum is checked first, so that a damaged version is
    /// reported as damage.
    pub(crate) fn check(self, header: &[u8]) -> Result<(), SealError> {
        if !header.starts_with(&self.magic) {
            return Err(SealError::Content { why: "it does not begin with the expected header".into() });
        }
        if header.get(Self::CRC_AT..Self::BYTES) != Some(&checksum_around(header, Self::CRC_AT).to_le_bytes())
        {
            return Err(SealError::Checksum);
        }
        let version =
            header.get(8..).and_then(|rest| rest.first_chunk()).copied().map_or(0, u32::from_le_bytes);
        match version {
            0 => Err(SealError::Content { why: "its format version is 0".into() }),
            found if found > self.version => Err(SealError::NewerFormat { found, newest: self.version }),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_sealed_comes_back() {
        let bytes = seal(2, &("text".to_owned(), 7u64));
        assert_eq!(unseal::<(String, u64)>(2, &bytes), Ok(("text".to_owned(), 7)));
    }

    #[test]
    fn every_flipped_bit_is_noticed() {
        let sealed = seal(1, &"some text".to_owned());
        for bit in 0..sealed.len() * 8 {
            let mut bytes = sealed.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(unseal::<String>(1, &bytes).is_err(), "bit {bit}");
        }
        for length in 0..sealed.len() {
            assert!(unseal::<String>(1, &sealed[..length]).is_err(), "cut to {length} bytes");
        }
    }

    #[test]
    fn a_header_is_checked_bit_by_bit_and_a_newer_one_is_named() {
        const HEADER: Header = Header { magic: *b"magic..\n", version: 2 };
        let mut bytes = [7; 24];
        HEADER.seal(&mut bytes);
        assert_eq!(HEADER.check(&bytes), Ok(()));
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes;
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(
                matches!(HEADER.check(&damaged), Err(SealError::Checksum | SealError::Content { .. })),
                "{bit}"
            );
        }
        let older = Header { version: 1, ..HEADER };
        assert_eq!(older.check(&bytes), Err(SealError::NewerFormat { found: 2, newest: 1 }));
    }

    #[test]
    fn a_newer_version_is_named_before_its_content_is_judged() {
        let mut bytes = seal(1, &1u64);
        bytes[0] = 9;
        assert_eq!(unseal::<u64>(1, &bytes), Err(SealError::NewerFormat { found: 9, newest: 1 }));
    }
}
