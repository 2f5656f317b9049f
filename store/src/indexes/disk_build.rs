//! Building the stored indexes of a table in slices: one scan into external sorts, then the sorted entries into each
//! index's tree. Checkpoints write the changes that are made meanwhile, so the build holds none of them.

use std::sync::Arc;

use tabularaft_schema::{IndexValues, TableDef, TableId};

use super::build_progress::{log_progress, records_per_log_line};
use super::build_room::{PostponedBuilds, room_for};
use super::build_scan::{BuildScan, ScanSource};
use super::stored_entries::TREE_OVERHEAD_BYTES;
use super::table_indexes::Begun;
use crate::apply::writer_state::State;
use crate::checkpoint::{TablesFile, layout};
use crate::error::StoreError;
use crate::room::Room;
use crate::sort::{SortBuffer, SortSpace, SortedCursor, Sorter, is_lack_of_room, reserve_bytes};
use crate::store_shared::Shared;
use crate::table::state::TableState;

/// How many indexes share a scan. Each holds a run in memory.
const INDEXES_PER_SCAN_MAX: usize = 4;

/// The result of a slice.
pub(super) enum DiskBuildStep {
    Continues,
    /// All indexes are filled, or were cancelled.
    Ended,
    /// The build would leave too little of the volume to the writers.
    LacksRoom {
        needed_bytes: u64,
    },
}

/// The stored indexes of one table that are being built.
pub(super) struct DiskBuild {
    table: TableId,
    def: Arc<TableDef>,
    file: Arc<TablesFile>,
    /// Those that are neither filled nor cancelled.
    indexes: Vec<IndexBuild>,
    /// `None` once all records have been read.
    source: Option<ScanSource>,
    scan: BuildScan,
    records_total: u64,
    /// What the build leaves free on the volume; `None` until the first slice has measured the volume.
    reserve_bytes: Option<u64>,
}

struct IndexBuild {
    begun: Begun,
    /// `None` once its entries are sorted.
    sorter: Option<Sorter>,
    /// `Some` from then on, at the first entry that is not in the tree yet.
    sorted: Option<SortedCursor>,
    read: EntryCount,
    written: EntryCount,
}

#[derive(Default, Clone, Copy)]
struct EntryCount {
    entries: u64,
    bytes: u64,
}

impl DiskBuild {
    /// Begins the builds on disk that the table wants, as far as they share a scan.
    pub(super) fn begin(shared: &Arc<Shared>, state: &mut State, id: TableId) -> Option<Self> {
        let file = state.file.clone()?;
        let tickets: Vec<u64> = (0..INDEXES_PER_SCAN_MAX).map(|_| state.next_ticket()).collect();
        let table = state.tables.get_mut(&id)?;
        let records_total = table.records().len();

        let begun =
            tickets.into_iter().map_while(|ticket| table.indexes.begin_stored(ticket, records_total, &file));
        let indexes: Vec<_> = begun.map(|begun| IndexBuild::new(begun, &SortSpace::of(shared))).collect();
        if indexes.is_empty() {
            return None;
        }
        table.view = None;

        let build = Self {
            table: id,
            def: Arc::clone(&table.def),
            file,
            indexes,
            source: Some(ScanSource::of(table)),
            scan: BuildScan::default(),
            records_total,
            reserve_bytes: None,
        };
        state.note_changed(id);
        build.log_progress();
        Some(build)
    }

    pub(super) fn table(&self) -> TableId {
        self.table
    }

    /// Reads a slice of the records, or writes a slice of an index.
    pub(super) fn step(&mut self, shared: &Shared) -> Result<DiskBuildStep, StoreError> {
        self.follow_table(shared);
        if self.indexes.is_empty() {
            return Ok(DiskBuildStep::Ended);
        }
        if !self.has_room(shared) {
            return Ok(self.lacks_room(shared));
        }

        let sliced = if self.source.is_some() { self.read_slice(shared) } else { self.write_slice(shared) };
        match sliced {
            Ok(()) => Ok(DiskBuildStep::Continues),
            Err(error) if is_lack_of_room(&error) => Ok(self.lacks_room(shared)),
            Err(error) => Err(error),
        }
    }

    /// Gives the build up until the volume has room for it.
    pub(super) fn postpone(self, shared: &Shared, estimated_bytes: u64, postponed: &mut PostponedBuilds) {
        self.give_up(shared, |table| {
            let needed_bytes = postponed.postpone(table, estimated_bytes);
            table.indexes.await_room(needed_bytes);

            tracing::warn!(
                table = %table.def.name,
                needed_bytes,
                free_bytes = shared.volume.get().free_bytes,
                "the build of a stored index waits until its volume has more free space"
            );
        });
    }

    /// Frees what the build has taken of the volume. Its indexes are wanted again when `then` gets the table.
    pub(super) fn give_up(self, shared: &Shared, then: impl FnOnce(&mut TableState)) {
        let mut state = shared.lock();
        let was_staged = state.is_staged();
        let Some(table) = state.tables.get_mut(&self.table) else { return };

        self.indexes.iter().for_each(|index| table.indexes.give_up(index.begun.ticket));
        then(table);
        table.view = None;

        state.note_changed(self.table);
        state.publish_own(shared, was_staged);
    }

    /// Forgets the indexes that were cancelled, and lets the scan go on in the present records.
    fn follow_table(&mut self, shared: &Shared) {
        let state = shared.lock();
        let table = state.tables.get(&self.table);
        let present_keys: Vec<_> =
            self.indexes.iter().map(|index| table?.indexes.keys_of_build(index.begun.ticket)).collect();
        let newer = table.map(ScanSource::of);
        // What is dropped below may be large.
        drop(state);

        let newer =
            newer.filter(|newer| self.source.as_ref().is_some_and(|source| source.continues_in(newer)));
        let mut present_keys = present_keys.into_iter();
        self.indexes.retain_mut(|index| {
            let Some(keys) = present_keys.next().flatten() else { return false };
            // Keys belong to the layout of their source.
            if newer.is_some() {
                index.begun.keys = keys;
            }
            true
        });
        if newer.is_some() {
            self.source = newer;
        }
    }

    /// Whether the entries that have been read so far fit into their trees.
    fn has_room(&mut self, shared: &Shared) -> bool {
        let Some(free_bytes) = shared.measure_volume() else { return true };
        let reserved_bytes =
            *self.reserve_bytes.get_or_insert(reserve_bytes(free_bytes, shared.options.checkpoint_bytes));

        let unwritten = self.indexes.iter().map(|index| index.read.tree_bytes() - index.written.tree_bytes());
        let unwritten_bytes: u64 = unwritten.sum();
        let written_bytes: u64 = self.indexes.iter().map(|index| index.written.tree_bytes()).sum();
        let is_complete = unwritten_bytes == 0 && self.source.is_none();

        is_complete
            || (unwritten_bytes + reserved_bytes <= free_bytes
                && unwritten_bytes <= Room::outside_file(shared).spare_bytes(written_bytes))
    }

    /// Estimates the runs and trees of all records by those that have been read.
    fn lacks_room(&self, shared: &Shared) -> DiskBuildStep {
        let read_bytes: u64 = self.indexes.iter().map(|index| 2 * index.read.tree_bytes()).sum();
        let bytes_per_record = read_bytes.div_ceil(self.scan.records.max(1));
        let build_bytes = bytes_per_record.saturating_mul(self.records_total).max(read_bytes);

        let for_sort = room_for(build_bytes, shared.options.checkpoint_bytes);
        DiskBuildStep::LacksRoom {
            needed_bytes: for_sort.max(Room::outside_file(shared).free_bytes_for(build_bytes)),
        }
    }

    fn read_slice(&mut self, shared: &Shared) -> Result<(), StoreError> {
        let Some(source) = &self.source else { return Ok(()) };
        let log_lines_before = self.scan.records / records_per_log_line(self.records_total);
        let mut values = IndexValues::default();

        let is_read = self.scan.read_slice(source, shared.options.slice_bytes() / 8, |key, row| {
            let mut bytes = 0;
            for index in &mut self.indexes {
                source.values_of(&index.begun.keys, row, &mut values);
                bytes += index.add(&values, key)?;
            }
            Ok(bytes)
        })?;

        for index in &self.indexes {
            index.begun.progress.reached(self.scan.records.min(self.records_total));
        }
        if self.scan.records / records_per_log_line(self.records_total) > log_lines_before {
            self.log_progress();
        }
        if is_read {
            self.source = None;
        }
        Ok(())
    }

    /// Fills one index after the other, so that each frees its runs as early as it can.
    fn write_slice(&mut self, shared: &Shared) -> Result<(), StoreError> {
        let Some(index) = self.indexes.first_mut() else { return Ok(()) };
        let slice_bytes = (shared.options.slice_bytes() as u64 / 2).min(shared.volume.get().step_bytes());
        let slice = index.next_slice(slice_bytes)?;

        if slice.bytes() > 0 {
            let trees = index.begun.trees.as_ref().expect("a build on disk begins with its trees");
            let tree = layout::table_name(self.table, trees.entries.number());
            let tombstones = layout::table_name(self.table, trees.removed.number());
            return self.file.fill_entries(&tree, &tombstones, slice.entries());
        }

        let IndexBuild { begun, read, .. } = self.indexes.remove(0);
        let mut state = shared.lock();
        let was_staged = state.is_staged();
        state.index_filled(self.table, begun.ticket, read.entries, read.bytes);
        state.publish_own(shared, was_staged);

        tracing::info!(table = %self.def.name, index = begun.name, "the build of a secondary index has ended");
        Ok(())
    }

    fn log_progress(&self) {
        for index in &self.indexes {
            log_progress(
                &self.def.name,
                &index.begun.name,
                self.scan.records.min(self.records_total),
                self.records_total,
            );
        }
    }
}

impl IndexBuild {
    fn new(begun: Begun, space: &SortSpace) -> Self {
        Self {
            begun,
            sorter: Some(space.sorter()),
            sorted: None,
            read: EntryCount::default(),
            written: EntryCount::default(),
        }
    }

    /// Takes the entries of a record, and returns their bytes.
    fn add(&mut self, values: &IndexValues, storage_key: &[u8]) -> Result<usize, StoreError> {
        let sorter = self.sorter.as_mut().expect("no entry is written before all records are read");
        let mut bytes = 0;

        for value in values.iter() {
            sorter.push(value, storage_key)?;
            self.read.add(value.len() + storage_key.len());
            bytes += value.len() + storage_key.len();
        }
        Ok(bytes)
    }

    /// The next entries in their order; none after the last. They are read before the transaction begins, for which
    /// checkpoints wait.
    fn next_slice(&mut self, slice_bytes: u64) -> Result<SortBuffer, StoreError> {
        if let Some(sorter) = self.sorter.take() {
            self.sorted = Some(sorter.finish().cursor()?);
        }
        let sorted = self.sorted.as_mut().expect("the sorter has become a cursor");
        let mut slice = SortBuffer::default();

        while let Some(entry) = sorted.entry().filter(|_| (slice.bytes() as u64) < slice_bytes) {
            slice.push(entry, &[]);
            self.written.add(entry.len());
            sorted.advance()?;
        }
        Ok(slice)
    }
}

impl EntryCount {
    fn add(&mut self, entry_bytes: usize) {
        self.entries += 1;
        self.bytes += entry_bytes as u64;
    }

    fn tree_bytes(self) -> u64 {
        self.bytes + self.entries * TREE_OVERHEAD_BYTES
    }
}
