use std::fmt;
use std::sync::Arc;

use crate::data_dir::incarnation::Incarnation;

/// A record as the store keeps it, without its key: version, owner and value bytes in one allocation.
///
/// Cloning shares the allocation. Tables in memory hold no `Row`s but packed bytes and lend [`RowRef`]s; a `Row` is
/// for code that keeps one record longer than the view it came from.
#[derive(Clone, PartialEq, Eq)]
pub struct Row {
    bytes: Arc<[u8]>,
}

/// A record borrowed from a table in memory, from a [`Row`] or from stored bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct RowRef<'a> {
    version: u64,
    /// The version of the shape that the value has; 1 unless the table was transformed.
    record_version: u32,
    owner: Option<Incarnation>,
    value: &'a [u8],
}

// The encoding is one byte of these flags, the version in eight bytes (little-endian), the owner if OWNED, the record
// version if RESHAPED, then the value to the end. Owner and record version are postcard's varints.
// Persistent: add, never change or reuse.
const PLAIN: u8 = 0;
const OWNED: u8 = 1;
const RESHAPED: u8 = 2;

/// The record version of rows that do not contain it.
const FIRST_RECORD_VERSION: u32 = 1;

/// Flags and version.
const PLAIN_HEADER_BYTES: usize = 9;
/// With the longest owner and record version.
const HEADER_BYTES_MAX: usize = PLAIN_HEADER_BYTES + 2 * 10 + 5;

impl Row {
    /// Copies bytes that are known to be an encoded row.
    pub(crate) fn from_encoded(bytes: &[u8]) -> Self {
        Self { bytes: bytes.into() }
    }

    /// The record's version, given by the write that last changed it.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.as_row_ref().version
    }

    /// The version of the shape that the record's bytes have.
    #[must_use]
    pub fn record_version(&self) -> u32 {
        self.as_row_ref().record_version
    }

    /// The incarnation the record belongs to, in an `owned` table.
    #[must_use]
    pub fn owner(&self) -> Option<Incarnation> {
        self.as_row_ref().owner
    }

    /// The record's bytes.
    #[must_use]
    pub fn value(&self) -> &[u8] {
        self.as_row_ref().value
    }

    /// Borrows the row in the form tables take and give.
    #[must_use]
    pub fn as_row_ref(&self) -> RowRef<'_> {
        RowRef::from_bytes(&self.bytes).expect("a row is only built from checked bytes")
    }

    /// Bytes of heap the row's allocation takes, as an estimate.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        crate::maps::allocation_bytes(self.bytes.len())
    }
}

impl<'a> RowRef<'a> {
    /// A row without content, for structures that need a key only.
    pub(crate) const EMPTY: RowRef<'static> =
        RowRef { version: 0, record_version: FIRST_RECORD_VERSION, owner: None, value: &[] };

    /// Names the parts of a record of record version 1.
    #[must_use]
    #[inline]
    pub fn new(version: u64, owner: Option<Incarnation>, value: &'a [u8]) -> Self {
        Self { version, record_version: FIRST_RECORD_VERSION, owner, value }
    }

    /// The same row with a value of another record version.
    #[must_use]
    #[inline]
    pub fn with_record_version(self, record_version: u32) -> Self {
        Self { record_version, ..self }
    }

    /// Reads a row from its stored form; `None` if the bytes are no row.
    #[must_use]
    #[inline]
    pub fn from_bytes(bytes: &'a [u8]) -> Option<Self> {
        let (&[flags, version @ ..], value) = bytes.split_first_chunk::<PLAIN_HEADER_BYTES>()?;
        let version = u64::from_le_bytes(version);
        if flags == PLAIN {
            Some(Self::new(version, None, value))
        } else {
            Self::with_longer_header(flags, version, value)
        }
    }

    /// Reads an owner and a record version. Not inlined, so that the reading of other rows is small enough for that.
    #[inline(never)]
    fn with_longer_header(flags: u8, version: u64, rest: &'a [u8]) -> Option<Self> {
        let mut row = Self::new(version, None, rest);
        if flags & OWNED != 0 {
            let (owner, value) = postcard::take_from_bytes(row.value).ok()?;
            row = Self { owner: Some(owner), value, ..row };
        }
        if flags & RESHAPED != 0 {
            (row.record_version, row.value) = postcard::take_from_bytes(row.value).ok()?;
        }
        (flags == row.flags()).then_some(row)
    }

    #[inline]
    fn flags(&self) -> u8 {
        let owned = if self.owner.is_some() { OWNED } else { PLAIN };
        if self.record_version == FIRST_RECORD_VERSION { owned } else { owned | RESHAPED }
    }

    /// The record's version, given by the write that last changed it.
    #[must_use]
    #[inline]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The version of the shape that the record's bytes have.
    #[must_use]
    #[inline]
    pub fn record_version(&self) -> u32 {
        self.record_version
    }

    /// The incarnation the record belongs to, in an `owned` table.
    #[must_use]
    #[inline]
    pub fn owner(&self) -> Option<Incarnation> {
        self.owner
    }

    /// The record's bytes.
    #[must_use]
    #[inline]
    pub fn value(&self) -> &'a [u8] {
        self.value
    }

    /// Copies the record into a row of its own.
    #[must_use]
    #[inline]
    pub fn to_row(&self) -> Row {
        let (header, header_bytes) = self.header();
        let mut bytes: Arc<[u8]> = std::iter::repeat_n(0, header_bytes + self.value.len()).collect();
        let (front, value) =
            Arc::get_mut(&mut bytes).expect("it is not shared yet").split_at_mut(header_bytes);
        front.copy_from_slice(header.split_at(header_bytes).0);
        value.copy_from_slice(self.value);
        Row { bytes }
    }

    /// Appends the stored form to `out`.
    #[inline]
    pub fn write_to(&self, out: &mut Vec<u8>) {
        if self.flags() == PLAIN {
            out.reserve(PLAIN_HEADER_BYTES + self.value.len());
            out.push(PLAIN);
            out.extend_from_slice(&self.version.to_le_bytes());
        } else {
            let (header, header_bytes) = self.header();
            out.reserve(header_bytes + self.value.len());
            out.extend_from_slice(header.split_at(header_bytes).0);
        }
        out.extend_from_slice(self.value);
    }

    /// Length of the stored form.
    #[must_use]
    #[inline]
    pub fn encoded_bytes(&self) -> usize {
        let header_bytes = if self.flags() == PLAIN { PLAIN_HEADER_BYTES } else { self.header().1 };
        header_bytes + self.value.len()
    }

    /// The bytes before the value in the stored form, and how many of them are used.
    #[inline]
    pub(crate) fn header(&self) -> ([u8; HEADER_BYTES_MAX], usize) {
        let mut header = [self.flags(); HEADER_BYTES_MAX];
        header[1..PLAIN_HEADER_BYTES].copy_from_slice(&self.version.to_le_bytes());
        let mut used = PLAIN_HEADER_BYTES;
        if let Some(owner) = self.owner {
            used += write_varints(&owner, header.split_at_mut(used).1);
        }
        if self.record_version != FIRST_RECORD_VERSION {
            used += write_varints(&self.record_version, header.split_at_mut(used).1);
        }
        (header, used)
    }
}

/// Returns how many bytes it has written.
#[inline(never)]
fn write_varints(numbers: &impl serde::Serialize, out: &mut [u8]) -> usize {
    postcard::to_slice(numbers, out).expect("a header has room for the longest numbers").len()
}

impl fmt::Debug for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_row_ref().fmt(f)
    }
}

/// Shows the value's length only: a record's content never reaches a log line.
impl fmt::Debug for RowRef<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Row")
            .field("version", &self.version)
            .field("record_version", &self.record_version)
            .field("owner", &self.owner)
            .field("value_bytes", &self.value.len())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_row_read_back_from_its_bytes_is_the_same(
            version: u64,
            owner in proptest::option::of((any::<u64>(), any::<u64>())),
            value: Vec<u8>,
            record_version: u32,
        ) {
            let owner = owner.map(|(node, start)| Incarnation { node, start });
            let row = RowRef::new(version, owner, &value).to_row();
            prop_assert_eq!(row.version(), version);
            prop_assert_eq!(row.owner(), owner);
            prop_assert_eq!(row.value(), &value[..]);
            prop_assert_eq!(row.bytes.len(), row.as_row_ref().encoded_bytes());
            prop_assert_eq!(RowRef::from_bytes(&row.bytes).map(|read| read.to_row()), Some(row));
            let reshaped = RowRef::new(version, owner, &value).with_record_version(record_version);
            let row = reshaped.to_row();
            prop_assert_eq!(row.as_row_ref(), reshaped);
            prop_assert_eq!(row.bytes.len(), reshaped.encoded_bytes());
        }
    }

    #[test]
    fn bytes_that_are_no_row_are_refused() {
        assert_eq!(RowRef::from_bytes(&[]), None);
        assert_eq!(RowRef::from_bytes(&[PLAIN, 1, 2]), None);
        assert_eq!(RowRef::from_bytes(&[OWNED; 10]), None);
        assert_eq!(RowRef::from_bytes(&[7; 40]), None);
        let first_version_said = [RESHAPED, 0, 0, 0, 0, 0, 0, 0, 0, 1];
        assert_eq!(RowRef::from_bytes(&first_version_said), None, "there is another encoding for this");
        assert_eq!(RowRef::from_bytes(&[OWNED | RESHAPED; 11]), None);
    }

    #[test]
    fn the_stored_form_of_a_row_stays_as_it_was_released() {
        let plain = RowRef::new(0x0102, None, b"v").to_row();
        assert_eq!(*plain.bytes, [0, 2, 1, 0, 0, 0, 0, 0, 0, b'v']);
        let owned = RowRef::new(1, Some(Incarnation { node: 3, start: 7 }), b"").to_row();
        assert_eq!(*owned.bytes, [1, 1, 0, 0, 0, 0, 0, 0, 0, 3, 7]);
        let reshaped = RowRef::new(0x0102, None, b"v").with_record_version(0x0304).to_row();
        assert_eq!(*reshaped.bytes, [2, 2, 1, 0, 0, 0, 0, 0, 0, 0x84, 6, b'v']);
        let both =
            RowRef::new(1, Some(Incarnation { node: 3, start: 7 }), b"v").with_record_version(2).to_row();
        assert_eq!(*both.bytes, [3, 1, 0, 0, 0, 0, 0, 0, 0, 3, 7, 2, b'v']);
        let longest = RowRef::new(1, Some(Incarnation { node: u64::MAX, start: u64::MAX }), b"");
        assert_eq!(longest.with_record_version(u32::MAX).encoded_bytes(), HEADER_BYTES_MAX);
    }
}
