//! Chunks of a table copy.
//!
//! Persistent: add, never change or reuse. A chunk is sealed (version, checksum, content); its content is the postcard
//! of the wire form below.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableId;

use super::error::ChunkError;
use crate::data_dir::incarnation::Incarnation;
use crate::os::checksummed::{self};
use crate::table::digest::TableDigest;
use crate::table::row::RowRef;

pub(super) const FORMAT: u8 = 1;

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
    /// The same without its last record, and sealed again: what a source with damaged memory would send. Only the
    /// digest of the whole table reveals it.
    #[cfg(feature = "test-hooks")]
    #[doc(hidden)]
    #[must_use]
    pub fn without_last_record(self) -> Self {
        let Ok(mut wire) = WireChunk::read(&self.bytes) else { return self };
        let lost = u64::from(wire.records.pop().is_some());
        let bytes = checksummed::seal(FORMAT, &wire).into();
        Self { records: self.records - lost, bytes, next: self.next }
    }
}

impl<'a> WireChunk<'a> {
    pub(super) fn read(bytes: &'a [u8]) -> Result<Self, ChunkError> {
        checksummed::unseal(FORMAT, bytes).map_err(ChunkError::Unreadable)
    }

    pub(crate) fn digest_into(&self, digest: &mut TableDigest) {
        for record in &self.records {
            digest.add_row(record.key, record.row());
        }
    }
}

impl<'a> WireRecord<'a> {
    pub(super) fn row(&self) -> RowRef<'a> {
        RowRef::new(self.version, self.owner, self.value).with_record_version(self.record_version)
    }

    pub(super) fn bytes(&self) -> u64 {
        (self.key.len() + self.value.len()) as u64
    }
}
