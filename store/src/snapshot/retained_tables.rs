//! Tables that a store had only in memory, for the next store of the same process.
//!
//! A node whose disk has failed opens its data again. No process has ended, so no ram table may lose a record by that:
//!
//! ```text
//! unsafe: the disks of all nodes fill up -> each node opens its data again -> no node has the ram tables any more
//! safe:   ... -> each node opens its data, and its ram tables continue with the records that they had
//! ```

use litemap::LiteMap;
use tabularaft_schema::TableId;

use crate::entry::position::{LogIndex, Position};
use crate::maps::MemoryTable;
use crate::table::first_save::FirstSave;
use crate::table::view::{CopyState, Records, TableView};
use crate::view::View;

/// The tables of a store that no checkpoint has, as they were when it was closed. Cloning shares the records.
#[derive(Debug, Clone)]
pub struct RetainedTables {
    /// Entries up to here are in the records, or were logged before the process had any.
    pub(crate) upto: LogIndex,
    /// See [`Store::note_leader`](crate::store::Store::note_leader).
    pub(crate) first_term: u64,
    /// The greatest version of a record with local content.
    pub(crate) local_version: u64,
    tables: LiteMap<TableId, RetainedTable>,
}

/// The records of one table.
#[derive(Debug, Clone)]
pub(crate) struct RetainedTable {
    pub(crate) records: MemoryTable,
    /// Effects of entries before this log index are in the records.
    pub(crate) from: u64,
    pub(crate) first_save: FirstSave,
}

impl RetainedTables {
    /// `view`: the last that was published. Later changes are in the log.
    pub(crate) fn of(
        view: &View,
        in_checkpoint: impl Fn(TableId) -> bool,
        replayed_upto: Option<LogIndex>,
        first_term: u64,
        local_version: u64,
    ) -> Self {
        let is_saved = |table: &TableView| {
            if table.def().options.local_content {
                table.mode().is_on_disk()
            } else {
                in_checkpoint(table.id())
            }
        };
        let tables = view.tables().filter(|table| !is_saved(table)).filter_map(|table| {
            let Records::Memory(records) = &table.records else { return None };
            let from = table.complete_from(view.applied_index())?;
            let first_save = table.first_save.clone();
            Some((table.id(), RetainedTable { records: records.clone(), from, first_save }))
        });
        let upto = replayed_upto.unwrap_or_default().max(view.applied_index());
        Self { upto, first_term, local_version, tables: tables.collect() }
    }

    /// Drops tables that lack entries which will not be applied again.
    pub(crate) fn keep_newer_than(&mut self, applied: Option<Position>) {
        self.tables.retain(|_, table| applied.is_none_or(|applied| table.from > applied.index));
    }

    pub(crate) fn take(&mut self, table: TableId) -> Option<RetainedTable> {
        self.tables.remove(&table)
    }
}

impl TableView {
    /// The first log index whose effects the records lack; `None` while they have not arrived.
    fn complete_from(&self, applied: LogIndex) -> Option<u64> {
        match self.state {
            CopyState::Ready => Some(applied.0 + 1),
            // The records are newer than the rest of the node.
            CopyState::Loading { floor, .. } if floor > applied => Some(floor.0 + 1),
            CopyState::Loading { .. } => None,
        }
    }
}
