//! What a store must offer to be measured.

use super::job::Job;
use crate::Failure;

/// A running store with one table, which is empty at first.
pub(super) trait Contestant {
    /// Does the job, and returns what the store has answered.
    async fn run(&mut self, job: Job) -> Result<String, Failure>;

    /// Returns when the table's files have all changes.
    async fn checkpoint(&mut self) -> Result<(), Failure>;

    /// Counts the records in the job's result: its matches, its file, its index, or else the table.
    async fn count(&mut self, job: Job, answer: &str) -> Result<u64, Failure>;

    /// The process that holds the table between the jobs, if there is one.
    fn process_id(&self) -> Option<u32>;
}
