//! Writes records where the present records leave room for them, as a restore of the absent records does.

use futures::future::join_all;
use serde::{Deserialize, Serialize};

use super::rejection::Rejection;
use crate::error::WriteError;

/// With many conflicts, one write after the other would outlast the request of a restore between distant nodes.
const IN_FLIGHT_MAX: usize = 64;

/// What became of some records. Not public API.
// Persistent, as JSON: add fields with a default, never change one.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Insertions {
    /// How many records were written.
    pub written: u64,
    /// How many records were left out because a present record has their value of a unique index.
    duplicates: u64,
    first_duplicate: Option<String>,
}

impl Insertions {
    /// All of these records were written.
    #[must_use]
    pub fn all(written: u64) -> Self {
        Self { written, ..Self::default() }
    }

    /// `write` writes a batch atomically. A rejection does not say which record met a present record, so the batch is halved
    /// until that record is alone. So each record is sent about ten times at most, however busy the table is.
    #[doc(hidden)]
    pub async fn of<T: Clone, F>(records: Vec<T>, write: impl Fn(Vec<T>) -> F) -> Result<Self, WriteError>
    where
        F: Future<Output = Result<(), WriteError>>,
    {
        use Rejection::{KeyExists, UniqueViolation};
        let mut all = Self::default();
        let mut batches = Vec::from_iter((!records.is_empty()).then_some(records));
        while !batches.is_empty() {
            let sent = batches.split_off(batches.len().saturating_sub(IN_FLIGHT_MAX));
            let writes: Vec<F> = sent.iter().cloned().map(&write).collect();
            for (outcome, mut batch) in join_all(writes).await.into_iter().zip(sent) {
                match outcome {
                    Ok(()) => all.written += batch.len() as u64,
                    Err(WriteError::Rejected(KeyExists { .. } | UniqueViolation { .. }))
                        if batch.len() > 1 =>
                    {
                        batches.push(batch.split_off(batch.len() / 2));
                        batches.push(batch);
                    }
                    Err(WriteError::Rejected(KeyExists { .. })) => {}
                    Err(WriteError::Rejected(why @ UniqueViolation { .. })) => {
                        all.include(Self {
                            written: 0,
                            duplicates: 1,
                            first_duplicate: Some(why.to_string()),
                        });
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(all)
    }

    /// Adds the outcome of further records.
    pub fn include(&mut self, other: Self) {
        self.written += other.written;
        self.duplicates += other.duplicates;
        self.first_duplicate = self.first_duplicate.take().or(other.first_duplicate);
    }

    /// Names the records that are absent and were not written.
    #[must_use]
    pub fn warning(&self, table: &str) -> Option<String> {
        Some(format!(
            "table {table}: {} of the absent records were NOT restored, because present records have their unique values; \
             the backup still has these records; the first conflict: {}",
            self.duplicates,
            self.first_duplicate.as_ref()?
        ))
    }
}
