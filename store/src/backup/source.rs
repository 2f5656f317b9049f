//! Streams the tables of a view as the bytes of a backup.

use std::ops::ControlFlow;
use std::sync::Arc;

use tabularaft_schema::{Table, TableDef, TableName};

use super::error::BackupError;
use super::item::{BackupHeader, BackupSummary, BackupTable};
use super::writer::BackupWriter;
use crate::error::StoreError;
use crate::table::row::RowRef;
use crate::table::visitor::try_visit;
use crate::view::View;

/// The prefix of tables that a restore is filling. Backups of all tables leave them out.
pub const RESTORING_PREFIX: &str = TableName::RESTORING_PREFIX;

/// A backup of a view. It does not block writers; records that they overwrite stay in memory until this is dropped.
pub struct BackupSource {
    view: Arc<View>,
    writer: BackupWriter<Vec<u8>>,
    tables: Vec<BackupTable>,
    /// The index of the current table, and the key of its last record that was written.
    at: usize,
    cursor: Option<Vec<u8>>,
    records_total: u64,
    payload_bytes: u64,
    records: u64,
    end: Option<BackupSummary>,
}

/// Some bytes of a backup, with its progress.
#[derive(Debug, Clone)]
pub struct BackupPart {
    /// The bytes that follow those of the part before.
    pub bytes: Vec<u8>,
    /// Records so far.
    pub records: u64,
    /// Present in the last part.
    pub end: Option<BackupSummary>,
}

impl BackupSource {
    /// A backup of these tables, or of all if none is named. Of tables with local content only the definition is
    /// written, since their records differ from node to node.
    ///
    /// # Errors
    /// A table does not exist, or this node holds no loaded copy of it.
    pub fn new(view: Arc<View>, header: &BackupHeader, only: &[TableName]) -> Result<Self, BackupError> {
        let tables = chosen(&view, only)?;
        let (mut records_total, mut payload_bytes) = (0, 0);
        for table in tables.iter().filter(|table| table.has_records) {
            let copy = view.table(table.id).ok_or(StoreError::NotHeld { table: table.id })?;
            if copy.is_loading() {
                return Err(StoreError::TableLoading { table: table.def.name.clone() }.into());
            }
            records_total += copy.len();
            payload_bytes += copy.payload_bytes();
        }
        let known = tables.iter().filter_map(|table| view.schema().table_by_id(table.id));
        let layouts: Vec<_> = known.map(|table| view.schema().layout(table)).collect();
        let writer = BackupWriter::with_layouts("the backup", Vec::new(), header, tables.clone(), &layouts)?;
        Ok(Self {
            view,
            writer,
            tables,
            at: 0,
            cursor: None,
            records_total,
            payload_bytes,
            records: 0,
            end: None,
        })
    }

    /// How many records the tables hold.
    pub fn records_total(&self) -> u64 {
        self.records_total
    }

    /// The bytes of their keys and records.
    pub fn payload_bytes(&self) -> u64 {
        self.payload_bytes
    }

    /// The next bytes, about `bytes_wanted` and at most one chunk of records more; `None` after the end.
    ///
    /// # Errors
    /// A record cannot be read.
    pub fn next_part(&mut self, bytes_wanted: usize) -> Result<Option<BackupPart>, BackupError> {
        if self.end.is_some() {
            return Ok(None);
        }
        while self.writer.out_mut().len() < bytes_wanted && self.end.is_none() {
            match self.tables.get(self.at) {
                Some(table) if table.has_records => self.some_records(bytes_wanted)?,
                Some(_) => self.next_table()?,
                None => self.end = Some(self.writer.end()?),
            }
        }
        let bytes = std::mem::take(self.writer.out_mut());
        Ok(Some(BackupPart { bytes, records: self.records, end: self.end }))
    }

    fn next_table(&mut self) -> Result<(), BackupError> {
        (self.at, self.cursor) = (self.at + 1, None);
        self.writer.end_table()
    }

    fn some_records(&mut self, bytes_wanted: usize) -> Result<(), BackupError> {
        let view = Arc::clone(&self.view);
        let id = self.tables.get(self.at).map(|table| table.id);
        let Some(copy) = id.and_then(|id| view.table(id)) else { return self.next_table() };
        let cursor = self.cursor.take();

        let write = |key: &[u8], row: RowRef<'_>| -> Result<_, BackupError> {
            self.writer.record(self.at, row.version(), row.owner(), &copy.record_of(row)?)?;
            self.records += 1;
            if self.writer.out_mut().len() < bytes_wanted {
                return Ok(ControlFlow::Continue(()));
            }
            self.cursor = Some(key.to_vec());
            Ok(ControlFlow::Break(()))
        };
        match try_visit(|each| copy.visit_rows_after(cursor.as_deref(), each), write)? {
            ControlFlow::Break(()) => Ok(()),
            ControlFlow::Continue(()) => self.next_table(),
        }
    }
}

fn chosen(view: &View, only: &[TableName]) -> Result<Vec<BackupTable>, BackupError> {
    let schema = view.schema();
    if let Some(missing) = only.iter().find(|name| schema.table(name.as_str()).is_none()) {
        let known = schema.tables().map(|table| table.def.name.to_string()).collect::<Vec<_>>().join(", ");
        return Err(BackupError::NoSuchTable { table: missing.to_string(), known });
    }
    let wanted = schema.tables().filter(|table| {
        let name = &table.def.name;
        if only.is_empty() {
            !name.is_being_restored() && !table.def.is_system()
        } else {
            only.contains(name)
        }
    });
    let tables = wanted.map(|table| BackupTable {
        id: table.id,
        def: Arc::new(restorable_def(table)),
        has_records: !table.def.options.local_content,
    });
    Ok(tables.collect())
}

/// Leaves out each unique index that is still being built. The records may have duplicates, which no restore could load.
fn restorable_def(table: &Table) -> TableDef {
    let mut def = TableDef::clone(&table.def);
    def.indexes.retain(|index| !(index.unique && table.building.contains(&index.name)));
    def
}
