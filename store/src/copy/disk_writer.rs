//! Writing many records into a new generation on disk, in bulk.

use std::sync::Arc;

use tabularaft_schema::TableId;

use crate::checkpoint::{DiskTable, Generation, TablesFile, layout};
use crate::error::StoreError;
use crate::maps::{MemoryTable, OrderedMap};
use crate::table::row::RowRef;

/// How much is gathered before it is written in one transaction, in key order: large enough that the sync at its end
/// costs little, small enough that a checkpoint never waits long for the file.
const TRANSACTION_BYTES: usize = 8 * 1024 * 1024;

/// Fills one generation. Each transaction is durable when it ends, but nothing refers to the generation yet.
pub(super) struct DiskWriter {
    file: Arc<TablesFile>,
    name: String,
    gathered: OrderedMap,
    gathered_bytes: usize,
    generation: Generation,
}

impl DiskWriter {
    pub(super) fn new(file: &Arc<TablesFile>, table: TableId) -> Self {
        let generation = file.new_generation();
        Self {
            file: Arc::clone(file),
            name: layout::table_name(table, generation.number()),
            gathered: OrderedMap::new(),
            gathered_bytes: 0,
            generation,
        }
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
                self.write(std::iter::from_fn(|| {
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
        let table = self.file.disk_table(&self.file.read()?, &self.name)?;
        let table = table.expect("the last transaction has created the table and only its holder removes it");
        Ok((self.generation, Arc::new(table)))
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let gathered = std::mem::take(&mut self.gathered);
        self.gathered_bytes = 0;
        self.write(gathered.iter())
    }

    fn write<'r>(&self, records: impl Iterator<Item = (&'r [u8], RowRef<'r>)>) -> Result<(), StoreError> {
        let transaction = self.file.write()?;
        let table = transaction.open_table(layout::records(&self.name)).map_err(redb::Error::from);
        let written = table.and_then(|mut table| layout::insert_sorted(&mut table, records));
        written.map_err(|error| self.file.failed("writing", error))?;
        self.file.commit(transaction)
    }
}
