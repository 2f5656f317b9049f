//! Folding many records on several threads.

use std::thread;

use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::decode;
use tabularaft_schema::Record;

use super::builder::Query;
use super::run::Share;
use crate::data::transaction::Reading;

impl<R: Record> Query<'_, R> {
    /// Folds all records on `threads` threads, in no particular order, and merges the results of the threads. All
    /// threads read one view. The query's order is ignored.
    ///
    /// Each thread iterates over all records and decodes its share: iterating is cheap for records in memory, so
    /// the threads need no queue. Records of a disc-only copy are read from disk by every thread.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// # #[derive(Record, Serialize, Deserialize)]
    /// # #[record(table = "sale", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Sale { #[key] number: u64, amount: u64 }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Sale>().await?;
    /// # let sales = node.table::<Sale>()?;
    /// # for number in 0..1_000 { sales.insert(&Sale { number, amount: 2 }).await?; }
    /// let total = sales.query().par_fold(4, || 0, |sum, sale| sum + sale.amount, |a, b| a + b)?;
    /// assert_eq!(total, 2_000);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// As [`Query::records`]; [`ReadError::Query`] for a query with an [`offset`](Query::offset) or a [`limit`](Query::limit).
    ///
    /// # Panics
    ///
    /// If one of the closures panics.
    pub fn par_fold<A: Send>(
        &self,
        threads: usize,
        start: impl Fn() -> A + Sync,
        fold: impl Fn(A, R) -> A + Sync,
        merge: impl Fn(A, A) -> A,
    ) -> Result<A, ReadError> {
        if self.wanted.offset.is_some_and(|offset| offset > 0) || self.wanted.limit.is_some() {
            return Err(ReadError::Query(
                "`par_fold` reads in no order, so it takes no offset and no limit; use `fold`".to_owned(),
            ));
        }

        let parts = self.read(|reading| {
            let (copy, sight) = (reading.copy, reading.sight);
            let prepared = self.wanted.prepare(copy)?;
            // A transaction stays in its thread.
            let threads = if reading.is_in_transaction() { 1 } else { threads.max(1) as u64 };
            let work = |reading: Reading<'_>, thread: u64| {
                let mut folded = Some(start());
                prepared.visit_share(reading, Share { thread, threads }, &mut |record| {
                    let record = decode(copy, record)?;
                    if self.passes(&record) {
                        folded = folded.take().map(|folded| fold(folded, record));
                    }
                    Ok(())
                })?;
                Ok(folded.expect("it is put back after each record"))
            };
            thread::scope(|scope| {
                let work = &work;
                let others: Vec<_> = (1..threads)
                    .map(|thread| scope.spawn(move || work(Reading::with_sight(copy, sight), thread)))
                    .collect();
                let own = work(reading, 0);
                let joined = others.into_iter().map(|other| other.join().expect("the closures do not panic"));
                std::iter::once(own).chain(joined).collect::<Result<Vec<A>, ReadError>>()
            })
        })?;
        Ok(parts.into_iter().reduce(merge).expect("there is at least one thread"))
    }
}
