//! Writing many records into a new generation on disk, in bulk.

use std::sync::Arc;

use super::row_sorter::RowSorter;
use crate::checkpoint::{DiskTable, GenerationWriter, WrittenTree};
use crate::error::StoreError;
use crate::maps::{MemoryTable, OrderedMap, PageBuilder};
use crate::os::activity::note_step;
use crate::os::threads::{self, Threads};
use crate::sort::{SortSpace, is_lack_of_room};
use crate::table::row::RowRef;

/// How much is gathered before it is written in one transaction, in key order: large enough that the sync at its end
/// costs little, small enough that a checkpoint never waits long for the file.
const TRANSACTION_BYTES: usize = 8 * 1024 * 1024;
/// The same for [`write_table`], which has two transactions in memory at a time.
const BATCH_BYTES: usize = TRANSACTION_BYTES / 2;

/// Fills one generation. Each transaction is durable when it ends, but nothing refers to the generation yet.
pub(super) struct DiskWriter {
    pub(super) writer: GenerationWriter,
    gathered: OrderedMap,
    gathered_bytes: usize,
    space: SortSpace,
    /// The last key, as long as the keys ascend.
    last_key: Vec<u8>,
    /// Takes the records from the first one that is out of order. Each transaction would rewrite the whole tree otherwise.
    sorter: Option<RowSorter>,
}

impl DiskWriter {
    pub(super) fn new(writer: GenerationWriter, space: &SortSpace) -> Self {
        Self {
            writer,
            gathered: OrderedMap::new(),
            gathered_bytes: 0,
            space: space.clone(),
            last_key: Vec::new(),
            sorter: None,
        }
    }

    /// Takes a record, in any order.
    pub(super) fn push(&mut self, key: &[u8], row: RowRef<'_>) -> Result<(), StoreError> {
        self.gather_or_sort(key, row).map_err(|error| self.explain(error))
    }

    /// A sort without room ends the copy as a tree without room does.
    fn explain(&self, error: StoreError) -> StoreError {
        if is_lack_of_room(&error) { self.writer.room.give_up() } else { error }
    }

    fn gather_or_sort(&mut self, key: &[u8], row: RowRef<'_>) -> Result<(), StoreError> {
        if self.sorter.is_none() && self.last_key.as_slice() <= key {
            key.clone_into(&mut self.last_key);
            return self.gather(key, row);
        }

        let sorter =
            self.sorter.get_or_insert_with(|| RowSorter::new(&self.space, self.writer.room.spare_bytes()));
        // The gathered keys lie all over the table, and only what follows the last key of a tree is written in full pages.
        if std::mem::take(&mut self.gathered_bytes) > 0 {
            std::mem::take(&mut self.gathered).iter().try_for_each(|(key, row)| sorter.push(key, row))?;
        }

        sorter.push(key, row)?;
        if sorter.is_full() { self.gather_sorted().and_then(|()| self.flush()) } else { Ok(()) }
    }

    fn gather_sorted(&mut self) -> Result<(), StoreError> {
        let Some(sorter) = self.sorter.take() else { return Ok(()) };
        sorter.try_for_each(|key, row| self.gather(key, row))
    }

    fn gather(&mut self, key: &[u8], row: RowRef<'_>) -> Result<(), StoreError> {
        self.gathered_bytes += key.len() + row.encoded_bytes();
        self.gathered.insert(key, row);
        if self.gathered_bytes >= TRANSACTION_BYTES { self.flush() } else { Ok(()) }
    }

    /// Writes what is left, and returns the records as they are on disk.
    pub(super) fn finish(mut self) -> Result<(WrittenTree, Arc<DiskTable>), StoreError> {
        self.gather_sorted().map_err(|error| self.explain(error))?;
        self.flush()?;
        self.writer.finish()
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let gathered = std::mem::take(&mut self.gathered);
        self.gathered_bytes = 0;
        self.writer.write(gathered.iter())
    }
}

/// Writes a table in memory into a new generation; in key order, which costs a tenth of any other.
///
/// Fetching the scattered records of a set waits for the memory, and a transaction waits for the disk. So a second thread
/// writes one batch while this one collects the next.
pub(crate) fn write_table(
    mut writer: GenerationWriter,
    records: &MemoryTable,
    threads: &dyn Threads,
) -> Result<WrittenTree, StoreError> {
    writer.room.expect_records(records)?;

    records.sorted(|sorted| {
        let mut sorted = sorted.peekable();
        let mut batch = next_batch(&mut sorted, PageBuilder::default());
        let mut spare = PageBuilder::default();
        while sorted.peek().is_some() {
            let write = move || writer.write(batch.iter()).map(|()| (writer, batch));
            let (next, written) =
                threads::both(threads, "tabularaft-copy", || next_batch(&mut sorted, spare), write)?;
            (writer, spare) = written?;
            batch = next;
            note_step();
        }
        writer.write(batch.iter())?;

        let (tree, _) = writer.finish()?;
        Ok(tree)
    })
}

/// The records of one transaction, in the memory of an earlier batch.
fn next_batch<'r>(
    sorted: &mut impl Iterator<Item = (&'r [u8], RowRef<'r>)>,
    mut batch: PageBuilder,
) -> PageBuilder {
    batch.clear();
    for (key, row) in sorted {
        batch.push(key, row);
        if batch.record_bytes() >= BATCH_BYTES {
            break;
        }
    }
    batch
}
