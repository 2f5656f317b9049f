//! Deletes and updates the records that a query finds, in steps of bounded size.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{Record, TableKind};
use tabularaft_store::{bag_storage_key, key_of_storage_key};

use super::builder::Query;
use super::compiled::Compiled;
use super::targets::Targets;
use crate::base::progress::Progress;
use crate::data::table::BulkError;
use crate::data::transaction::{Reading, TransactionError, TxError, TxTable};
use crate::engine::error::TableError;
use crate::engine::replica::readable::decode;
use crate::node::handle::Node;

/// The most records of one step, unless an update finds more under one key of a bag. A step that is too large for a
/// transaction, or loses to other writers, is halved.
const STEP_RECORDS: usize = 256;

/// Changes one record, which is given with its key in the table's shape.
type Change<'c, R> = dyn Fn(&TxTable<'_, R>, Bytes, Vec<u8>) -> Result<(), TxError> + Sync + 'c;

impl<R: Record> Query<'_, R> {
    /// Deletes the records, and returns how many they were.
    ///
    /// The query runs once, on the newest view, and keeps the keys that it finds. Each step is then a transaction over at
    /// most 256 of them, which leaves a record alone if it no longer meets the conditions. Other writers come between
    /// the steps. Tables with local content have no transactions, and are refused.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "job", kind = "ordered-set", copy = "ram")]
    /// struct Job { #[key] id: u64, done: bool }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Job>().await?;
    /// let jobs = node.table::<Job>()?;
    /// jobs.insert_many((0..1_000).map(|id| Job { id, done: false })).await?;
    /// assert_eq!(jobs.query().range(..600).update(|job| job.done = true).await?, 600);
    /// let done = jobs.query().filter(Job::fields().done.eq(true));
    /// assert_eq!(done.on_progress(|progress| println!("{progress:?}")).delete().await?, 600);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`BulkError`] says how many records were deleted before a step failed. In a bag, the next step fails if the
    /// table's struct has changed since the query ran.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the steps that were already sent may have happened.
    pub async fn delete(&self) -> Result<u64, BulkError> {
        self.in_steps(None).await
    }

    /// Changes the records, and returns how many they were. `change` may be called again for a record when its step is
    /// repeated, and must leave the key as it is. Otherwise as [`Query::delete`].
    ///
    /// In a bag, all records that the query finds under one key change in one step, even if they are more than 256.
    ///
    /// # Errors
    ///
    /// As [`Query::delete`]. If the records under one key of a bag do not fit into one transaction, their step fails with
    /// [`Rejection::NotApplicable`](crate::Rejection::NotApplicable), and changes none of them.
    ///
    /// # Cancel safety
    ///
    /// As [`Query::delete`].
    pub async fn update(&self, change: impl Fn(&mut R) + Sync) -> Result<u64, BulkError> {
        self.in_steps(Some(&|table, key, stored| {
            let mut record = decode(table.copy(), &stored)?;
            change(&mut record);
            table.check_key(&key, &record)?;
            table.replace_stored(&stored, &record)
        }))
        .await
    }

    async fn in_steps(&self, change: Option<&Change<'_, R>>) -> Result<u64, BulkError> {
        let node = Node { inner: Arc::clone(self.table.node()) };
        let mut targets = self.targets(&node).await.map_err(|cause| BulkError { done: 0, cause })?;
        if change.is_some() {
            targets.keep_keys_whole();
        }

        let total = targets.storage_keys.len();
        let mut left = targets.storage_keys.as_slice();
        let mut step = STEP_RECORDS;
        let mut done = 0;
        while !left.is_empty() {
            let (now, later) = left.split_at(targets.step_length(left, step));
            let can_halve = targets.step_length(now, 1) < now.len();
            let stepped = self.table.transact(None, |table| {
                targets.check_unmoved(table.copy())?;
                self.step(table, now, change)
            });
            match stepped.await {
                Ok(stepped) => (left, step, done) = (later, (step * 2).min(STEP_RECORDS), done + stepped),
                Err(TransactionError::Closure(TxError::TooLarge(_)) | TransactionError::Conflict { .. })
                    if can_halve =>
                {
                    step = now.len() / 2;
                    continue;
                }
                Err(TransactionError::Closure(TxError::TooLarge(limit))) if now.len() > 1 => {
                    return Err(BulkError { done, cause: targets.key_too_large(now.len(), &limit).into() });
                }
                Err(cause) => return Err(BulkError { done, cause }),
            }
            if let Some(on_progress) = &self.on_progress {
                on_progress(Progress::of_records((total - left.len()) as u64, total as u64));
            }
        }
        Ok(done)
    }

    /// The records that the query finds in the newest view.
    async fn targets(&self, node: &Node) -> Result<Targets, TransactionError> {
        let newest = || self.table.newest_copy().map_err(TxError::from);
        let mut copy = newest()?;
        // The storage keys of a bag change while its records are rewritten.
        if copy.def().kind == TableKind::Bag && copy.upgrade().is_some() {
            let name = copy.def().name.clone();
            drop(copy);
            if let Err(TableError::Write(error)) = node.transformed(&name).await {
                return Err(error.into());
            }
            copy = newest()?;
        }
        let (mut keys, limit) = (Vec::new(), self.wanted.limit.unwrap_or(usize::MAX));
        let found = self.wanted.prepare(&copy).and_then(|prepared| {
            prepared.visit(
                Reading::of(&copy),
                limit,
                &|record| self.passes_tests(&copy, record),
                &mut |record| {
                    if keys.len() < limit {
                        let key = copy.def().key_of_record(record)?;
                        let is_bag = copy.def().kind == TableKind::Bag;
                        keys.push(if is_bag {
                            bag_storage_key(&key, record)
                        } else {
                            key.into_bytes().into()
                        });
                    }
                    Ok(if keys.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
                },
            )
        });
        found.map_err(TxError::from)?;
        Ok(Targets::new(&copy, keys))
    }

    /// Without a change the records are deleted. The storage key of a bag's record depends on its content, and one may
    /// become equal to another, so all of a step are deleted before the first is written.
    fn step(
        &self,
        table: &TxTable<'_, R>,
        keys: &[Bytes],
        change: Option<&Change<'_, R>>,
    ) -> Result<u64, TxError> {
        let (copy, mut found) = (table.copy(), Vec::new());
        let filter = Compiled::new(copy, self.wanted.own, &self.wanted.filter)?;
        for key in keys {
            let Some(stored) = table.stored_bytes(key)?.filter(|stored| filter.passes(copy, stored)) else {
                continue;
            };
            if self.passes_tests(copy, &stored)? {
                found.push((key.slice_ref(key_of_storage_key(copy.def(), key)), stored));
            }
        }
        if change.is_none() || copy.def().kind == TableKind::Bag {
            found.iter().try_for_each(|(key, stored)| table.delete_stored(key.clone(), stored.clone()))?;
        }
        let count = found.len() as u64;
        if let Some(change) = change {
            found.into_iter().try_for_each(|(key, stored)| change(table, key, stored))?;
        }
        Ok(count)
    }
}
