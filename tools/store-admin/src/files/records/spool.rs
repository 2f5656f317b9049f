//! The records of a file wait here, encoded, between the file's check and their writes. So a file is parsed once, a pipe works as
//! a file does, and what is written is what was checked.

use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, Write as _};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use tabularaft::internal::KEY_BYTES_MAX;
use tabularaft::schema::{TableDef, TableKind};
use tempfile::SpooledTempFile;

use crate::files::refusals::{Refusals, Stop};
use crate::files::repeated_keys::RepeatedKeys;

/// More goes to a temporary file.
const MEMORY_BYTES_MAX: usize = 32 << 20;
const BUFFER_BYTES: usize = 256 << 10;
/// The groups of records that wait for the thread, which now and then sorts a million keys.
const GROUPS_MAX: usize = 32;
/// A batch is complete with this many records …
const BATCH_RECORDS: usize = 1_000;
/// … or when its encoded records reach this many bytes.
const BATCH_BYTES: usize = 1 << 20;

pub(super) struct FoundRecord {
    pub(super) line: u64,
    pub(super) record: Vec<u8>,
    /// The record if `""` is a missing value, where only the end of the file shows that.
    pub(super) with_missing: Option<Vec<u8>>,
}

/// Takes the records from the reader. A thread of its own stores them, since the writes cannot begin before the check has ended.
pub(super) struct Spool {
    waiting: Vec<FoundRecord>,
    waiting_bytes: usize,
    /// Each group of records, with whether the file may still load.
    sender: SyncSender<(Vec<FoundRecord>, bool)>,
    /// `None` after it has reported its failure.
    thread: Option<JoinHandle<Result<SpoolFile, Stop>>>,
    pub(super) is_quoted_empty_missing: bool,
}

impl Spool {
    pub(super) fn new(def: TableDef) -> Self {
        let (sender, groups) = sync_channel::<(Vec<FoundRecord>, bool)>(GROUPS_MAX);
        let thread = std::thread::spawn(move || {
            let out = BufWriter::with_capacity(BUFFER_BYTES, tempfile::spooled_tempfile(MEMORY_BYTES_MAX));
            let mut file = SpoolFile { def, out, keys: RepeatedKeys::new(), records: 0 };
            for (group, may_load) in groups {
                group.into_iter().try_for_each(|found| file.append(found, may_load))?;
            }
            Ok(file)
        });
        Self {
            waiting: Vec::new(),
            sender,
            thread: Some(thread),
            is_quoted_empty_missing: false,
            waiting_bytes: 0,
        }
    }

    pub(super) fn push(&mut self, found: FoundRecord, refusals: &Refusals) -> Result<(), Stop> {
        self.waiting_bytes += found.record.len();
        self.waiting.push(found);
        if self.waiting.len() < BATCH_RECORDS && self.waiting_bytes < BATCH_BYTES {
            return Ok(());
        }

        self.waiting_bytes = 0;
        match self.sender.send((std::mem::take(&mut self.waiting), refusals.is_empty())) {
            Ok(()) => Ok(()),
            Err(_) => joined(self.thread.take()).map(drop),
        }
    }

    /// Compares the keys, and turns to reading.
    pub(super) fn finish(self, keeps_last: bool, refusals: &mut Refusals) -> Result<Batches, Stop> {
        let Self { waiting, sender, thread, is_quoted_empty_missing, .. } = self;
        // If the thread has ended, it says why.
        let _ = sender.send((waiting, refusals.is_empty()));
        drop(sender);
        let SpoolFile { out, keys, records, .. } = joined(thread)?;

        let repeats = keys.find().map_err(Stop::Spool)?;
        if let Some(repeats) = repeats.as_ref().filter(|_| !keeps_last) {
            repeats.refuse(refusals);
        }

        let mut file = out.into_inner().map_err(|error| Stop::Spool(error.into_error()))?;
        file.rewind().map_err(Stop::Spool)?;
        Ok(Batches {
            input: BufReader::with_capacity(BUFFER_BYTES, file),
            records,
            records_read: 0,
            has_repeated_keys: repeats.is_some(),
            is_quoted_empty_missing,
        })
    }
}

fn joined(thread: Option<JoinHandle<Result<SpoolFile, Stop>>>) -> Result<SpoolFile, Stop> {
    let ended = thread.and_then(|thread| thread.join().ok());
    ended.unwrap_or_else(|| Err(Stop::Spool(io::Error::other("its thread has ended"))))
}

struct SpoolFile {
    def: TableDef,
    /// For each record: its line and the lengths of its two forms, then those forms.
    out: BufWriter<SpooledTempFile>,
    keys: RepeatedKeys,
    records: u64,
}

impl SpoolFile {
    /// Of a file that is refused, only the keys are still of interest.
    fn append(&mut self, found: FoundRecord, may_load: bool) -> Result<(), Stop> {
        let FoundRecord { line, record, with_missing } = found;
        let key = self.def.key_of_record(&record).map_err(|error| Stop::At(line, error.to_string()))?;
        let key = key.as_bytes();
        if key.len() > KEY_BYTES_MAX {
            return Err(Stop::At(
                line,
                format!("the key has {} bytes, the limit is {KEY_BYTES_MAX}", key.len()),
            ));
        }
        if self.def.kind != TableKind::Bag {
            self.keys.note(0, key, &record, line).map_err(Stop::Spool)?;
        }
        if !may_load {
            return Ok(());
        }

        let with_missing = with_missing.unwrap_or_default();
        let head = [line, (record.len() as u64) << 32 | with_missing.len() as u64].map(u64::to_le_bytes);
        self.records += 1;
        [head.as_flattened(), &record, &with_missing]
            .iter()
            .try_for_each(|part| self.out.write_all(part))
            .map_err(Stop::Spool)
    }
}

/// Records that are written in one request.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    /// The number of the file's records before these.
    pub(crate) start: u64,
    pub(crate) records: Vec<Bytes>,
    /// The line of each record, counted from 1.
    pub(crate) lines: Vec<u64>,
}

impl Batch {
    /// The second half of the records; `None` if there is only one.
    pub(crate) fn split_off_half(&mut self) -> Option<Self> {
        let half = Some(self.records.len() / 2).filter(|half| *half > 0)?;
        let start = self.start + half as u64;
        Some(Self { start, records: self.records.split_off(half), lines: self.lines.split_off(half) })
    }
}

/// The records of a file that has passed its check.
pub(crate) struct Batches {
    input: BufReader<SpooledTempFile>,
    pub(crate) records: u64,
    records_read: u64,
    /// Whether the order of the writes matters.
    pub(crate) has_repeated_keys: bool,
    is_quoted_empty_missing: bool,
}

impl Batches {
    /// The next batch, or nothing at the end.
    pub(crate) fn next(&mut self) -> io::Result<Option<Batch>> {
        let (mut batch, mut bytes) = (Batch { start: self.records_read, ..Batch::default() }, 0);
        while self.records_read < self.records && batch.records.len() < BATCH_RECORDS && bytes < BATCH_BYTES {
            let mut head = [[0; 8]; 2];
            self.input.read_exact(head.as_flattened_mut())?;
            let [line, lengths] = head.map(u64::from_le_bytes);
            let (record, with_missing) =
                (self.read_bytes(lengths >> 32)?, self.read_bytes(lengths & 0xffff_ffff)?);
            let record =
                if self.is_quoted_empty_missing && !with_missing.is_empty() { with_missing } else { record };

            bytes += record.len();
            batch.records.push(record.into());
            batch.lines.push(line);
            self.records_read += 1;
        }
        Ok((!batch.records.is_empty()).then_some(batch))
    }

    fn read_bytes(&mut self, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length as usize];
        self.input.read_exact(&mut bytes).map(|()| bytes)
    }
}
