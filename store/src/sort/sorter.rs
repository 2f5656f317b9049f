//! Gathering entries into sorted runs.

use std::sync::Arc;

use super::buffer::SortBuffer;
use super::cursor::Sorted;
use super::run::Run;
use super::run_file::RunFile;
use super::space::{RUN_BYTES_MAX, SortSpace};
use crate::error::StoreError;

/// Sorts any number of index entries with 16 MiB of memory, and about 8 MiB more for each GiB of entries.
pub struct Sorter {
    space: SortSpace,
    buffer: SortBuffer,
    /// When the buffer becomes a run. Doubles with each run, so that a small first run does not make many runs.
    run_bytes: usize,
    runs: Vec<Arc<Run>>,
    file: Option<Arc<RunFile>>,
}

impl SortSpace {
    /// A sorter without entries. It creates a file only when its first run is full.
    #[must_use]
    pub fn sorter(&self) -> Sorter {
        Sorter {
            space: self.clone(),
            buffer: SortBuffer::default(),
            run_bytes: self.first_run_bytes(),
            runs: Vec::new(),
            file: None,
        }
    }
}

impl Sorter {
    /// Adds an entry. Equal entries are all kept.
    ///
    /// # Errors
    /// The volume is too full, the temporary file cannot be written, or the store is closed. The store itself is not
    /// affected.
    pub fn push(&mut self, value: &[u8], storage_key: &[u8]) -> Result<(), StoreError> {
        self.buffer.push(value, storage_key);
        if self.buffer.bytes() >= self.run_bytes { self.end_run() } else { Ok(()) }
    }

    /// All entries, ordered by their bytes. The last run stays in memory.
    #[must_use]
    pub fn finish(mut self) -> Sorted {
        self.runs.push(Arc::new(Run::in_memory(&mut self.buffer)));
        Sorted { runs: self.runs }
    }

    fn end_run(&mut self) -> Result<(), StoreError> {
        self.file = self.space.file(self.file.as_ref())?;
        let run = match &self.file {
            Some(file) => Run::written(&mut self.buffer, file)?,
            None => Run::in_memory(&mut self.buffer),
        };

        self.runs.push(Arc::new(run));
        self.buffer.clear();
        self.run_bytes = (2 * self.run_bytes).min(RUN_BYTES_MAX);
        Ok(())
    }
}
