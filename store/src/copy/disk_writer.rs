//! Writing many records into a new generation on disk, in bulk.

use std::sync::Arc;

use tabularaft_schema::TableId;

use crate::checkpoint::{DiskTable, Generation, GenerationWriter, TablesFile};
use crate::error::StoreError;
use crate::maps::{MemoryTable, OrderedMap};
use crate::table::row::RowRef;

/// How much is gathered before it is written in one transaction, in key order: large enough that the sync at its end
/// costs little, small enough that a checkpoint never waits long for the file.
const TRANSACTION_BYTES: usize = 8 * 1024 * 1024;

/// Fills one generation. Each transaction is durable when it ends, but nothing refers to the generation yet.
pub(super) struct DiskWriter {
    writer: GenerationWriter,
    gathered: OrderedMap,
    gathered_bytes: usize,
}

impl DiskWriter {
    pub(super) fn new(file: &Arc<TablesFile>, table: TableId) -> Self {
        Self { writer: GenerationWriter::new(file, table), gathered: OrderedMap::new(), gathered_bytes: 0 }
    }

    /// Takes a record, in any order.
    pub(super) fn push(&mut self, key: &[u8], row: RowRef<'_>) -> Result<(), StoreError> {
        self.gathered_bytes += key.len() + row.encoded_bytes();
        self.gathered.insert(key, row);
        if self.gathered_bytes >= TRANSACTION_BYTES { self.flush() } else { Ok(()) }
    }

    /// Takes all records of a table in memory; in key order, which costs a tenth of any other.
    pub(super) fn push_all(&mut self, records: &MemoryTable) -> Result<(), StoreError> {
        records.sorted(|sorted| {
            let mut sorted = sorted.peekable();
            while sorted.peek().is_some() {
                let mut bytes = 0;
                self.writer.write(std::iter::from_fn(|| {
                    let (key, row) = sorted.next_if(|_| bytes < TRANSACTION_BYTES)?;
                    bytes += key.len() + row.encoded_bytes();
                    Some((key, row))
                }))?;
            }
            Ok(())
        })
    }

    /// Writes what is left, and returns the records as they are on disk.
    pub(super) fn finish(mut self) -> Result<(Generation, Arc<DiskTable>), StoreError> {
        self.flush()?;
        self.writer.finish()
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let gathered = std::mem::take(&mut self.gathered);
        self.gathered_bytes = 0;
        self.writer.write(gathered.iter())
    }
}
