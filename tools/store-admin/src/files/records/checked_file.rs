//! Reads a file of records to its end, before any of them is written.

use std::io::BufRead;

use tabularaft::schema::TableDef;

use super::format::Format;
use super::head::Head;
use super::record_reader::RecordReader;
use super::spool::{Batches, Spool};
use super::{csv_reader, json_reader};
use crate::files::refusals::{Refusals, Stop};

/// A file in which each row is a record of the table, and has one meaning.
pub(crate) struct CheckedFile {
    pub(crate) batches: Batches,
    /// What the places in the file are called.
    pub(crate) unit: &'static str,
    pub(crate) notes: Vec<String>,
}

impl CheckedFile {
    pub(crate) fn read(
        input: impl BufRead,
        mut reader: RecordReader,
        def: TableDef,
    ) -> Result<Self, Refusals> {
        let (mut spool, mut refusals) = (Spool::new(def), Refusals::new());
        let notes = read_records(input, &mut reader, &mut spool, &mut refusals);
        reader.skipped.refuse_unused(&mut refusals);

        let batches = spool.finish(reader.options.keep_last, &mut refusals);
        match notes.and_then(|notes| Ok(Self { batches: batches?, unit: refusals.unit, notes })) {
            Ok(file) if refusals.is_empty() => Ok(file),
            read => {
                refusals.stop = read.err();
                Err(refusals)
            }
        }
    }
}

/// Returns the notes for the user.
fn read_records(
    mut input: impl BufRead,
    reader: &mut RecordReader,
    spool: &mut Spool,
    refusals: &mut Refusals,
) -> Result<Vec<String>, Stop> {
    let head = Head::read(&mut input)?;
    if reader.options.escaped_tsv || reader.options.format.unwrap_or_else(|| head.format()) == Format::Csv {
        return csv_reader::read(&head, input, reader, spool, refusals);
    }

    // A whole array may stand in one line.
    let is_array = head.format() == Format::Json;
    refusals.unit = if is_array { "item" } else { "line" };
    json_reader::read(head.from(None, input), is_array, reader, spool, refusals).map(|()| Vec::new())
}
