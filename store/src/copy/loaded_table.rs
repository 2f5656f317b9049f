//! A copy that has arrived.

use tabularaft_schema::TableId;

use crate::checkpoint::WrittenTree;
use crate::maps::MemoryTable;
use crate::table::digest::TableDigest;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_records::DiskRecords;

/// A complete copy, ready to be installed.
pub struct LoadedTable {
    pub(crate) id: TableId,
    pub(crate) records: LoadedRecords,
    /// Of the records as they have arrived.
    pub(crate) digest: TableDigest,
    /// Keys and values together, as they have arrived.
    pub(crate) bytes: u64,
    /// Where they are on disk, in the modes that keep them there.
    pub(crate) tree: Option<WrittenTree>,
    /// How many changes from a catch-up the generation lacks, and their size.
    pub(crate) unsaved_keys: u64,
    pub(crate) unsaved_bytes: usize,
}

/// The records, and what their generation lacks.
pub(crate) enum LoadedRecords {
    Memory { records: MemoryTable, changed: DirtyKeys },
    Disk(DiskRecords),
}

impl LoadedTable {
    /// The table this is a copy of.
    pub fn table(&self) -> TableId {
        self.id
    }
}
