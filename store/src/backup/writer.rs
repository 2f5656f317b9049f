//! Writing a backup record by record.

use std::io::Write;
use std::sync::Arc;

use tabularaft_schema::{IndexOn, Layout};
use xxhash_rust::xxh3::Xxh3;

use super::error::BackupError;
use super::form::{
    CHUNK_BYTES, ChunkHead, EndForm, FrameKind, HeaderForm, PREAMBLE, RecordForm, TableEndForm, TableForm,
    encode, frame_head,
};
use super::item::{BackupHeader, BackupRecord, BackupSummary, BackupTable, TableSummary};
use crate::os::checksummed::Header;

/// Writes a backup to `W`: first all definitions, then the records of one table after the other. Holds one chunk of
/// records in memory.
///
/// ```
/// use tabularaft_store::{BackupReader, BackupWriter};
/// # let header = tabularaft_store::BackupHeader { cluster_name: "c".into(), ..Default::default() };
///
/// let (file, summary) = BackupWriter::new("a backup", Vec::new(), &header, Vec::new())?.finish()?;
/// assert_eq!(summary.bytes, file.len() as u64);
/// assert_eq!(BackupReader::new("a backup", file.as_slice())?.header().cluster_name, "c");
/// # Ok::<(), tabularaft_store::BackupError>(())
/// ```
pub struct BackupWriter<W> {
    name: String,
    out: W,
    hasher: Xxh3,
    tables: Vec<BackupTable>,
    /// The table whose records are being written.
    at: usize,
    chunk: Vec<u8>,
    chunk_records: u32,
    summary: TableSummary,
    total: BackupSummary,
}

impl<W: Write> BackupWriter<W> {
    /// Begins a backup of these tables; `name` is used in error messages.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn new(
        name: impl Into<String>,
        out: W,
        header: &BackupHeader,
        tables: Vec<BackupTable>,
    ) -> Result<Self, BackupError> {
        Self::with_layouts(name, out, header, tables, &[])
    }

    /// As [`new`](Self::new), with a layout for each table, as [`BackupReader::layouts`](crate::BackupReader::layouts) has
    /// them. Without its layout a table is restored with the stored types of its fields, such as bytes for a UUID.
    ///
    /// # Errors
    /// The output cannot be written, or a layout is not that of its table.
    pub fn with_layouts(
        name: impl Into<String>,
        out: W,
        header: &BackupHeader,
        tables: Vec<BackupTable>,
        layouts: &[Arc<Layout>],
    ) -> Result<Self, BackupError> {
        let form = |(at, table): (usize, &BackupTable)| {
            let is_over_paths = table.def.indexes.iter().any(|index| matches!(index.on, IndexOn::Fields(_)));
            match layouts.get(at).filter(|layout| is_over_paths || !layout.is_only(&table.def.shape)) {
                Some(layout) => {
                    layout.check_table(&table.def).map(|()| TableForm::V2(table.clone(), Arc::clone(layout)))
                }
                None => Ok(TableForm::V1(table.clone())),
            }
        };
        let forms = tables.iter().enumerate().map(form).collect::<Result<Vec<_>, _>>()?;
        let mut writer = Self {
            name: name.into(),
            out,
            hasher: Xxh3::new(),
            tables: Vec::new(),
            at: 0,
            chunk: Vec::new(),
            chunk_records: 0,
            summary: TableSummary::default(),
            total: BackupSummary::default(),
        };
        let mut preamble = [0; Header::BYTES];
        PREAMBLE.seal(&mut preamble);
        writer.write(&preamble)?;
        let form = HeaderForm::V1 { header: header.clone(), tables: tables.len() as u32 };
        writer.frame(FrameKind::Header, &encode(&form))?;
        for form in &forms {
            writer.frame(FrameKind::Table, &encode(form))?;
        }
        writer.tables = tables;
        Ok(writer)
    }

    /// Adds a record to the table at this place among the definitions. Records come table by table, in the order of the
    /// definitions; within a table in any order.
    ///
    /// # Errors
    /// The record is none of its table, the table is already complete, or the output cannot be written.
    pub fn push(&mut self, table: usize, record: &BackupRecord) -> Result<(), BackupError> {
        self.record(table, record.version, record.owner, &record.record)
    }

    pub(super) fn record(
        &mut self,
        table: usize,
        version: u64,
        owner: Option<crate::data_dir::incarnation::Incarnation>,
        record: &[u8],
    ) -> Result<(), BackupError> {
        self.advance_to(table)?;
        let out_of_order = || BackupError::OutOfOrder { table, at: self.at, tables: self.tables.len() };
        let into = self.tables.get(table).filter(|table| table.has_records).ok_or_else(out_of_order)?;
        // Not its size: the table's limit may have been lowered since it was written.
        into.def
            .shape
            .check(record)
            .map_err(|source| BackupError::Record { table: into.def.name.to_string(), source })?;
        self.chunk =
            postcard::to_extend(&RecordForm { version, owner, record }, std::mem::take(&mut self.chunk))
                .expect("records have only types that postcard encodes");
        self.chunk_records += 1;
        self.summary.content.add(record);
        self.summary.bytes += record.len() as u64;
        if self.chunk.len() >= CHUNK_BYTES { self.end_chunk() } else { Ok(()) }
    }

    /// Ends the backup. Tables without any record are written as empty ones.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn finish(mut self) -> Result<(W, BackupSummary), BackupError> {
        self.end()?;
        self.out.flush().map_err(|source| self.failed(source))?;
        Ok((self.out, self.total))
    }

    pub(super) fn end(&mut self) -> Result<BackupSummary, BackupError> {
        while self.at < self.tables.len() {
            self.end_table()?;
        }
        let form = EndForm::V1 { records: self.total.records, digest: self.hasher.digest128() };
        self.frame(FrameKind::End, &encode(&form))?;
        Ok(self.total)
    }

    pub(super) fn out_mut(&mut self) -> &mut W {
        &mut self.out
    }

    fn advance_to(&mut self, table: usize) -> Result<(), BackupError> {
        if table < self.at || table >= self.tables.len() {
            return Err(BackupError::OutOfOrder { table, at: self.at, tables: self.tables.len() });
        }
        while self.at < table {
            self.end_table()?;
        }
        Ok(())
    }

    pub(super) fn end_table(&mut self) -> Result<(), BackupError> {
        self.end_chunk()?;
        let summary = std::mem::take(&mut self.summary);
        if self.tables.get(self.at).is_some_and(|table| table.has_records) {
            let form =
                TableEndForm::V1 { table: self.at as u32, content: summary.content, bytes: summary.bytes };
            self.frame(FrameKind::TableEnd, &encode(&form))?;
        }
        self.total.records += summary.content.records;
        self.at += 1;
        Ok(())
    }

    fn end_chunk(&mut self) -> Result<(), BackupError> {
        if self.chunk_records == 0 {
            return Ok(());
        }
        let head = ChunkHead { table: self.at as u32, records: std::mem::take(&mut self.chunk_records) };
        let mut payload = encode(&head);
        payload.append(&mut self.chunk);
        self.frame(FrameKind::Records, &payload)
    }

    fn frame(&mut self, kind: FrameKind, payload: &[u8]) -> Result<(), BackupError> {
        self.write(&frame_head(kind, payload))?;
        self.write(payload)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), BackupError> {
        self.out.write_all(bytes).map_err(|source| self.failed(source))?;
        self.hasher.update(bytes);
        self.total.bytes += bytes.len() as u64;
        Ok(())
    }

    fn failed(&self, source: std::io::Error) -> BackupError {
        BackupError::Io { doing: "writing", file: self.name.clone(), source }
    }
}
