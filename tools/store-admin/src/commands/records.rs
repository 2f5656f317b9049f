//! `put`, `get`

use std::path::Path;

use bytes::Bytes;
use serde_json::Value;
use tabularaft::internal::raw::Writes;

use crate::args::{GetArgs, GlobalArgs, PutArgs};
use crate::failure::{Failure, Outcome};
use crate::files::records::ReadOptions;
use crate::files::text_file;
use crate::node_records::with_way_to_read;
use crate::output;
use crate::session::OpenTable;

/// Writes one record.
pub(super) async fn put(global: &GlobalArgs, args: &PutArgs) -> Outcome {
    let table = OpenTable::open_to_write(global, &args.table).await?;
    let reader = table.reader(ReadOptions::default())?;
    let text = match args.record.as_str() {
        "-" => text_file::read_up_to(Path::new("-"), global.encoding, reader.text_bytes_max())?,
        record => record.to_owned(),
    };
    let record = reader.record(text.as_bytes()).map_err(|why| not_written(args, &why))?;
    table.write(Writes::Put(table.shape(), vec![Bytes::from(record)])).await?;
    output::print("written\n")
}

fn not_written(args: &PutArgs, why: &str) -> Failure {
    // {"a":"b"} without quotes in a shell arrives as {a:b}.
    let lost_quotes = args.record.starts_with('{')
        && !args.record.contains('"')
        && serde_json::from_str::<Value>(&args.record).is_err();
    let hint = if lost_quotes { "; in a shell, put the record in single quotes" } else { "" };
    Failure::new(format_args!("table {}: {why}{hint}; nothing was written", args.table))
}

/// Prints the record under a key, or in a bag all records under it.
pub(super) async fn get(global: &GlobalArgs, args: &GetArgs) -> Outcome {
    let table = OpenTable::open(global, &args.table).await?;
    let read = args.read.mode.into();
    let rows = table
        .records(read)
        .get(table.key(&args.key)?)
        .await
        .map_err(|error| with_way_to_read(error, read))?;
    let records: Vec<Value> = rows.iter().map(|row| table.json(&row.record)).collect::<Outcome<_>>()?;
    if records.is_empty() {
        let key = if args.key.is_empty() { "\"\"" } else { &args.key };
        return Err(Failure::new(format_args!("table {} has no record with key {key}", args.table)));
    }
    if args.output.json {
        return output::print_json(&records);
    }
    let lines: String = records.iter().map(|record| format!("{record}\n")).collect();
    output::print(&lines)
}
