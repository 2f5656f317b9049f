//! Estimates the memory and the disk space that a copy takes at its peak. A pure core.

use tabularaft_engine::replica::copy_report::{CopyReport, ReportedCopy};
use tabularaft_engine::transfer::room::least_index_bytes;
use tabularaft_schema::{CopyMode, Table, TableKind};
use tabularaft_store::TableSize;

// The figures for memory are measured: the growth of the peak of `store-admin node run`, for records of 50 bytes to 70 kB.
/// What a record takes in memory besides its key and value, and what the allocator adds to those.
const HEAP_BYTES_PER_RECORD: u64 = 20;
const HEAP_PERCENT: u64 = 130;
/// The chunks on their way.
const TRANSFER_BYTES_MAX: u64 = 6 << 20;
/// The cache of the database file.
const CACHE_BYTES_MAX: u64 = 32 << 20;
/// That cache, and the batches that are being written.
const WRITING_BYTES_MAX: u64 = 58 << 20;
/// The records that a disc-only copy gathers or sorts.
const GATHERING_BYTES_MAX: u64 = 17 << 20;
const INDEX_SORT_BYTES_MAX: u64 = 40 << 20;

/// How a node holds a table.
#[derive(Clone, Copy)]
pub(super) struct CopyForm {
    pub(super) mode: CopyMode,
    pub(super) stores_indexes: bool,
}

/// The way of one node from its present form of a table to the wanted form.
pub(super) struct CopyNeed<'a> {
    pub(super) table: &'a Table,
    /// A loaded copy, which gives the sizes.
    pub(super) model: &'a ReportedCopy,
    /// What the records take on disk.
    pub(super) tree_bytes: u64,
    pub(super) present: Option<CopyForm>,
    pub(super) wanted: CopyForm,
    pub(super) has_source_in_memory: bool,
}

impl CopyNeed<'_> {
    pub(super) fn enters_memory(&self) -> bool {
        self.wanted.is_in_memory() && !self.present.is_some_and(CopyForm::is_in_memory)
    }

    pub(super) fn disk_bytes(&self) -> u64 {
        let tree_bytes = if self.enters_disk() { self.tree_bytes } else { 0 };
        let sort_bytes = if self.sorts_records() { self.size().packed_bytes() } else { 0 };
        // The sort's file is gone before the indexes are built.
        tree_bytes + sort_bytes.max(self.new_stored_index_bytes())
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        let held_bytes = self.present.map_or(0, |form| self.held_bytes(form));
        self.held_bytes(self.wanted).saturating_sub(held_bytes) + self.buffer_bytes()
    }

    /// The build of an index takes about as much in memory as on disk.
    fn held_bytes(&self, form: CopyForm) -> u64 {
        let model = self.model;
        let record_bytes = if form.is_in_memory() {
            model.payload_bytes * HEAP_PERCENT / 100 + model.records * HEAP_BYTES_PER_RECORD
        } else {
            0
        };
        let stored_bytes = model.storable_index_bytes.filter(|_| form.has_stored_indexes()).unwrap_or(0);
        record_bytes + model.all_index_bytes.unwrap_or(0).saturating_sub(stored_bytes)
    }

    /// A small table does not fill the buffers.
    fn buffer_bytes(&self) -> u64 {
        let file_bytes = match self.present {
            _ if self.enters_disk() => (self.tree_bytes / 4 * 9).min(WRITING_BYTES_MAX),
            Some(_) if self.enters_memory() => self.tree_bytes.min(CACHE_BYTES_MAX),
            _ => 0,
        };
        if self.present.is_some() {
            return file_bytes;
        }

        let packed_bytes = self.size().packed_bytes();
        let gathering_bytes =
            if self.wanted.is_in_memory() { 0 } else { packed_bytes.min(GATHERING_BYTES_MAX) };
        let index_sort_bytes = (3 * self.model.all_index_bytes.unwrap_or(0)).min(INDEX_SORT_BYTES_MAX);
        file_bytes + (packed_bytes / 2).min(TRANSFER_BYTES_MAX) + gathering_bytes.max(index_sort_bytes)
    }

    fn new_stored_index_bytes(&self) -> u64 {
        if !self.wanted.has_stored_indexes() || self.present.is_some_and(CopyForm::has_stored_indexes) {
            return 0;
        }
        self.model.storable_index_bytes.unwrap_or_else(|| least_index_bytes(self.table, self.model.records))
    }

    fn enters_disk(&self) -> bool {
        self.wanted.mode.is_on_disk() && !self.present.is_some_and(|form| form.mode.is_on_disk())
    }

    /// A set in memory sends its records in no order.
    fn sorts_records(&self) -> bool {
        self.present.is_none()
            && !self.wanted.is_in_memory()
            && self.table.def.kind == TableKind::Set
            && self.has_source_in_memory
    }

    fn size(&self) -> TableSize {
        TableSize::new(self.model.records, self.model.payload_bytes)
    }
}

impl CopyForm {
    /// A diskless node has every table in memory.
    pub(super) fn on(self, node: &CopyReport) -> Self {
        if node.is_diskless { Self { mode: CopyMode::Ram, ..self } } else { self }
    }

    fn is_in_memory(self) -> bool {
        self.mode != CopyMode::DiscOnly
    }

    fn has_stored_indexes(self) -> bool {
        self.stores_indexes && !self.is_in_memory()
    }
}
