//! The records that all contestants get, and their CSV file.

use std::fs::File;
use std::io::{BufRead as _, BufReader, BufWriter, Write as _};
use std::path::Path;

use serde::{Deserialize, Serialize};
use tabularaft::Record;

use crate::Failure;

/// The filter is `spare < FILTER_MATCHES`.
pub(super) const FILTER_MATCHES: u64 = 10;

/// About 110 bytes.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "account", kind = "set", copy = "disc")]
pub(super) struct Account {
    #[key]
    id: String,
    email: String,
    part: u64,
    note: String,
    pub(super) spare: u64,
}

impl Account {
    /// Consecutive numbers give keys and addresses in an order that is random to every structure.
    pub(super) fn numbered(number: u64) -> Self {
        let mixed = (number + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        Self {
            id: format!("{mixed:016x}"),
            email: format!("u{:010}@example.org", mixed % 10_000_000_000),
            part: number % 2,
            note: "n".repeat(60),
            spare: number,
        }
    }
}

pub(super) fn write_csv(path: &Path, records: u64) -> Result<(), Failure> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "id,email,part,note,spare")?;
    for Account { id, email, part, note, spare } in (0..records).map(Account::numbered) {
        writeln!(file, "{id},{email},{part},{note},{spare}")?;
    }

    // Otherwise the kernel would write the file during the first contestant's load.
    Ok(file.into_inner()?.sync_all()?)
}

/// Counts the lines below the header. Deletes the file, so that the kernel does not write it during a later job.
pub(super) fn count_and_delete_dump(path: &Path) -> Result<u64, Failure> {
    let mut records = 0;
    for line in BufReader::new(File::open(path)?).lines().skip(1) {
        let line = line?;
        if line.split(',').count() != 5 {
            return Err(format!("a line of the dump lacks the five fields: {line}").into());
        }
        records += 1;
    }

    std::fs::remove_file(path)?;
    Ok(records)
}
