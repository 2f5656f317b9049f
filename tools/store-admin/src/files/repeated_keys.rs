//! Finds the rows of a file that have one key and different values.
//!
//! It sorts the hashes of the keys. Those that do not fit into its memory wait in temporary files, as sorted runs.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, Write as _};

use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

use super::refusals::{Fault, Refusals};

/// These take 32 MiB.
const RUN_ROWS_MAX: usize = 1 << 20;

/// Two halves of the key's hash, the line, and the record's hash.
type RowHashes = [u64; 4];
type Run = Box<dyn Iterator<Item = io::Result<RowHashes>>>;

pub(super) struct RepeatedKeys {
    newest: Vec<RowHashes>,
    runs: Vec<(File, usize)>,
    run_rows_max: usize,
}

/// The rows that differ from the first row of their key.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Repeats {
    count: u64,
    /// The first of those rows, and the first row of its key.
    lines: (u64, u64),
}

impl Repeats {
    pub(super) fn refuse(&self, refusals: &mut Refusals) {
        let (unit, (line, earlier)) = (refusals.unit, self.lines);
        refusals.add_many(Fault::RepeatedKey, line, self.count, || {
            format!(
                "{unit} {earlier} has the same key and other values, and the table keeps one record for each key; give \
                 --keep-last to keep the last of them, or load into a bag"
            )
        });
    }
}

impl RepeatedKeys {
    pub(super) const fn new() -> Self {
        Self { newest: Vec::new(), runs: Vec::new(), run_rows_max: RUN_ROWS_MAX }
    }

    /// `table` tells the tables of one file apart.
    pub(super) fn note(&mut self, table: u64, key: &[u8], record: &[u8], line: u64) -> io::Result<()> {
        if self.newest.len() == self.run_rows_max {
            self.spill()?;
        }
        let key = xxh3_128_with_seed(key, table);
        self.newest.push([(key >> 64) as u64, key as u64, line, xxh3_64(record)]);
        Ok(())
    }

    fn spill(&mut self) -> io::Result<()> {
        self.newest.sort_unstable();
        let mut out = BufWriter::new(tempfile::tempfile()?);
        self.newest.iter().try_for_each(|row| out.write_all(row.map(u64::to_le_bytes).as_flattened()))?;

        let mut file = out.into_inner()?;
        file.rewind()?;
        self.runs.push((file, self.newest.len()));
        self.newest.clear();
        Ok(())
    }

    pub(super) fn find(mut self) -> io::Result<Option<Repeats>> {
        self.newest.sort_unstable();
        let mut runs: Vec<Run> = self.runs.into_iter().map(|(file, rows)| read_run(file, rows)).collect();
        runs.push(Box::new(self.newest.into_iter().map(Ok)));

        let mut heads = BinaryHeap::new();
        for (place, run) in runs.iter_mut().enumerate() {
            heads.extend(run.next().transpose()?.map(|row| Reverse((row, place))));
        }

        let mut first_of_key: Option<RowHashes> = None;
        let mut repeats = None;
        while let Some(Reverse((row @ [high, low, line, record], place))) = heads.pop() {
            match first_of_key {
                Some([first_high, first_low, earlier, first_record])
                    if (first_high, first_low) == (high, low) =>
                {
                    if first_record != record {
                        let found = repeats.get_or_insert(Repeats { count: 0, lines: (line, earlier) });
                        (found.count, found.lines) = (found.count + 1, found.lines.min((line, earlier)));
                    }
                }
                _ => first_of_key = Some(row),
            }
            let next = runs.get_mut(place).and_then(Iterator::next).transpose()?;
            heads.extend(next.map(|row| Reverse((row, place))));
        }
        Ok(repeats)
    }
}

fn read_run(file: File, rows: usize) -> Run {
    let mut input = BufReader::new(file);
    Box::new((0..rows).map(move |_| {
        let mut row = [[0; 8]; 4];
        input.read_exact(row.as_flattened_mut()).map(|()| row.map(u64::from_le_bytes))
    }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_repeat_is_found_in_whichever_runs_its_rows_lie(
            rows in prop::collection::vec((0_u64..2, 0_u8..12, 0_u8..2), 0..24),
            run_rows_max in 1_usize..8,
        ) {
            let mut keys = RepeatedKeys { run_rows_max, ..RepeatedKeys::new() };
            let mut differing = Vec::new();
            for (line, (table, key, value)) in rows.iter().enumerate() {
                keys.note(*table, &[*key], &[*key, *value], line as u64).unwrap();
                let first = rows.iter().position(|other| (other.0, other.1) == (*table, *key)).unwrap();
                differing.extend((rows[first].2 != *value).then_some((line as u64, first as u64)));
            }

            let wanted = differing.first().map(|lines| Repeats { count: differing.len() as u64, lines: *lines });
            prop_assert_eq!(keys.find().unwrap(), wanted);
        }
    }
}
