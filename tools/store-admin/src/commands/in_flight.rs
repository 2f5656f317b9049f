//! Batches of a load in flight: several at once, but never two with records of the same key, so that of two lines
//! with the same key the later one counts.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use tabularaft::admin::AdminError;
use tabularaft::schema::{TableDef, TableKind};
use tokio::task::JoinSet;

use crate::failure::Failure;
use crate::files::ndjson::Batch;
use crate::output;
use crate::session::OpenTable;

/// Enough to keep the node busy while other batches are in flight.
const IN_FLIGHT_MAX: usize = 4;

/// A batch and the hashes of its keys.
pub(super) struct KeyedBatch {
    pub(super) keys: HashSet<u64>,
    pub(super) batch: Batch,
}

/// The hashes of the records' keys. A bag keeps all records of a key, so there their order does not matter.
pub(super) fn keys(def: &TableDef, records: &[Bytes]) -> HashSet<u64> {
    static HASHES: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    if def.kind == TableKind::Bag {
        return HashSet::new();
    }
    // A record without a key is refused by the node.
    let keys = records.iter().filter_map(|record| def.key_of_record(record).ok());
    keys.map(|key| HASHES.hash_one(key.as_bytes())).collect()
}

/// The outcomes of the batches so far.
#[derive(Default)]
pub(super) struct Sent {
    /// How many records were written.
    pub(super) written: u64,
    /// The end of the last written batch in the input.
    pub(super) input_bytes: u64,
    /// The first refused batch, in the order of the lines.
    pub(super) refused: Option<Refused>,
}

/// A batch that the node did not write.
pub(super) struct Refused {
    first_line: u64,
    last_line: u64,
    error: AdminError,
}

impl Refused {
    /// The failure to report, given how many other records were written.
    pub(super) fn failure(&self, file: &Path, written: u64) -> Failure {
        let Self { first_line, last_line, error } = self;
        Failure::new(format_args!(
            "{} lines {first_line} to {last_line}: {error}; {} of other lines were written",
            file.display(),
            output::records(written)
        ))
    }
}

/// The outcome of one batch.
struct Arrived {
    first_line: u64,
    last_line: u64,
    input_bytes: u64,
    records: u64,
    written: Result<(), AdminError>,
}

pub(super) struct InFlight {
    table: Arc<OpenTable>,
    batches: JoinSet<Arrived>,
    /// The keys of each batch in flight, by its first line.
    keys: BTreeMap<u64, HashSet<u64>>,
    pub(super) sent: Sent,
}

impl InFlight {
    pub(super) fn new(table: OpenTable) -> Self {
        let (batches, keys) = (JoinSet::new(), BTreeMap::new());
        Self { table: Arc::new(table), batches, keys, sent: Sent::default() }
    }

    /// Sends a batch, once there is room and no record with one of its keys is in flight. After a refusal nothing
    /// is sent.
    pub(super) async fn send(&mut self, KeyedBatch { keys, batch }: KeyedBatch) {
        while self.batches.len() >= IN_FLIGHT_MAX || self.keys.values().any(|other| !other.is_disjoint(&keys))
        {
            self.arrive().await;
        }
        if self.sent.refused.is_some() {
            return;
        }
        let Batch { first_line, last_line, input_bytes, records: encoded } = batch;
        self.keys.insert(first_line, keys);
        let (table, records) = (Arc::clone(&self.table), encoded.len() as u64);
        self.batches.spawn(async move {
            let written = table.client.put_many(&table.reference, encoded).await.map(drop);
            Arrived { first_line, last_line, input_bytes, records, written }
        });
    }

    /// Waits for all batches in flight.
    pub(super) async fn end(mut self) -> Sent {
        while !self.batches.is_empty() {
            self.arrive().await;
        }
        self.sent
    }

    async fn arrive(&mut self) {
        let Some(arrived) = self.batches.join_next().await else { return };
        let arrived = arrived.expect("sending does not panic");
        let Arrived { first_line, last_line, input_bytes, records, written } = arrived;
        self.keys.remove(&first_line);
        match written {
            Ok(()) => {
                self.sent.written += records;
                self.sent.input_bytes = self.sent.input_bytes.max(input_bytes);
            }
            Err(error) => {
                let is_first = self.sent.refused.as_ref().is_none_or(|known| first_line < known.first_line);
                if is_first {
                    self.sent.refused = Some(Refused { first_line, last_line, error });
                }
            }
        }
    }
}
