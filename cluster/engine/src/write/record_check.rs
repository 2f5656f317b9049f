//! A check of all records of a table that goes in steps, while the table is written.

use std::sync::Arc;

use tabularaft_store::{Effect, TableView};

use super::rejection::Rejection;

/// The most that the keys of one step take. Writers that exceed it are faster than the check.
const WRITTEN_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Finds a record that is in the way of a change of its table.
pub(crate) trait RecordCheck: Send {
    /// Checks the written records, and then continues the scan of the copy that the check began with, for about `cost_max`
    /// (see [`cost_of`]). Returns whether all records of `newest` are known to fit. Blocks.
    ///
    /// `written` MUST have every storage key that was written between the copy of the last step and `newest`, and the table
    /// MUST be defined as at the beginning. A rejection is true of one of the copies that the check has seen.
    fn step(
        &mut self,
        newest: &Arc<TableView>,
        written: &WrittenKeys,
        cost_max: u64,
    ) -> Result<bool, Rejection>;

    /// What the log gets before the change, once all records fit.
    fn findings(&self) -> Vec<Effect> {
        Vec::new()
    }
}

/// What checking a record or an index entry of this size costs, in units of one small record.
pub(super) fn cost_of(bytes: usize) -> u64 {
    1 + bytes as u64 / 1024
}

/// The storage keys of written records, side by side in one allocation. A key may be there several times.
#[derive(Default)]
pub(crate) struct WrittenKeys {
    bytes: Vec<u8>,
    ends: Vec<usize>,
    cost: u64,
    is_incomplete: bool,
}

impl WrittenKeys {
    /// Copies the key, which would otherwise keep its whole request in memory.
    pub(super) fn push(&mut self, storage_key: &[u8], record_bytes: usize) {
        if self.is_incomplete {
            return;
        }
        if self.bytes.len() + size_of_val(self.ends.as_slice()) > WRITTEN_BYTES_MAX {
            *self = Self { is_incomplete: true, ..Self::default() };
            return;
        }

        self.bytes.extend_from_slice(storage_key);
        self.ends.push(self.bytes.len());
        self.cost += cost_of(storage_key.len() + record_bytes);
    }

    /// Whether the keys became too many, and were dropped.
    pub(super) fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    pub(super) fn cost(&self) -> u64 {
        self.cost
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let starts = std::iter::once(&0).chain(&self.ends);
        starts.zip(&self.ends).filter_map(|(start, end)| self.bytes.get(*start..*end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_come_back_as_they_were_written_until_they_are_too_many() {
        let mut written = WrittenKeys::default();
        written.push(b"ab", 10);
        written.push(b"", 10);
        written.push(b"c", 2_048);
        assert_eq!(written.iter().collect::<Vec<_>>(), [&b"ab"[..], b"", b"c"]);
        assert_eq!(written.cost(), 5);

        written.push(&vec![0; WRITTEN_BYTES_MAX], 0);
        assert!(!written.is_incomplete());
        written.push(b"d", 0);
        written.push(b"e", 0);
        assert!(written.is_incomplete() && written.iter().next().is_none());
    }
}
