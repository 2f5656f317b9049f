//! Chunks of a table copy.
//!
//! Persistent: add, never change or reuse. A chunk is sealed (version, checksum, content); its content is the postcard
//! of the wire form below.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableId;

use super::error::ChunkError;
use crate::data_dir::incarnation::Incarnation;
use crate::error::StoreError;
use crate::os::checksummed::{self};
use crate::table::digest::TableDigest;
use crate::table::range::TableRange;
use crate::table::row::RowRef;
use crate::table::stored_record::StoredRecord;

const FORMAT: u8 = 1;

/// The most bytes that a record takes in a chunk besides key and value.
const RECORD_OVERHEAD_BYTES: usize = 40;

/// Some records of a table, packed to be sent.
#[derive(Debug, Clone)]
pub struct CopyChunk {
    /// How many records are in it.
    pub records: u64,
    /// The encoded chunk.
    pub bytes: Bytes,
    /// The cursor for the next chunk; `None` if this was the last.
    pub next: Option<Vec<u8>>,
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
pub(crate) struct WireChunk<'a> {
    pub(super) table: TableId,
    /// The cursor that this chunk follows.
    #[serde(borrow)]
    pub(super) after: Option<&'a [u8]>,
    /// The cursor that the next chunk follows; `None` in the last chunk.
    #[serde(borrow)]
    pub(super) next: Option<&'a [u8]>,
    #[serde(borrow)]
    pub(super) records: Vec<WireRecord<'a>>,
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
pub(super) struct WireRecord<'a> {
    #[serde(borrow, with = "serde_bytes")]
    pub(super) key: &'a [u8],
    version: u64,
    owner: Option<Incarnation>,
    #[serde(borrow, with = "serde_bytes")]
    value: &'a [u8],
    record_version: u32,
}

impl CopyChunk {
    /// Packs what `records` gives, up to about `bytes_max`, but at least one record if there is any.
    pub(crate) fn take(
        table: TableId,
        after: Option<&[u8]>,
        bytes_max: usize,
        mut records: TableRange<'_>,
    ) -> Result<Self, StoreError> {
        let mut taken: Vec<StoredRecord<'_>> = Vec::new();
        let mut bytes = 0;
        let mut more = false;
        for record in &mut records {
            let record = record?;
            bytes += record.key().len() + record.value().len() + RECORD_OVERHEAD_BYTES;
            if bytes > bytes_max && !taken.is_empty() {
                more = true;
                break;
            }
            taken.push(record);
        }
        let next = taken.last().filter(|_| more).map(|record| record.key().to_vec());
        let wire = WireChunk {
            table,
            after,
            next: next.as_deref(),
            records: taken.iter().map(WireRecord::of).collect(),
        };
        let bytes = wire.seal().into();
        Ok(Self { records: taken.len() as u64, bytes, next })
    }

    /// The same without its last record, and sealed again: what a source with damaged memory would send. Only the
    /// digest of the whole table reveals it.
    #[cfg(feature = "test-hooks")]
    #[doc(hidden)]
    #[must_use]
    pub fn without_last_record(self) -> Self {
        let Ok(mut wire) = WireChunk::read(&self.bytes) else { return self };
        let lost = u64::from(wire.records.pop().is_some());
        let bytes = wire.seal().into();
        Self { records: self.records - lost, bytes, next: self.next }
    }
}

impl<'a> WireChunk<'a> {
    pub(super) fn read(bytes: &'a [u8]) -> Result<Self, ChunkError> {
        checksummed::unseal(FORMAT, bytes).map_err(ChunkError::Unreadable)
    }

    fn seal(&self) -> Vec<u8> {
        checksummed::seal(FORMAT, self)
    }

    pub(crate) fn digest_into(&self, digest: &mut TableDigest) {
        for record in &self.records {
            digest.add_row(record.key, record.row());
        }
    }
}

impl<'a> WireRecord<'a> {
    fn of(record: &'a StoredRecord<'_>) -> Self {
        let row = record.row();
        Self {
            key: record.key(),
            version: row.version(),
            owner: row.owner(),
            value: row.value(),
            record_version: row.record_version(),
        }
    }

    pub(super) fn row(&self) -> RowRef<'a> {
        RowRef::new(self.version, self.owner, self.value).with_record_version(self.record_version)
    }

    pub(super) fn bytes(&self) -> u64 {
        (self.key.len() + self.value.len()) as u64
    }
}
