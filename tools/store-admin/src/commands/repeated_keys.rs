//! Finds the records of a file that replace an earlier one of the same file.

use std::collections::HashSet;
use std::hash::BuildHasher as _;

use tabularaft::schema::{TableDef, TableKind};

use crate::files::records::Batch;
use crate::output;

/// The keys of later records are compared with the first ones only, which take about 40 MB.
const KEYS_MAX: usize = 3_000_000;

pub(super) struct RepeatedKeys {
    def: TableDef,
    hashes: HashSet<u64>,
    count: u64,
    first_line: Option<u64>,
}

impl RepeatedKeys {
    pub(super) fn new(def: TableDef) -> Self {
        Self { def, hashes: HashSet::new(), count: 0, first_line: None }
    }

    pub(super) fn note(&mut self, batch: &Batch) {
        if self.def.kind == TableKind::Bag {
            return;
        }
        for (record, line) in batch.records.iter().zip(&batch.lines) {
            let Ok(key) = self.def.key_of_record(record) else { continue };
            let hash = self.hashes.hasher().hash_one(key.as_bytes());
            if self.hashes.contains(&hash) {
                self.count += 1;
                self.first_line.get_or_insert(*line);
            } else if self.hashes.len() < KEYS_MAX {
                self.hashes.insert(hash);
            }
        }
    }

    /// `unit` is what the places in the file are called.
    pub(super) fn warning(&self, unit: &str) -> Option<String> {
        let line = self.first_line?;
        let records = output::records(self.count);
        Some(format!(
            "{records} repeated an earlier key of the file, first in {unit} {line}; the last one of each key is kept"
        ))
    }
}
