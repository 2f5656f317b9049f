//! Reading a backup from a file.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{Layout, Record, RecordError};

use super::decoder::BackupDecoder;
use super::error::BackupError;
use super::item::{
    BackedUp, BackupHeader, BackupItem, BackupRecord, BackupSummary, BackupTable, TableSummary,
};

/// Reads a backup: its header and definitions at once, then record by record with [`Iterator`], each as its Rust
/// type or as JSON. Holds one chunk of records in memory. Every part is verified before it is returned; the backup
/// is complete if the iterator ends without an error.
///
/// ```no_run
/// use tabularaft_store::BackupReader;
///
/// let mut backup = BackupReader::open("monday.backup".as_ref())?;
/// while let Some(entry) = backup.next().transpose()? {
///     println!("{}: {}", entry.def.name, backup.to_json(&entry).unwrap());
/// }
/// # Ok::<(), tabularaft_store::BackupError>(())
/// ```
pub struct BackupReader<R = File> {
    name: String,
    input: R,
    decoder: BackupDecoder,
    header: BackupHeader,
    tables: Vec<BackupTable>,
    layouts: Vec<Arc<Layout>>,
    summaries: Vec<(usize, TableSummary)>,
    /// Records that were read but not returned yet, and the index of their table.
    pending: (usize, VecDeque<BackupRecord>),
    /// An item that was read while looking for the end of the definitions.
    ahead: Option<BackupItem>,
    end: Option<BackupSummary>,
    failed: bool,
}

impl BackupReader<File> {
    /// Opens a file and reads its header and definitions.
    ///
    /// # Errors
    /// It cannot be read, is no backup, is of a newer format, or is damaged.
    pub fn open(path: &Path) -> Result<Self, BackupError> {
        let file = File::open(path).map_err(|error| BackupError::io("opening", path, error))?;
        Self::new(path.display().to_string(), file)
    }
}

impl<R: Read> BackupReader<R> {
    /// Reads the header and the definitions of a backup; `name` is used in error messages.
    ///
    /// # Errors
    /// As [`BackupReader::open`].
    pub fn new(name: impl Into<String>, input: R) -> Result<Self, BackupError> {
        let name = name.into();
        let mut reader = Self {
            decoder: BackupDecoder::new(name.as_str()),
            name,
            input,
            header: BackupHeader::default(),
            tables: Vec::new(),
            layouts: Vec::new(),
            summaries: Vec::new(),
            pending: (0, VecDeque::new()),
            ahead: None,
            end: None,
            failed: false,
        };
        loop {
            match reader.decoder.read_item(&mut reader.input)? {
                Some(BackupItem::Header(header)) => reader.header = header,
                Some(BackupItem::Table(table)) => {
                    reader.layouts.push(Arc::new(Layout::of_shape(&table.def.shape)));
                    reader.tables.push(table);
                }
                Some(BackupItem::Layout(layout)) => {
                    reader.layouts.pop();
                    reader.layouts.push(layout);
                }
                first => {
                    reader.ahead = first;
                    return Ok(reader);
                }
            }
        }
    }

    /// Where and when the backup was taken.
    pub fn header(&self) -> &BackupHeader {
        &self.header
    }

    /// All tables, in the order in which their records come.
    pub fn tables(&self) -> &[BackupTable] {
        &self.tables
    }

    /// The layout of each table, in the same order.
    pub fn layouts(&self) -> &[Arc<Layout>] {
        &self.layouts
    }

    fn layout_of(&self, entry: &BackedUp) -> Arc<Layout> {
        self.layouts.get(entry.table).map_or_else(|| Arc::new(Layout::of_shape(&entry.def.shape)), Arc::clone)
    }

    /// A record of this backup as its Rust type, which may be of another record version than its table.
    ///
    /// # Errors
    /// [`RecordError`] if the type cannot hold it.
    pub fn decode<T: Record>(&self, entry: &BackedUp) -> Result<T, RecordError> {
        self.layout_of(entry).decode(&entry.def, &entry.record.record)
    }

    /// A record of this backup as a JSON object, with each field in its readable form.
    ///
    /// # Errors
    /// [`RecordError`] if it is no record of its table.
    pub fn to_json(&self, entry: &BackedUp) -> Result<serde_json::Value, RecordError> {
        self.layout_of(entry).to_json(&entry.record.record)
    }

    /// The totals of each table whose records have all been read, with the table's index.
    pub fn summaries(&self) -> &[(usize, TableSummary)] {
        &self.summaries
    }

    /// The totals of the backup, once it has been read to its end.
    pub fn summary(&self) -> Option<BackupSummary> {
        self.end
    }

    /// The next records, all of one table, with the table's index; `None` at the end.
    ///
    /// # Errors
    /// The rest cannot be read, is damaged or was cut short.
    pub fn next_records(&mut self) -> Result<Option<(usize, Vec<BackupRecord>)>, BackupError> {
        if !self.pending.1.is_empty() {
            let (table, records) = std::mem::take(&mut self.pending);
            return Ok(Some((table, records.into())));
        }
        if self.failed {
            return Ok(None);
        }
        loop {
            let item = match self.ahead.take() {
                Some(item) => Some(item),
                None => self.decoder.read_item(&mut self.input).inspect_err(|_| self.failed = true)?,
            };
            match item {
                Some(BackupItem::Records { table, records }) => return Ok(Some((table, records))),
                Some(BackupItem::TableEnd { table, summary }) => self.summaries.push((table, summary)),
                Some(BackupItem::End(summary)) => self.end = Some(summary),
                Some(BackupItem::Header(_) | BackupItem::Table(_) | BackupItem::Layout(_)) => {}
                None => return Ok(None),
            }
        }
    }

    /// Reads and verifies the rest of the backup, and returns its totals.
    ///
    /// # Errors
    /// As [`BackupReader::next_records`].
    pub fn verify(&mut self) -> Result<BackupSummary, BackupError> {
        while self.next_records()?.is_some() {}
        let (file, offset) = (self.name.clone(), self.decoder.offset());
        self.end.ok_or(BackupError::Truncated { file, offset })
    }
}

impl<R: Read> Iterator for BackupReader<R> {
    type Item = Result<BackedUp, BackupError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.pending.1.is_empty() {
            match self.next_records() {
                Ok(Some((table, records))) => self.pending = (table, records.into()),
                Ok(None) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
        let table = self.pending.0;
        let record = self.pending.1.pop_front()?;
        let def = Arc::clone(&self.tables.get(table)?.def);
        Some(Ok(BackedUp { table, def, record }))
    }
}
