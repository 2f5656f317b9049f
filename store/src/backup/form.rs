//! The bytes of a backup. Persistent: add, never change or reuse; `tests/fixtures/backup-v1` is opened by every build.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_schema::Layout;

use super::item::{BackupHeader, BackupTable};
use crate::data_dir::incarnation::Incarnation;
use crate::os::checksummed::Header;
use crate::table::content_digest::ContentDigest;

/// The first bytes of a backup.
pub(super) const PREAMBLE: Header = Header { magic: *b"TABRBAK\n", version: 3 };

pub(super) const FRAME_HEAD_BYTES: usize = 9;

/// No frame's payload is longer; the largest record is an eighth of it.
pub(super) const PAYLOAD_BYTES_MAX: usize = 64 * 1024 * 1024;

/// A chunk of records ends with the record that reaches this.
pub(super) const CHUNK_BYTES: usize = 256 * 1024;

/// What a frame holds. Persistent: add, never change or reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FrameKind {
    Header = 1,
    Table = 2,
    Records = 3,
    TableEnd = 4,
    End = 5,
}

impl FrameKind {
    pub(super) fn of(byte: u8) -> Option<Self> {
        [Self::Header, Self::Table, Self::Records, Self::TableEnd, Self::End]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

/// Persistent: the order of the fields is the format. Later versions of the header are further variants.
#[derive(Serialize, Deserialize)]
pub(super) enum HeaderForm {
    /// `tables` definitions follow.
    V1 { header: BackupHeader, tables: u32 },
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
pub(super) enum TableForm {
    /// A table that its shape describes fully.
    V1(BackupTable),
    /// Since format 2. Since format 3, the layout may have details.
    V2(BackupTable, Arc<Layout>),
}

/// Precedes the records of a chunk.
#[derive(Serialize, Deserialize)]
pub(super) struct ChunkHead {
    /// The place of the table among the definitions.
    pub(super) table: u32,
    pub(super) records: u32,
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
pub(super) struct RecordForm<'a> {
    pub(super) version: u64,
    pub(super) owner: Option<Incarnation>,
    #[serde(borrow, with = "serde_bytes")]
    pub(super) record: &'a [u8],
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
pub(super) enum TableEndForm {
    V1 { table: u32, content: ContentDigest, bytes: u64 },
}

/// Persistent: the order of the fields is the format.
#[derive(Serialize, Deserialize)]
pub(super) enum EndForm {
    V1 {
        records: u64,
        /// XXH3-128 of every byte of the file before this frame.
        digest: u128,
    },
}

/// The head of a frame with this payload.
pub(super) fn frame_head(kind: FrameKind, payload: &[u8]) -> [u8; FRAME_HEAD_BYTES] {
    let length = (payload.len() as u32).to_le_bytes();
    let crc = checksum(kind as u8, length, payload).to_le_bytes();
    let [a, b, c, d] = length;
    let [e, f, g, h] = crc;
    [kind as u8, a, b, c, d, e, f, g, h]
}

/// The checksum of a frame, over everything but itself.
pub(super) fn checksum(kind: u8, length: [u8; 4], payload: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(crc32c::crc32c(&[kind]), &length), payload)
}

/// Postcard of a form.
pub(super) fn encode(form: &impl Serialize) -> Vec<u8> {
    postcard::to_io(form, Vec::new()).expect("forms have only types that postcard encodes")
}
