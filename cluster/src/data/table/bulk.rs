//! Inserts many records, in steps of bounded size.

use std::borrow::Borrow;
use std::pin::pin;

use bytes::Bytes;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::error::fate::{Classified, Fate};
use tabularaft_schema::Record;

use super::write::parts;
use super::{Table, requests};
use crate::data::transaction::TransactionError;
use crate::node::call_span::CallSpan;
use crate::node::example::example;

/// The default limits of one step. A larger step may have as many bytes for each record.
const STEP_RECORDS: usize = 1_000;
const STEP_BYTES: usize = 256 * 1024;
pub(crate) const STEP_RECORDS_MAX: usize = 10_000;

/// Why a change of many records has stopped. The steps before the failed one have happened.
#[derive(Debug, thiserror::Error)]
#[error("{cause}; {done} records were changed before the failure")]
#[non_exhaustive]
pub struct BulkError {
    /// How many records were inserted, changed or deleted. After [`WriteError::Unknown`] there may be one step more.
    pub done: u64,
    /// Why the step has failed.
    pub cause: TransactionError,
}

impl Classified for BulkError {
    fn fate(&self) -> Fate {
        if self.done == 0 { self.cause.fate() } else { self.cause.fate().after_earlier_steps() }
    }
}

/// # Writing many records
impl<R: Record> Table<R> {
    /// The same table, whose [`insert_many`](Self::insert_many), [`Query::update`](crate::Query::update) and
    /// [`Query::delete`](crate::Query::delete) take up to this many records in one step, from 1 to 10,000. A number outside
    /// of that range counts as the nearest limit.
    ///
    /// Each step waits for its commit, so large steps are faster between distant nodes. Other writes wait longer behind a
    /// large step. A step of `insert_many` also ends at 256 KiB for each 1,000 records that it may take.
    ///
    #[doc = example!(
        r#"let many = (2..5_000).map(|id| User { id, name: format!("user {id}"), visits: 0 });"#
        "users.with_step(5_000).insert_many(many).await?;"
    )]
    #[must_use]
    pub fn with_step(&self, records: usize) -> Self {
        let mut table = self.clone();
        table.step_records = Some(records.clamp(1, STEP_RECORDS_MAX));
        table
    }

    /// Inserts records in their order, and returns their number. Each [step](Self::with_step) of up to 1,000 records is atomic;
    /// other writes may happen between the steps. If the call does not compile in a spawned task, use
    /// [`insert_all`](Self::insert_all).
    ///
    /// # Errors
    ///
    /// [`BulkError`] says how many of the first records are written, and has the error of [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the steps that were already sent may have happened.
    pub async fn insert_many(
        &self,
        records: impl IntoIterator<Item = impl Borrow<R>>,
    ) -> Result<u64, BulkError> {
        CallSpan::write(self.name()).around(pin!(self.insert_steps(records.into_iter()))).await
    }

    async fn insert_steps(&self, records: impl Iterator<Item = impl Borrow<R>>) -> Result<u64, BulkError> {
        self.sender().settle().await.map_err(|error| BulkError { done: 0, cause: error.into() })?;

        let (mut records, mut done) = (records.peekable(), 0);
        while records.peek().is_some() {
            let failed = |error: WriteError| BulkError { done, cause: error.into() };
            let step = next_step(&mut records, self.step_records).map_err(failed)?;
            let count = step.len() as u64;

            let target = self.target().map_err(failed)?;
            self.send(requests::insert_step(step)(target.id), target).await.map_err(failed)?;
            done += count;
        }
        Ok(done)
    }

    /// As [`Table::insert_many`], with a future that is known to be `Send`. In a spawned task, the compiler cannot prove
    /// that for `insert_many` if the iterator has a closure that takes a reference.
    ///
    #[doc = example!(
        r#"let names = vec!["bob".to_owned(), "cid".to_owned()];"#
        "let task = tokio::spawn(async move {"
        "    users.insert_all(names.iter().zip(2..).map(|(name, id)| User { id, name: name.clone(), visits: 0 })).await"
        "});"
        "assert_eq!(task.await.unwrap()?, 2);"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::insert_many`].
    ///
    /// # Cancel safety
    ///
    /// As [`Table::insert_many`].
    pub fn insert_all(
        &self,
        records: impl IntoIterator<Item: Borrow<R> + Send, IntoIter: Send>,
    ) -> impl Future<Output = Result<u64, BulkError>> + Send {
        // Only the iterator is known to be `Send`, so the future must not hold `records` as it was passed.
        let records = records.into_iter();
        self.insert_many(records)
    }
}

/// The keys and the bytes of the records of the next step.
pub(crate) fn next_step<R: Record>(
    records: &mut impl Iterator<Item = impl Borrow<R>>,
    step_records: Option<usize>,
) -> Result<Vec<(Bytes, Bytes)>, WriteError> {
    let records_max = step_records.unwrap_or(STEP_RECORDS);
    let bytes_max = STEP_BYTES * records_max.div_ceil(STEP_RECORDS);

    let mut step = Vec::new();
    let mut bytes = 0;
    while step.len() < records_max
        && bytes < bytes_max
        && let Some(record) = records.next()
    {
        let (key, value) = parts(record.borrow())?;
        bytes += key.len() + value.len();
        step.push((key, value));
    }
    Ok(step)
}
