//! Finds the values that more than one entry has.

use crate::os::activity::note_step;

/// Storage keys listed for one value that occurs more than once.
const KEYS_LISTED_MAX: usize = 4;

/// Values that more than one record has, where only one may.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Duplicates {
    /// How many values.
    pub count: u64,
    /// The first of them, encoded, each with the storage keys of some of its records.
    pub first: Vec<(Vec<u8>, Vec<Vec<u8>>)>,
}

impl Duplicates {
    /// The duplicates among entries (value and storage key) that are sorted by value; the first `limit` values are
    /// listed.
    pub fn among<'a>(entries: impl Iterator<Item = (&'a [u8], &'a [u8])>, limit: usize) -> Self {
        let mut finder = DuplicateFinder::new(limit);
        entries.for_each(|(value, storage_key)| finder.push(value, storage_key));
        finder.finish()
    }
}

/// Finds the duplicates among entries that arrive sorted by value, and keeps only the last value.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct DuplicateFinder {
    found: Duplicates,
    limit: usize,
    value: Vec<u8>,
    /// The storage key of the first entry of `value`.
    first_key: Vec<u8>,
    /// How many entries have had `value`.
    occurrences: u64,
}

impl DuplicateFinder {
    /// Lists the first `limit` values.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Takes the next entry.
    pub fn push(&mut self, value: &[u8], storage_key: &[u8]) {
        note_step();
        if self.occurrences == 0 || self.value != value {
            value.clone_into(&mut self.value);
            storage_key.clone_into(&mut self.first_key);
            self.occurrences = 1;
            return;
        }

        self.occurrences += 1;
        if self.occurrences == 2 {
            self.found.count += 1;
            if self.found.first.len() < self.limit {
                self.found.first.push((value.to_vec(), vec![self.first_key.clone()]));
            }
        }

        let listed = self.found.first.last_mut().filter(|(listed, _)| listed == value);
        if let Some((_, keys)) = listed.filter(|(_, keys)| keys.len() < KEYS_LISTED_MAX) {
            keys.push(storage_key.to_vec());
        }
    }

    /// What the entries so far have shown.
    #[must_use]
    pub fn finish(self) -> Duplicates {
        self.found
    }
}
