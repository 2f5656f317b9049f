//! Reads a range of an index, in memory or on disk.

use tabularaft_schema::FieldType;

use super::entry::IndexEntry;
use super::range::IndexEntries;
use crate::error::StoreError;
use crate::table::range::TableRange;
use crate::table::stored_record::StoredRecord;

/// The entries of a range of an index, in the order of their values, those of one value in that of their storage keys.
///
/// An item is an error if a stored index cannot be read. After an error there is nothing more.
pub struct IndexScan<'a>(ScanSource<'a>);

enum ScanSource<'a> {
    Memory(IndexEntries<'a>),
    /// With the type of the values.
    Stored(TableRange<'a>, &'a FieldType),
}

/// One value of one record: borrowed if the index is in memory, owned if the entry was read from disk.
#[derive(Debug, Clone)]
pub struct ScannedEntry<'a>(EntrySource<'a>);

#[derive(Debug, Clone)]
enum EntrySource<'a> {
    Memory(IndexEntry<'a>),
    /// The key of the record is the value, which has this many bytes, followed by the storage key.
    Stored(StoredRecord<'a>, usize),
}

impl<'a> IndexScan<'a> {
    pub(super) fn in_memory(entries: IndexEntries<'a>) -> Self {
        Self(ScanSource::Memory(entries))
    }

    pub(super) fn stored(entries: TableRange<'a>, value_type: &'a FieldType) -> Self {
        Self(ScanSource::Stored(entries, value_type))
    }
}

impl<'a> Iterator for IndexScan<'a> {
    type Item = Result<ScannedEntry<'a>, StoreError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        Some(match &mut self.0 {
            ScanSource::Memory(entries) => Ok(ScannedEntry(EntrySource::Memory(entries.next()?))),
            ScanSource::Stored(entries, value_type) => {
                entries.next()?.map(|record| ScannedEntry::stored(record, value_type))
            }
        })
    }
}

impl<'a> ScannedEntry<'a> {
    fn stored(record: StoredRecord<'a>, value_type: &FieldType) -> Self {
        let value = value_type.split_key(record.key()).map_or(record.key(), |(value, _)| value);
        let value_bytes = value.len();
        Self(EntrySource::Stored(record, value_bytes))
    }

    /// Value and storage key, borrowed.
    #[inline]
    #[must_use]
    pub fn entry(&self) -> IndexEntry<'_> {
        match &self.0 {
            EntrySource::Memory(entry) => *entry,
            EntrySource::Stored(record, value_bytes) => {
                let (value, storage_key) = record.key().split_at(*value_bytes);
                IndexEntry::of(value, storage_key)
            }
        }
    }

    /// The encoded value.
    #[inline]
    #[must_use]
    pub fn value(&self) -> &[u8] {
        self.entry().value()
    }

    /// The storage key of the record that has the value.
    #[inline]
    #[must_use]
    pub fn storage_key(&self) -> &[u8] {
        self.entry().storage_key()
    }

    /// As [`IndexEntry::to_bytes`].
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.entry().to_bytes()
    }
}
