//! Writes edits in batches that a nearly full volume accepts.

use tabularaft::internal::raw::{self, Edit};
use tabularaft::{TransactionError, WriteError};

/// The most records of a page or a batch. Writes of clients wait behind a batch.
pub(crate) fn batch_records() -> usize {
    // The tables of a simulation are small, and are to have several pages too.
    if raw::is_simulated() { 16 } else { 2_000 }
}

/// The edits that are still to be written. They begin as one batch.
pub(crate) struct Batches<'e> {
    left: &'e [Edit],
    batch_len: usize,
}

impl<'e> Batches<'e> {
    pub(crate) fn new(edits: &'e [Edit]) -> Self {
        Self { left: edits, batch_len: edits.len() }
    }

    /// The batch to write now; `None` when all edits are written.
    pub(crate) fn current(&self) -> Option<&'e [Edit]> {
        self.left.chunks(self.batch_len.max(1)).next()
    }

    /// Goes on to the next batch, or halves a batch for which the volume had no room.
    pub(crate) fn advance(&mut self, outcome: Result<(), TransactionError>) -> Result<(), TransactionError> {
        let tried = self.batch_len.min(self.left.len());
        match outcome {
            Ok(()) => self.left = self.left.get(tried..).unwrap_or_default(),
            Err(TransactionError::Write(WriteError::Rejected(why))) if why.is_disk_full() && tried > 1 => {
                self.batch_len = tried / 2;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }
}
