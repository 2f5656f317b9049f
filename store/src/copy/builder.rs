//! Building a copy of a table from the chunks that arrive.

use std::sync::Arc;

use tabularaft_schema::{CopyMode, TableDef, TableId, TableKind, TableName};

use super::chunk::WireChunk;
use super::disk_writer::{DiskWriter, write_table};
use super::error::ChunkError;
use super::loaded_table::{LoadedRecords, LoadedTable};
use crate::checkpoint::{GenerationWriter, TablesFile, WrittenTree};
use crate::error::StoreError;
use crate::maps::{HashedBuilder, MemoryTable, OrderedBuilder};
use crate::os::threads::Threads;
use crate::room::{BulkWrite, TableSize};
use crate::sort::SortSpace;
use crate::table::digest::TableDigest;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_records::DiskRecords;

/// Gathers the chunks of one table in order. Nothing of it is visible until it is finished and installed; dropping it
/// unfinished removes what it has written.
pub struct TableBuilder {
    id: TableId,
    def: Arc<TableDef>,
    /// For a copy that is gathered in memory, and then written to the disk.
    writer: Option<GenerationWriter>,
    threads: Arc<dyn Threads>,
    target: Target,
    /// Of the source's table.
    size: TableSize,
    progress: Received,
    digest: TableDigest,
}

/// How far a copy has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Received {
    /// How many records have arrived.
    pub records: u64,
    /// Their keys and values together.
    pub bytes: u64,
    /// The cursor to ask for the next chunk with, also after a broken stream; `None` before the first chunk.
    pub cursor: Option<Vec<u8>>,
    /// Whether the last chunk has arrived.
    pub complete: bool,
}

/// Where the records go.
enum Target {
    /// An ordered table in memory; they come in key order.
    Ordered(OrderedBuilder),
    /// A set in memory; they come in any order.
    Hashed(HashedBuilder),
    /// The disk alone.
    Disk(Box<DiskWriter>),
}

/// A complete copy that has not been compared with its source yet.
pub struct UncheckedTable {
    name: TableName,
    table: LoadedTable,
}

impl TableBuilder {
    pub(crate) fn new(
        id: TableId,
        def: Arc<TableDef>,
        mode: CopyMode,
        file: Option<&Arc<TablesFile>>,
        threads: &Arc<dyn Threads>,
        space: &SortSpace,
    ) -> Self {
        let room = BulkWrite::new(space.store(), id, def.name.clone());
        let mut writer = file.filter(|_| mode.is_on_disk()).map(|file| GenerationWriter::new(file, room));
        let target = match writer.take_if(|_| mode == CopyMode::DiscOnly) {
            Some(writer) => Target::Disk(Box::new(DiskWriter::new(writer, space))),
            _ if def.kind == TableKind::Set => Target::Hashed(HashedBuilder::new()),
            _ => Target::Ordered(OrderedBuilder::new()),
        };
        let (progress, digest) = (Received::default(), TableDigest::default());
        Self {
            id,
            def,
            writer,
            threads: Arc::clone(threads),
            target,
            size: TableSize::default(),
            progress,
            digest,
        }
    }

    /// The table this builds a copy of.
    pub fn table(&self) -> TableId {
        self.id
    }

    /// After [`Self::expect_size`]: the source has this [`order_seed`](crate::TableView::order_seed). A set takes it over, and is
    /// then built from one end to the other.
    #[doc(hidden)]
    pub fn expect_order(&mut self, seed: u64) {
        if matches!(self.target, Target::Hashed(_)) && self.progress.records == 0 {
            self.target =
                Target::Hashed(HashedBuilder::in_order_of(seed, self.size.records, self.size.bytes));
        }
    }

    /// Before the first chunk: the source's table has this size.
    ///
    /// # Errors
    /// The table cannot fit on the volume.
    #[doc(hidden)]
    pub fn expect_size(&mut self, size: TableSize) -> Result<(), StoreError> {
        self.size = size;
        let writer = if let Target::Disk(disk) = &mut self.target {
            Some(&mut disk.writer)
        } else {
            self.writer.as_mut()
        };
        writer.map_or(Ok(()), |writer| writer.room.expect(size))
    }

    /// How far the copy has come, and where it resumes.
    pub fn progress(&self) -> &Received {
        &self.progress
    }

    /// Takes the chunk that follows the last one.
    ///
    /// # Errors
    /// A chunk that is damaged, of another table or out of order is rejected, and the builder is unchanged. After
    /// any other error the builder cannot be used any more.
    pub fn push(&mut self, chunk: &[u8]) -> Result<&Received, StoreError> {
        let chunk = WireChunk::read(chunk).map_err(|error| self.refused(error))?;
        if chunk.table != self.id {
            return Err(self.refused(ChunkError::OtherTable { found: chunk.table }));
        }
        if self.progress.complete {
            return Err(self.refused(ChunkError::Completeness { complete: true }));
        }
        if chunk.after != self.progress.cursor.as_deref() {
            return Err(self.refused(ChunkError::OutOfOrder));
        }
        self.take(&chunk)?;
        chunk.digest_into(&mut self.digest);
        self.progress.records += chunk.records.len() as u64;
        self.progress.complete = chunk.next.is_none();
        if let Some(next) = chunk.next {
            self.progress.cursor = Some(next.to_vec());
        }
        Ok(&self.progress)
    }

    /// Finishes the copy, if it is complete and its digest is that of the source.
    ///
    /// # Errors
    /// Chunks are missing, the digest differs, or the disk cannot be written.
    ///
    /// # Durability
    /// In the disc modes all records are on disk when this returns.
    pub fn finish(self, expected: TableDigest) -> Result<LoadedTable, StoreError> {
        self.build()?.check(expected)
    }

    /// The first step of [`finish`](Self::finish): builds the table while the source is still computing the digest.
    ///
    /// # Errors
    /// Chunks are missing, or the disk cannot be written.
    pub fn build(self) -> Result<UncheckedTable, StoreError> {
        if !self.progress.complete {
            return Err(self.refused(ChunkError::Completeness { complete: false }));
        }
        let (records, tree) = match self.target {
            Target::Disk(writer) => {
                let (tree, table) = writer.finish()?;
                let records = DiskRecords::of(table, self.progress.records, self.progress.bytes);
                (LoadedRecords::Disk(records), Some(tree))
            }
            Target::Ordered(builder) => {
                saved(MemoryTable::Ordered(builder.finish()), self.writer, &*self.threads)?
            }
            Target::Hashed(builder) => {
                saved(MemoryTable::Hashed(builder.finish()), self.writer, &*self.threads)?
            }
        };
        let (digest, bytes) = (self.digest, self.progress.bytes);
        let table =
            LoadedTable { id: self.id, records, digest, bytes, tree, unsaved_keys: 0, unsaved_bytes: 0 };
        Ok(UncheckedTable { name: self.def.name.clone(), table })
    }

    fn take(&mut self, chunk: &WireChunk<'_>) -> Result<(), StoreError> {
        for record in &chunk.records {
            self.progress.bytes += record.bytes();
            match &mut self.target {
                Target::Disk(writer) => writer.push(record.key, record.row())?,
                Target::Hashed(builder) => builder.push(record.key, record.row()),
                Target::Ordered(builder) => {
                    if builder.push(record.key, record.row()).is_err() {
                        return Err(self.refused(ChunkError::OutOfOrder));
                    }
                }
            }
        }
        Ok(())
    }

    fn refused(&self, source: ChunkError) -> StoreError {
        StoreError::Chunk { table: self.def.name.clone(), source }
    }
}

fn saved(
    records: MemoryTable,
    writer: Option<GenerationWriter>,
    threads: &dyn Threads,
) -> Result<(LoadedRecords, Option<WrittenTree>), StoreError> {
    let Some(writer) = writer else {
        return Ok((LoadedRecords::Memory { records, changed: DirtyKeys::whole() }, None));
    };
    let tree = write_table(writer, &records, threads)?;
    Ok((LoadedRecords::Memory { records, changed: DirtyKeys::default() }, Some(tree)))
}

impl UncheckedTable {
    /// The digest of the records that have arrived.
    pub fn digest(&self) -> TableDigest {
        self.table.digest
    }

    /// The copy, if its digest is that of the source. Otherwise it is deleted, also from disk.
    ///
    /// # Errors
    /// The digest differs.
    pub fn check(self, expected: TableDigest) -> Result<LoadedTable, StoreError> {
        let found = self.table.digest;
        if found == expected {
            Ok(self.table)
        } else {
            Err(StoreError::CopyDiffers { table: self.name, expected, found })
        }
    }
}
