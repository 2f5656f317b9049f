//! The result of a sort, and reading it in order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;

use super::run::{Run, RunReader};
use crate::error::StoreError;

/// Sorted entries, to be read any number of times. Their file is freed with the last clone and the last cursor.
#[derive(Clone)]
pub struct Sorted {
    pub(super) runs: Vec<Arc<Run>>,
}

impl Sorted {
    /// A cursor at the first entry.
    ///
    /// # Errors
    /// The temporary file cannot be read.
    pub fn cursor(&self) -> Result<SortedCursor, StoreError> {
        let mut readers = BinaryHeap::with_capacity(self.runs.len());
        for run in &self.runs {
            readers.extend(RunReader::first_of(run)?.map(Reverse));
        }
        Ok(SortedCursor { readers })
    }
}

/// A place in [`Sorted`] entries. It moves only forward, and is of no use after an error.
pub struct SortedCursor {
    /// One for each run that has entries left.
    readers: BinaryHeap<Reverse<RunReader>>,
}

impl SortedCursor {
    /// The entry at the cursor: the value, and then the storage key. `None` after the last entry.
    #[must_use]
    pub fn entry(&self) -> Option<&[u8]> {
        self.readers.peek().map(|Reverse(reader)| reader.entry())
    }

    /// Moves to the next entry.
    ///
    /// # Errors
    /// The temporary file cannot be read.
    pub fn advance(&mut self) -> Result<(), StoreError> {
        let Some(mut first) = self.readers.peek_mut() else { return Ok(()) };
        if !first.0.advance()? {
            PeekMut::pop(first);
        }
        Ok(())
    }

    /// Moves past all entries below `from`.
    ///
    /// # Errors
    /// The temporary file cannot be read.
    pub fn seek(&mut self, from: &[u8]) -> Result<(), StoreError> {
        while let Some(mut first) = self.readers.peek_mut().filter(|first| first.0.entry() < from) {
            if !first.0.seek(from)? {
                PeekMut::pop(first);
            }
        }
        Ok(())
    }
}
