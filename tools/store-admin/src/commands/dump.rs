//! `dump`

use std::path::Path;
use std::sync::Arc;

use tabularaft::BackupOptions;
use tabularaft::internal::raw::Selection;
use tabularaft::schema::TableName;
use tabularaft::table::Progress;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use super::pages::Pages;
use super::{reads, with_progress};
use crate::args::{DumpArgs, GlobalArgs};
use crate::failure::{Failure, Outcome};
use crate::files::output_file::OutputFile;
use crate::files::records::{Format, RecordWriter};
use crate::files::text_dump;
use crate::output::{self, Bar};
use crate::session::{OpenTable, connect};

pub(super) async fn run(global: &GlobalArgs, args: &DumpArgs) -> Outcome {
    match (&args.all, &args.table) {
        (Some(file), _) => all(global, file, args).await,
        (None, Some(table)) => one(global, table, args).await,
        (None, None) => Err(Failure::usage("neither a table nor --all is named")),
    }
}

/// Takes a backup, which is consistent, and writes it as text.
async fn all(global: &GlobalArgs, file: &Path, args: &DumpArgs) -> Outcome {
    let format = Format::of_name(file)?;
    if format == Format::Csv {
        return Err(Failure::usage(
            "a CSV file holds one table; give --all a file such as all.ndjson, or dump each table",
        ));
    }
    let mut target = OutputFile::open(file, args.overwrite)?;
    let (_dir, backup) = text_dump::place_for_backup()?;
    let client = connect(global).await?;
    let options = BackupOptions { tables: Vec::new(), read: args.read.mode.into() };
    reads::check_extent(&client, &options, args.extent).await?;
    let report = with_progress("dump", global, async |tell| client.backup(&backup, &options, tell).await)
        .await
        .map_err(|failure| reads::failure_of_backup(failure, options.read))?;

    // The thread is not dropped with this future, but it notices that the other end of the channel is.
    let (_wanted, mut given_up) = oneshot::channel::<()>();
    let writing = tokio::task::spawn_blocking(move || {
        let write_line = |line: &str| match given_up.try_recv() {
            Err(TryRecvError::Closed) => Err(Failure::new("the dump was aborted")),
            _ => target.write_line(line),
        };
        text_dump::write(&backup, format == Format::Json, write_line).map(|()| target)
    });
    writing.await.map_err(Failure::new)??.finish()?;
    for table in report.tables.iter().filter(|table| table.records.is_none()) {
        let name = &table.table;
        output::note(&format!(
            "the records of {name} are each node's own, and are not in this dump; `dump {name}` exports them"
        ));
    }
    if file == Path::new("-") {
        return Ok(());
    }
    output::print(&format!(
        "wrote {} of {} at log index {} to {}\n",
        output::records(report.records),
        output::tables(report.tables.len()),
        report.log_index,
        file.display()
    ))
}

/// Writes all records in key order, so that dumps of equal copies are equal byte by byte.
async fn one(global: &GlobalArgs, name: &TableName, args: &DumpArgs) -> Outcome {
    let format = args.writing.format(args.format, || Format::of_name(&args.file))?;
    let file = OutputFile::open(&args.file, args.overwrite)?;
    let table = Arc::new(OpenTable::open(global, name).await?);
    let mut target = RecordWriter::new(file, format, Arc::clone(&table.layout), &[], args.writing)
        .map_err(Failure::new)?;
    let mut bar = Bar::new(&format!("dump {name}"), global.progress);
    let mut amount = Progress { records_total: known_records(&table).unwrap_or(0), ..Progress::default() };
    let pages = Pages::new(&table, Some(args.read.mode.into()), Selection::of_stored(table.shape()));
    let is_for_load = format == Format::Csv && !args.writing.plain_text;
    let dumping = pages.for_each(async |records| {
        for record in &records {
            let text = target.text(record).map_err(|error| table.unreadable(record, error))?;
            if is_for_load && text.bytes().all(|byte| byte == b',') {
                return Err(table.unreadable(
                    record,
                    "it has no value at all, so in CSV it would be a blank row; dump the table as JSON",
                ));
            }
            amount.records += 1;
            amount.bytes += text.len() as u64 + 1;
            target.push(text)?;
        }
        bar.show(amount);
        Ok(())
    });
    let dumped = dumping.await;
    bar.finish();
    dumped?;
    target.finish()?.iter().for_each(|warning| output::warn(warning));
    match args.file == Path::new("-") {
        true => Ok(()),
        false => output::print(&format!(
            "wrote {} of {name} to {}\n",
            output::records(amount.records),
            args.file.display()
        )),
    }
}

fn known_records(table: &OpenTable) -> Option<u64> {
    table.info.copies.iter().filter_map(|copy| copy.records).max()
}
