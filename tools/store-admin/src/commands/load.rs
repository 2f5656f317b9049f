//! `load`

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tabularaft::schema::{TableDef, TableName};
use tabularaft::table::Progress;
use tokio::sync::{mpsc, oneshot};

use super::in_flight::{InFlight, KeyedBatch, keys};
use super::restore;
use crate::args::{GlobalArgs, LoadArgs};
use crate::failure::{Context, Failure, Outcome};
use crate::files::records::{Batches, CheckedFile, ReadOptions};
use crate::files::text_dump;
use crate::files::text_file::{TextInput, shown_name};
use crate::output::{self, Bar};
use crate::session::OpenTable;

/// How many batches may wait to be sent.
const READ_AHEAD_MAX: usize = 2;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn run(global: &GlobalArgs, args: &LoadArgs) -> Outcome {
    match (&args.all, &args.table, &args.file) {
        (Some(file), ..) => all(global, file, args).await,
        (None, Some(table), Some(file)) => one(global, table, file, args.reading.clone()).await,
        _ => Err(Failure::usage("neither a table with its file nor --all is named")),
    }
}

/// Converts the text to a backup, reading it to its end first, and restores that.
async fn all(global: &GlobalArgs, file: &Path, args: &LoadArgs) -> Outcome {
    let settings = args.existing.settings()?;
    let (_dir, backup) = text_dump::place_for_backup()?;
    let input = TextInput::open(file, global.encoding)?;
    let (name, into, keeps_last) = (shown_name(file), backup.clone(), args.reading.keep_last);
    let read =
        tokio::task::spawn_blocking(move || text_dump::read(&name, input.text, &into, keeps_last)).await;
    read.map_err(Failure::new)??;
    restore::from(global, &backup, "load", &settings, args.existing.json).await
}

/// Checks a file to its end, and then writes its records in batches.
pub(super) async fn one(global: &GlobalArgs, name: &TableName, file: &Path, options: ReadOptions) -> Outcome {
    let input = TextInput::open(file, global.encoding)?;
    let table = OpenTable::open_to_write(global, name).await?;
    let file = shown_name(file);

    let mut bar = Bar::new(&format!("check {file}"), global.progress);
    let loading = async {
        let checked = check(&table, &file, input, options, &mut bar).await?;
        bar.phase(&format!("load {name}"));
        let written = write(table, &file, checked.batches, checked.unit, &mut bar).await?;
        Ok::<_, Failure>((written, checked.notes))
    };
    let loaded = loading.await;
    bar.finish();

    let (written, notes) = loaded?;
    notes.iter().for_each(|note| output::note(note));
    output::print(&format!("wrote {} to {name}\n", output::records(written)))
}

async fn check(
    table: &OpenTable,
    file: &str,
    TextInput { text, bytes_total, bytes_read }: TextInput,
    options: ReadOptions,
    bar: &mut Bar,
) -> Outcome<CheckedFile> {
    let (reader, def) = (table.reader(options)?, table.info.def.clone());
    // The program does not wait for this thread when it is interrupted: standard input may never end.
    let (sender, mut checked) = oneshot::channel();
    std::thread::spawn(move || drop(sender.send(CheckedFile::read(text, reader, def))));

    loop {
        if let Ok(checked) = tokio::time::timeout(PROGRESS_INTERVAL, &mut checked).await {
            return checked.map_err(Failure::new)?.map_err(|refusals| refusals.failure(file));
        }
        bar.show(Progress { bytes: bytes_read.load(Ordering::Relaxed), bytes_total, ..Progress::default() });
    }
}

/// Returns the number of written records.
async fn write(table: OpenTable, file: &str, batches: Batches, unit: &str, bar: &mut Bar) -> Outcome<u64> {
    let records_total = batches.records;
    let mut batches = read_ahead(batches, table.info.def.clone());
    let mut in_flight = InFlight::new(table);
    let mut unspooled = Ok(());
    while !in_flight.sent.has_failed()
        && let Some(batch) = batches.recv().await
    {
        match batch {
            Ok(batch) => in_flight.send(batch).await,
            Err(error) => unspooled = Err(error),
        }
        bar.show(Progress::of_records(in_flight.sent.written, records_total));
    }

    let sent = in_flight.end().await;
    bar.show(Progress::of_records(sent.written, records_total));
    if let Some(failure) = sent.failure(file, unit) {
        return Err(failure);
    }
    let written = output::records(sent.written);
    unspooled
        .context(format_args!("the temporary file cannot be read after the first {written} of {file}"))?;
    Ok(sent.written)
}

fn read_ahead(mut batches: Batches, def: TableDef) -> mpsc::Receiver<std::io::Result<KeyedBatch>> {
    let (sender, receiver) = mpsc::channel(READ_AHEAD_MAX);
    std::thread::spawn(move || {
        while let Some(batch) = batches.next().transpose() {
            let has_failed = batch.is_err();
            let keyed =
                batch.map(|batch| KeyedBatch { keys: keys(&def, &batch, batches.has_repeated_keys), batch });
            if sender.blocking_send(keyed).is_err() || has_failed {
                break;
            }
        }
    });
    receiver
}
