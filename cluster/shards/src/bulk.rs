//! Inserts many records into a sharded table, and keeps count of those that are written.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::fmt;

use parking_lot::Mutex;
use tabularaft::internal::raw::{Classified, Fate};
use tabularaft::schema::Key;
use tabularaft::{Record, TransactionError, WriteError};

use crate::example::example;
use crate::table::ShardedTable;

/// How many records are divided among the shards at once.
const STEP_RECORDS: usize = 4_000;

/// Why [`ShardedTable::bulk_insert`] has stopped, and how far it got.
#[derive(Debug)]
#[non_exhaustive]
pub struct ShardedBulkError {
    /// The first `done` records are all written. To complete the insert, skip them and insert the rest.
    pub done: u64,
    /// How many records are known to be written; `written >= done`, because the shards write in parallel. After
    /// [`WriteError::Unknown`] there may be more.
    pub written: u64,
    /// Why a shard has failed.
    pub cause: TransactionError,
}

impl Classified for ShardedBulkError {
    fn fate(&self) -> Fate {
        if self.written == 0 { self.cause.fate() } else { self.cause.fate().after_earlier_steps() }
    }
}

impl fmt::Display for ShardedBulkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { done, written, cause } = self;
        write!(f, "{cause}; {written} records were written, including the first {done}")
    }
}

impl std::error::Error for ShardedBulkError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(self.fate().as_source())
    }
}

impl From<ShardedBulkError> for tabularaft::Error {
    fn from(error: ShardedBulkError) -> Self {
        Self::Other(Box::new(error))
    }
}

/// # Writing many records
impl<R: Record> ShardedTable<R> {
    /// Inserts records, and returns their number. The shards write in parallel, and the records of one key are written
    /// in their order.
    ///
    #[doc = example!(
        "let new_lines = (100..200).map(|customer| CartLine { customer, item: 1, amount: 1 });"
        "assert_eq!(lines.bulk_insert(new_lines).await?, 100);"
    )]
    ///
    /// # Errors
    /// [`ShardedBulkError`] says which records are written.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn bulk_insert(
        &self,
        records: impl IntoIterator<Item = impl Borrow<R>>,
    ) -> Result<u64, ShardedBulkError> {
        let mut records = records.into_iter().fuse();
        let mut done = 0;
        loop {
            let step: Vec<_> =
                records.by_ref().take(STEP_RECORDS).map(|record| (record.borrow().key(), record)).collect();
            if step.is_empty() {
                return Ok(done);
            }

            let written = Mutex::default();
            if let Err(cause) = self.insert_step(&step, &written).await {
                let written = written.into_inner();
                let first = (0..step.len()).take_while(|place| written.contains(place)).count();
                return Err(ShardedBulkError {
                    done: done + first as u64,
                    written: done + written.len() as u64,
                    cause,
                });
            }
            done += step.len() as u64;
        }
    }

    /// As [`bulk_insert`](Self::bulk_insert), with an error that does not count the written records.
    ///
    /// # Errors
    /// [`WriteError::Unknown`] if any record may be written; its message names the cause. After every other error no
    /// record is written.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn insert_many(
        &self,
        records: impl IntoIterator<Item = impl Borrow<R>>,
    ) -> Result<u64, TransactionError> {
        self.bulk_insert(records).await.map_err(|error| match error.written {
            0 => error.cause,
            _ => WriteError::Unknown { why: format!("it has stopped part-way: {error}") }.into(),
        })
    }

    /// As [`bulk_insert`](Self::bulk_insert), with a future that is known to be `Send`. See
    /// [`Table::insert_all`](tabularaft::Table::insert_all).
    ///
    /// # Cancel safety
    /// If the future is dropped, the steps that were already sent may have happened.
    pub fn insert_all(
        &self,
        records: impl IntoIterator<Item: Borrow<R> + Send + Sync, IntoIter: Send>,
    ) -> impl Future<Output = Result<u64, ShardedBulkError>> + Send {
        // Only the iterator is known to be `Send`, so the future must not hold `records` as it was passed.
        let records = records.into_iter();
        self.bulk_insert(records)
    }

    /// Notes in `written` the place of each record that a shard has written.
    async fn insert_step(
        &self,
        step: &[(Key, impl Borrow<R>)],
        written: &Mutex<BTreeSet<usize>>,
    ) -> Result<(), TransactionError> {
        let inserted = self.parts.run_on_each_shard(
            step.iter().map(|(key, _)| self.parts.slot(key)).collect(),
            |table, _, slots| async move {
                // A move may come between two requests to a shard, and what it has written is not written again.
                let (places, own): (Vec<usize>, Vec<&R>) = step
                    .iter()
                    .enumerate()
                    .filter(|(place, (key, _))| {
                        !written.lock().contains(place) && slots.has(&self.parts.shape.def, key)
                    })
                    .map(|(place, (_, record))| (place, record.borrow()))
                    .unzip();
                let outcome = table.typed::<R>().insert_many(own).await;
                let count = outcome.as_ref().map_or_else(|error| error.done, |count| *count);
                written.lock().extend(places.into_iter().take(count as usize));
                outcome.map_err(|error| error.cause)
            },
        );
        inserted.await.map(drop).map_err(|stopped| stopped.cause)
    }
}
