//! How much a change adds to the next checkpoint.

use std::ops::AddAssign;

/// Changes of records, or of the entries of stored indexes, that the next checkpoint has to write.
#[derive(Clone, Copy, Default)]
pub(crate) struct UnsavedChanges {
    /// Each may cost a page.
    pub(crate) keys: u64,
    pub(crate) bytes: usize,
}

impl UnsavedChanges {
    /// The change of one key.
    pub(crate) fn one(bytes: usize) -> Self {
        Self { keys: 1, bytes }
    }
}

impl AddAssign for UnsavedChanges {
    fn add_assign(&mut self, other: Self) {
        self.keys += other.keys;
        self.bytes += other.bytes;
    }
}
