//! Batches of a load in flight: several at once, but never two with records of the same key, so that of two lines
//! with the same key the later one counts.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::Counters;
use tabularaft::internal::raw::{BulkWindow, Classified as _, Writes};
use tabularaft::schema::TableDef;

use crate::failure::Failure;
use crate::files::records::Batch;
use crate::output;
use crate::session::OpenTable;

/// A batch and the hashes of its keys.
pub(super) struct KeyedBatch {
    pub(super) keys: HashSet<u64>,
    pub(super) batch: Batch,
}

/// The hashes of the records' keys, as far as the order of their writes matters.
pub(super) fn keys(def: &TableDef, batch: &Batch, has_repeated_keys: bool) -> HashSet<u64> {
    static HASHES: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    // Here the order decides which line is refused, so all batches share a hash and go one at a time.
    let is_limited = def.options.records_max.or(def.options.bytes_max).is_some();
    if is_limited || def.indexes.iter().any(|index| index.unique) {
        return HashSet::from([0]);
    }
    if !has_repeated_keys {
        return HashSet::new();
    }
    let keys = batch.records.iter().filter_map(|record| def.key_of_record(record).ok());
    keys.map(|key| HASHES.hash_one(key.as_bytes())).collect()
}

/// The outcomes of the batches so far.
#[derive(Default)]
pub(super) struct Sent {
    /// How many records were written.
    pub(super) written: u64,
    /// Of the written batches.
    spans: Vec<Span>,
    /// The batches that the node has not confirmed, by their starts.
    failed: BTreeMap<u64, (Batch, AdminError)>,
}

impl Sent {
    pub(super) fn has_failed(&self) -> bool {
        !self.failed.is_empty()
    }

    /// Why the load has ended early, and which lines are in the table.
    pub(super) fn failure(&self, file: &str, unit: &str) -> Option<Failure> {
        let (first, error) = self.failed.values().next()?;
        let at = match first.lines.as_slice() {
            [line] => format!("{unit} {line}"),
            _ => lines(unit, vec![Span::of(first)]),
        };
        let unknown = self.failed.values().filter(|(_, error)| error.fate().may_have_happened());
        let unknown: Vec<_> = unknown.map(|(batch, _)| Span::of(batch)).collect();
        let written = match self.written {
            0 if unknown.is_empty() => format!("no {unit} was written"),
            0 => format!("no {unit} is confirmed"),
            records => {
                let ranges = lines(unit, self.spans.clone());
                format!("written: {} of {ranges}", output::records(records))
            }
        };
        let perhaps = if unknown.is_empty() {
            String::new()
        } else {
            format!("; perhaps written: {}", lines(unit, unknown))
        };
        Some(Failure::new(format_args!("{file} {at}: {error}; {written}{perhaps}")))
    }

    fn note(&mut self, (batch, written): Arrived) {
        match written {
            Ok(()) => {
                self.written += batch.records.len() as u64;
                self.spans.push(Span::of(&batch));
            }
            Err(error) => drop(self.failed.insert(batch.start, (batch, error))),
        }
    }
}

/// Records that follow each other in the file.
#[derive(Clone, Copy)]
struct Span {
    /// The places of the first record and of the one after the last.
    records: (u64, u64),
    /// The first and the last line.
    lines: (u64, u64),
}

impl Span {
    fn of(batch: &Batch) -> Self {
        let line = |line: Option<&u64>| line.copied().unwrap_or_default();
        let records = (batch.start, batch.start + batch.lines.len() as u64);
        Self { records, lines: (line(batch.lines.first()), line(batch.lines.last())) }
    }
}

/// The lines as text, with neighbours joined.
fn lines(unit: &str, mut spans: Vec<Span>) -> String {
    spans.sort_by_key(|span| span.records);
    let joined = spans.chunk_by(|one, next| one.records.1 == next.records.0);
    let ranges: Vec<String> = joined
        .filter_map(|run| Some(format!("{} to {}", run.first()?.lines.0, run.last()?.lines.1)))
        .collect();
    format!("{unit}s {}", ranges.join(", "))
}

/// A batch with its outcome.
type Arrived = (Batch, Result<(), AdminError>);

async fn write(table: Arc<OpenTable>, batch: Batch) -> Arrived {
    let records = batch.records.clone();
    // A file may be old, so it only raises the counters of sequences.
    let written = match table.info.def.name == Counters::TABLE {
        true => table.client.put_many(&table.reference, records).await.map(drop),
        false => table.write(Writes::Put(table.shape(), records)).await.map(drop),
    };
    (batch, written)
}

pub(super) struct InFlight {
    table: Arc<OpenTable>,
    batches: BulkWindow<'static, Arrived>,
    /// The keys of each batch in flight, by its start.
    keys: BTreeMap<u64, HashSet<u64>>,
    pub(super) sent: Sent,
}

impl InFlight {
    pub(super) fn new(table: OpenTable) -> Self {
        Self {
            table: Arc::new(table),
            batches: BulkWindow::for_operator(),
            keys: BTreeMap::new(),
            sent: Sent::default(),
        }
    }

    /// Sends a batch, once there is room and no record with one of its keys is in flight. After a refusal nothing
    /// is sent.
    pub(super) async fn send(&mut self, KeyedBatch { keys, batch }: KeyedBatch) {
        while self.batches.is_full() || self.keys.values().any(|other| !other.is_disjoint(&keys)) {
            self.arrive().await;
        }
        if !self.sent.has_failed() {
            self.keys.insert(batch.start, keys);
            let bytes = batch.records.iter().map(Bytes::len).sum();
            // In a task, so that the batch advances while the command waits for its input.
            let writing = tokio::spawn(write(Arc::clone(&self.table), batch));
            self.batches
                .start(bytes, Box::pin(async { writing.await.expect("sending does not panic") }))
                .await;
        }
    }

    /// Waits for all batches in flight.
    pub(super) async fn end(mut self) -> Sent {
        while !self.keys.is_empty() {
            self.arrive().await;
        }
        self.find_refused_line().await;
        self.sent
    }

    async fn arrive(&mut self) {
        let Some(arrived) = self.batches.next_outcome().await else { return };
        self.keys.remove(&arrived.0.start);
        self.sent.note(arrived);
    }

    /// The node refuses a batch as a whole. Its halves are sent until one line is left, which writes the lines before it.
    async fn find_refused_line(&mut self) {
        let Some((_, (mut batch, mut error))) = self.sent.failed.pop_first() else { return };
        while matches!(error.kind, AdminErrorKind::Refused | AdminErrorKind::Invalid)
            && let Some(second) = batch.split_off_half()
        {
            match write(Arc::clone(&self.table), batch).await {
                (first, Err(refusal)) => (batch, error) = (first, refusal),
                written => {
                    self.sent.note(written);
                    batch = second;
                }
            }
        }
        self.sent.note((batch, Err(error)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_denies_all_writes_only_if_no_batch_is_in_doubt() {
        for (kind, expected) in [
            (AdminErrorKind::Refused, "no line was written"),
            (AdminErrorKind::Unknown, "no line is confirmed; perhaps written: lines 1 to 9"),
        ] {
            let mut sent = Sent::default();
            let batch = Batch { lines: vec![1, 9], ..Batch::default() };
            sent.note((batch, Err(AdminError::new(kind, "failed"))));

            let failure = sent.failure("t.csv", "line").unwrap();
            assert_eq!(failure.message(), format!("t.csv lines 1 to 9: failed; {expected}"));
        }
    }
}
