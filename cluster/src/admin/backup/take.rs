//! Receives a backup from a node and writes it to a file.

use std::io::Write;

use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime;
use tabularaft_store::{
    BackupDecoder, BackupError, BackupHeader, BackupItem, BackupSummary, BackupTable, TableSummary,
};

use super::error::BackupFailure;
use super::feed::Pull;
use super::options::BackupOptions;
use super::report::BackupReport;
use crate::admin::AdminClient;
use crate::admin::protocol::OperationStatus;

/// Takes a backup and writes its bytes to `out`, each part while the next one is being fetched. Checksums and
/// digests are verified before this returns.
pub(super) async fn take<W: Write + Send + 'static>(
    client: &AdminClient,
    name: String,
    out: W,
    options: &BackupOptions,
    progress: &mut (dyn FnMut(&OperationStatus) + Send),
) -> Result<(W, BackupReport), BackupFailure> {
    let mut pull = Pull::begin(client, options.tables.clone(), options.read).await?;
    let taken = take_parts(&mut pull, Writing::new(name, out), progress).await;
    pull.end().await;
    taken
}

async fn take_parts<W: Write + Send + 'static>(
    pull: &mut Pull<'_>,
    writing: Writing<W>,
    progress: &mut (dyn FnMut(&OperationStatus) + Send),
) -> Result<(W, BackupReport), BackupFailure> {
    let mut done = Progress::of_records(0, pull.records_total);
    let mut under_way = runtime::blocking(move || Ok(writing));
    loop {
        let part = pull.next().await?;
        done.records = part.records;
        done.bytes += part.bytes.len() as u64;
        progress(&OperationStatus::running("writing", done));
        let writing = under_way.await.map_err(|_| BackupFailure::Panicked)??;
        under_way = runtime::blocking(move || writing.part(&part.bytes));
        if part.last {
            let writing = under_way.await.map_err(|_| BackupFailure::Panicked)??;
            return Ok(writing.finish()?);
        }
    }
}

/// A backup that is being written, and what its items have said for the report.
pub(super) struct Writing<W> {
    name: String,
    out: W,
    decoder: BackupDecoder,
    header: BackupHeader,
    tables: Vec<BackupTable>,
    summaries: Vec<(usize, TableSummary)>,
    end: Option<BackupSummary>,
}

impl<W: Write> Writing<W> {
    pub(super) fn new(name: String, out: W) -> Self {
        let decoder = BackupDecoder::new(name.as_str());
        let header = BackupHeader::default();
        Self { name, out, decoder, header, tables: Vec::new(), summaries: Vec::new(), end: None }
    }

    pub(super) fn part(mut self, bytes: &[u8]) -> Result<Self, BackupError> {
        let failed = |source| BackupError::Io { doing: "writing", file: self.name.clone(), source };
        self.out.write_all(bytes).map_err(failed)?;
        self.decoder.push(bytes);
        while let Some(item) = self.decoder.next_item()? {
            match item {
                BackupItem::Header(header) => self.header = header,
                BackupItem::Table(table) => self.tables.push(table),
                BackupItem::TableEnd { table, summary } => self.summaries.push((table, summary)),
                BackupItem::End(end) => self.end = Some(end),
                _ => {}
            }
        }
        Ok(self)
    }

    pub(super) fn finish(self) -> Result<(W, BackupReport), BackupError> {
        self.decoder.finish()?;
        let (file, offset) = (self.name, self.decoder.offset());
        let end = self.end.ok_or(BackupError::Truncated { file, offset })?;
        Ok((self.out, BackupReport::new(&self.header, &self.tables, &self.summaries, end)))
    }
}
