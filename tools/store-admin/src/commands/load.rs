//! `load`

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::Path;

use tabularaft::schema::{TableDef, TableName};
use tabularaft::table::Progress;
use tokio::sync::{mpsc, oneshot};

use super::in_flight::{InFlight, KeyedBatch, Sent, keys};
use super::repeated_keys::RepeatedKeys;
use super::restore;
use crate::args::{GlobalArgs, LoadArgs};
use crate::failure::{Context, Failure, Outcome};
use crate::files::records::{BadLine, Batches, FileReport, Format, ReadOptions, RecordReader};
use crate::files::text_dump;
use crate::output::{self, Bar};
use crate::session::OpenTable;

pub(super) async fn run(global: &GlobalArgs, args: &LoadArgs) -> Outcome {
    match (&args.all, &args.table, &args.file) {
        (Some(file), ..) => all(global, file, args).await,
        (None, Some(table), Some(file)) => one(global, table, file, args.format, args.reading.clone()).await,
        _ => Err(Failure::usage("neither a table with its file nor --all is named")),
    }
}

/// How many parsed batches may wait to be sent.
const PARSED_MAX: usize = 2;

/// Converts the text to a backup, reading it to its end first, and restores that.
async fn all(global: &GlobalArgs, file: &Path, args: &LoadArgs) -> Outcome {
    let settings = args.existing.settings()?;
    let (_dir, backup) = text_dump::place_for_backup()?;
    let input = Input::open(file)?;
    let named = file.display().to_string();
    let into = backup.clone();
    let read = tokio::task::spawn_blocking(move || text_dump::read(&named, input.lines, &into)).await;
    read.map_err(Failure::new)??;
    restore::from(global, &backup, "load", &settings, args.existing.json).await
}

/// Writes the records of a file in batches.
pub(super) async fn one(
    global: &GlobalArgs,
    name: &TableName,
    file: &Path,
    format: Option<Format>,
    options: ReadOptions,
) -> Outcome {
    let input = Input::open(file)?;
    let table = OpenTable::open_to_write(global, name).await?;
    let mut bar = Bar::new(&format!("load {name}"), global.progress);
    let mut report = FileReport::default();
    let loaded = load(table, file, input, format, options, &mut bar, &mut report).await;
    bar.finish();

    report.notes.iter().for_each(|note| output::note(note));
    report.warnings.iter().for_each(|warning| output::warn(warning));
    let written = loaded?;
    output::print(&format!("wrote {} to {name}\n", output::records(written)))
}

/// Returns the number of written records. The report covers these records also if the load then fails.
async fn load(
    table: OpenTable,
    file: &Path,
    input: Input,
    format: Option<Format>,
    options: ReadOptions,
    bar: &mut Bar,
    report: &mut FileReport,
) -> Outcome<u64> {
    let bytes_total = input.bytes.unwrap_or(0);
    let batches = Batches::open(input.lines, format, RecordReader::new(&table).with(options))
        .context(format_args!("cannot read {}", file.display()))?;
    let unit = batches.unit;
    let (reporter, mut reported) = oneshot::channel();
    let mut batches = parse(batches, table.info.def.clone(), reporter);
    let mut repeated = RepeatedKeys::new(table.info.def.clone());
    let mut in_flight = InFlight::new(table);
    let mut bad = None;
    while let Some(batch) = batches.recv().await {
        match batch {
            Ok(batch) => {
                repeated.note(&batch.batch);
                in_flight.send(batch).await;
            }
            Err(line) => bad = Some(line),
        }
        let Sent { written, input_bytes, .. } = in_flight.sent;
        bar.show(Progress { records: written, records_total: 0, bytes: input_bytes, bytes_total });
        if in_flight.sent.has_failed() {
            break;
        }
    }
    let sent = in_flight.end().await;
    if sent.written > 0 || bad.is_none() {
        *report = reported.try_recv().unwrap_or_default();
    }

    match (sent.failure(file, unit), bad) {
        (Some(failure), _) => Err(failure),
        (None, Some(bad)) => Err(bad_line(file, unit, &bad, sent.written)),
        (None, None) => {
            report.warnings.extend(repeated.warning(unit));
            Ok(sent.written)
        }
    }
}

/// Reads the input on a thread of its own, which is ahead of the network by some batches. The program does not
/// wait for the thread when it ends: standard input may never end.
fn parse(
    mut lines: Batches<'static>,
    def: TableDef,
    reporter: oneshot::Sender<FileReport>,
) -> mpsc::Receiver<Result<KeyedBatch, BadLine>> {
    let (parsed, batches) = mpsc::channel(PARSED_MAX);
    std::thread::spawn(move || {
        while let Some(batch) = lines.next().transpose() {
            let is_bad = batch.is_err();
            let batch = batch.map(|batch| KeyedBatch { keys: keys(&def, &batch.records), batch });
            if parsed.blocking_send(batch).is_err() || is_bad {
                break;
            }
        }
        // The report leaves before the channel of the batches closes.
        let _ = reporter.send(lines.report());
    });
    batches
}

fn bad_line(file: &Path, unit: &str, bad: &BadLine, written: u64) -> Failure {
    let BadLine { first_line, line, why } = bad;
    let nothing = match first_line == line {
        true => "it was not written".into(),
        false => format!("nothing of {unit}s {first_line} to {line} was written"),
    };
    let before = match written {
        0 => String::new(),
        _ => format!(", {} of the {unit}s before were written", output::records(written)),
    };
    Failure::new(format_args!("{} {unit} {line}: {why}; {nothing}{before}", file.display()))
}

struct Input {
    lines: Box<dyn BufRead + Send>,
    /// Its length, if it has one.
    bytes: Option<u64>,
}

impl Input {
    fn open(path: &Path) -> Outcome<Self> {
        if path == Path::new("-") {
            return Ok(Self { lines: Box::new(BufReader::new(io::stdin())), bytes: None });
        }
        let file = File::open(path).context(format_args!("cannot read {}", path.display()))?;
        let metadata = file.metadata().context(format_args!("cannot read {}", path.display()))?;
        if metadata.is_dir() {
            return Err(Failure::new(format_args!("{} is a directory: name a file in it", path.display())));
        }
        let bytes = metadata.is_file().then_some(metadata.len());
        Ok(Self { lines: Box::new(BufReader::with_capacity(1 << 18, file)), bytes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_line_says_what_was_written_and_what_not() {
        let bad = BadLine { first_line: 1001, line: 1003, why: "field `size` is missing".into() };
        let Failure::Said(message) = bad_line(Path::new("t.ndjson"), "line", &bad, 1000) else {
            panic!("said")
        };
        assert_eq!(
            message,
            "t.ndjson line 1003: field `size` is missing; nothing of lines 1001 to 1003 was written, \
             1,000 records of the lines before were written"
        );
        let bad = BadLine { first_line: 1, line: 1, why: "not JSON".into() };
        let Failure::Said(message) = bad_line(Path::new("-"), "line", &bad, 0) else { panic!("said") };
        assert_eq!(message, "- line 1: not JSON; it was not written");
    }
}
