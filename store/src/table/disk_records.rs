//! The records of a disc-only copy, or the entries of a stored index.

use std::panic::RefUnwindSafe;
use std::sync::Arc;

use tabularaft_schema::TableId;

use crate::checkpoint::{DiskTable, LeaseList};
use crate::error::StoreError;
use crate::maps::MemoryTable;
use crate::table::bounds::KeyBounds;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_overlay::{Overlaid, Overlay};
use crate::table::layers::Layers;
use crate::table::range::TableRange;
use crate::table::record_change::RecordChange;
use crate::table::row::{Row, RowRef};
use crate::table::saved_rows::SavedRows;
use crate::table::visitor::Visitor;

/// The records of a disc-only copy: those on disk, and an overlay of changes that are not there yet.
#[derive(Clone)]
pub(crate) struct DiskRecords {
    /// Changes since the checkpoint that is being written, or since the last one if none is.
    pub(crate) pending: Overlay,
    /// Changes that the checkpoint being written will hold.
    pub(crate) frozen: Option<Overlay>,
    /// The last checkpoint; `None` if the table is not in it.
    pub(crate) disk: Option<SavedRows>,
    pub(crate) len: u64,
    /// Keys and values together.
    pub(crate) bytes: u64,
}

impl DiskRecords {
    /// A table that no checkpoint has yet.
    pub(crate) fn empty() -> Self {
        Self { pending: Overlay::whole(), frozen: None, disk: None, len: 0, bytes: 0 }
    }

    /// A table that is on disk as a whole.
    pub(crate) fn of(disk: Arc<DiskTable>, len: u64, bytes: u64) -> Self {
        Self { pending: Overlay::default(), frozen: None, disk: Some(disk.into()), len, bytes }
    }

    /// A table that was held in memory, and is on disk but for the keys that have changed since.
    pub(crate) fn from_memory(records: &MemoryTable, changed: &DirtyKeys, disk: Arc<DiskTable>) -> Self {
        Self {
            pending: changed.changes_in(records),
            frozen: None,
            disk: Some(disk.into()),
            len: records.len() as u64,
            bytes: records.payload_bytes() as u64,
        }
    }

    /// The same records without a read transaction.
    pub(crate) fn leased(&self, leases: &mut LeaseList, table: TableId) -> Self {
        let is_disk_read = !self.overlays().any(Overlay::is_whole);
        let disk =
            self.disk.as_ref().filter(|_| is_disk_read).map(|disk| disk.leased(leases, table, self.bytes));
        Self { disk, ..self.clone() }
    }

    /// Takes the changes for a checkpoint. They stay readable until that checkpoint is on disk.
    pub(crate) fn freeze(&mut self) -> Overlay {
        let changes = std::mem::take(&mut self.pending);
        self.frozen = (!changes.is_empty()).then(|| changes.clone());
        changes
    }

    /// Changes the records, counts them, and returns what was under the key.
    pub(crate) fn apply(&mut self, change: RecordChange<'_>) -> Result<Option<Row>, StoreError> {
        let old = match change {
            RecordChange::Put { key, row } => {
                let old = self.discount(key)?;
                self.len += 1;
                self.bytes += stored_bytes(key, row);
                old
            }
            RecordChange::Delete { key } => self.discount(key)?,
            RecordChange::Clear => {
                (self.len, self.bytes) = (0, 0);
                None
            }
        };
        self.pending.apply(change);
        Ok(old)
    }

    /// Subtracts a record that is about to be replaced from the counts. This read of the disk is the price of exact
    /// counts.
    fn discount(&mut self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        let old = self.get(key)?;
        if let Some(row) = &old {
            self.len = self.len.saturating_sub(1);
            self.bytes = self.bytes.saturating_sub(stored_bytes(key, row.as_row_ref()));
        }
        Ok(old)
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        for changes in self.overlays() {
            match changes.get(key) {
                Overlaid::Record(row) => return Ok(Some(row.to_row())),
                Overlaid::Nothing => return Ok(None),
                Overlaid::Unchanged => {}
            }
        }
        self.disk.as_ref().map_or(Ok(None), |disk| disk.get(key))
    }

    fn overlays(&self) -> impl Iterator<Item = &Overlay> {
        std::iter::once(&self.pending).chain(&self.frozen)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.overlays().map(Overlay::heap_bytes).sum()
    }

    pub(crate) fn range(&self, bounds: KeyBounds<'_>, reverse: bool, limit: Option<usize>) -> TableRange<'_> {
        match self.layers().cursor(bounds, reverse) {
            Ok(cursor) => TableRange::layers(cursor, limit),
            Err(error) => TableRange::failed(error),
        }
    }

    /// Lends the records between the bounds in key order.
    pub(crate) fn visit(&self, bounds: KeyBounds<'_>, each: &mut Visitor<'_>) -> Result<(), StoreError> {
        let mut cursor = self.layers().cursor(bounds, false)?;
        loop {
            cursor.advance()?;
            if cursor.head().is_none_or(|(key, row)| each(key, row).is_break()) {
                return Ok(());
            }
        }
    }

    fn layers(&self) -> Layers<'_> {
        Layers { overlays: [Some(&self.pending), self.frozen.as_ref()], disk: self.disk.as_ref() }
    }
}

// A shared reference only reads one commit, and a panic of the database becomes an error.
impl RefUnwindSafe for DiskRecords {}

impl std::fmt::Debug for DiskRecords {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DiskRecords")
            .field("len", &self.len)
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}

fn stored_bytes(key: &[u8], row: RowRef<'_>) -> u64 {
    (key.len() + row.value().len()) as u64
}
