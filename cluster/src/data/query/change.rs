//! Deletes and updates the records that a query finds, in steps of bounded size.

use std::ops::ControlFlow;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, TableError, WriteError};
use tabularaft_engine::replica::readable::decode;
use tabularaft_engine::write::{check_writable, not_applicable};
use tabularaft_schema::{Record, TableKind};
use tabularaft_store::{TableView, bag_storage_key, key_of_storage_key};

use super::builder::{Query, ReadQuery};
use super::compiled::Compiled;
use super::targets::Targets;
use crate::data::table::BulkError;
use crate::data::table::write::write_error;
use crate::data::transaction::{Reading, TransactionError, TxError, TxTable};
use crate::node::call_span::CallSpan;
use crate::node::example::example;
use crate::node::handle::Node;

/// By default the most records of one step, unless an update finds more under one key of a bag. A step that is too large for a
/// transaction, or loses to other writers, is halved.
const STEP_RECORDS: usize = 256;

/// What an update does to each record. Without a change, the records are deleted.
type Change<'c, R> = Option<&'c (dyn Fn(&mut R) + Sync)>;

impl<R: Record> Query<'_, R> {
    /// Deletes the records, and returns how many they were.
    ///
    /// The query sees every write that was acknowledged before the call, and each write that this node has given up and that still happens.
    /// The query keeps the keys that it finds within its order, offset and limit. Each [step](crate::Table::with_step) is then a transaction over at most 256 of them, which leaves a record alone if it
    /// no longer meets the conditions. With an offset or a limit, a step also leaves a record alone whose sort fields have changed.
    ///
    /// Other writers come between the steps. If they have taken all records first, the query runs again, so 0 means that no
    /// record matches. A count below the limit does not mean that.
    ///
    /// The call needs a quorum, even if nothing matches. Tables with local content have no transactions, and are refused.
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
    #[doc(alias = "remove")]
    pub async fn delete(&self) -> Result<u64, BulkError> {
        self.change(None).await
    }

    /// Changes the records, and returns how many they were. `change` may be called again for a record when its step is
    /// repeated, and must leave the key as it is. Otherwise as [`Query::delete`].
    ///
    /// The time to live of each changed record restarts. In an owned table, the record keeps its owner.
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
        self.change(Some(&change)).await
    }

    async fn change(&self, change: Change<'_, R>) -> Result<u64, BulkError> {
        CallSpan::write(self.table.name()).around(pin!(self.in_steps(change))).await
    }

    async fn in_steps(&self, change: Change<'_, R>) -> Result<u64, BulkError> {
        let before_any_step = |cause| BulkError { done: 0, cause };
        let deadline = runtime::after(self.table.timeout());
        self.catch_up().await.map_err(before_any_step)?;

        let mut attempts = 0;
        loop {
            let targets = self.targets().await.map_err(before_any_step)?;
            if targets.storage_keys.is_empty() {
                return Ok(0);
            }
            let done = self.change_targets(targets, change).await?;
            if done > 0 {
                return Ok(done);
            }

            attempts += 1;
            if runtime::now() >= deadline {
                let table = self.table.name().to_string();
                return Err(before_any_step(TransactionError::Conflict {
                    table,
                    key: "*".to_owned(),
                    attempts,
                }));
            }
        }
    }

    /// Brings this node up to date, and refuses whatever a step would refuse, even if no record matches.
    async fn catch_up(&self) -> Result<(), TransactionError> {
        // This checks the handle's tokens, and refuses local content before a quorum is needed.
        self.table.transact(None, |_| Ok(())).await?;
        self.table.node().linearize(self.table.timeout()).await.map_err(write_error)?;

        let copy = self.table.newest_copy().map_err(TxError::from)?;
        Ok(check_writable(&copy).map_err(WriteError::Rejected)?)
    }

    async fn change_targets(&self, mut targets: Targets, change: Change<'_, R>) -> Result<u64, BulkError> {
        if change.is_some() {
            targets.keep_keys_whole();
        }

        let total = targets.storage_keys.len();
        let mut left = targets.storage_keys.as_slice();
        let step_max = self.table.step_records.unwrap_or(STEP_RECORDS);
        let mut step = step_max;
        let mut done = 0;
        while !left.is_empty() {
            let (now, later) = left.split_at(targets.step_length(left, step));
            let can_halve = targets.step_length(now, 1) < now.len();
            let stepped = self.table.transact(None, |table| {
                targets.check_unmoved(table.copy())?;
                self.step(table, &targets, now, change)
            });
            match stepped.await {
                Ok(stepped) => (left, step, done) = (later, (step * 2).min(step_max), done + stepped),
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
    async fn targets(&self) -> Result<Targets, TransactionError> {
        let node = Node { inner: Arc::clone(self.table.node()) };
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

        let mut targets = Targets::new(&copy);
        let order = self.wanted.deciding_order(&copy).map_err(TxError::from)?;
        let prepared = self.wanted.prepare(&copy).map_err(TxError::from)?;
        let passes = |record: &[u8]| self.passes_tests(&copy, record);
        let reading = Reading::at(&copy, || self.table.node().time()).with_twins();
        let found = self.wanted.visit(&prepared, reading, &passes, &mut |record| {
            targets.add(&copy, order.as_ref(), storage_key_of(&copy, record)?, record)?;
            Ok(ControlFlow::Continue(()))
        });
        found.map_err(TxError::from)?;
        Ok(targets)
    }

    /// Changes those of the records that still have all by which they were chosen.
    fn step(
        &self,
        table: &TxTable<'_, R>,
        targets: &Targets,
        keys: &[Bytes],
        mut change: Change<'_, R>,
    ) -> Result<u64, TxError> {
        let copy = table.copy();
        let filter = Compiled::new(copy, self.wanted.own, &self.wanted.filter)?;
        let order = self.wanted.deciding_order(copy)?;

        let mut found = Vec::new();
        for key in keys {
            let Some(stored) = table.stored_bytes(key)?.filter(|stored| filter.passes(copy, stored)) else {
                continue;
            };
            if targets.keeps_place(copy, order.as_ref(), key, &stored)? && self.passes_tests(copy, &stored)? {
                found.push((key.clone(), stored));
            }
        }
        change_found(table, found, change.as_mut().map(|change| change as &mut dyn FnMut(&mut R)))
    }
}

impl<R: Record> ReadQuery<'_, R> {
    /// Deletes the records at the commit of the transaction, and returns how many they are.
    ///
    #[doc = example!(
        "let unused = User::fields().visits.eq(0);"
        "let deleted = node.transaction(|tx| tx.open(&users)?.query().filter(unused.clone()).delete()).await?;"
        "assert_eq!(deleted, 1);"
    )]
    ///
    /// # Errors
    ///
    /// As [`Query::records`], or when the transaction has become too large. A query of a view is refused.
    #[doc(alias = "remove")]
    pub fn delete(&self) -> Result<u64, TxError> {
        self.change(None)
    }

    /// Changes the records at the commit of the transaction, and returns how many they are. `change` must leave the key
    /// as it is.
    ///
    /// # Errors
    ///
    /// As [`ReadQuery::delete`].
    pub fn update(&self, mut change: impl FnMut(&mut R)) -> Result<u64, TxError> {
        self.change(Some(&mut change))
    }

    fn change(&self, change: Option<&mut dyn FnMut(&mut R)>) -> Result<u64, TxError> {
        let copy = self.reading.copy;
        let Some(table) = TxTable::of_reading(self.reading) else {
            let why = "a view only reads; run the query in a transaction, or on the table's own handle";
            return Err(not_applicable(copy.def(), why).into());
        };

        let mut found = Vec::new();
        let passes = |record: &[u8]| self.passes_tests(copy, record);
        self.wanted.visit(
            &self.wanted.prepare(copy)?,
            self.reading.with_twins(),
            &passes,
            &mut |record| {
                found.push((storage_key_of(copy, record)?, record.to_vec()));
                Ok(ControlFlow::Continue(()))
            },
        )?;
        change_found(&table, found, change)
    }
}

/// Changes or deletes records, which are given with their storage keys and in the table's shape. The storage key of a
/// bag's record depends on its content, and one may become equal to another, so all are deleted before the first is written.
fn change_found<R: Record>(
    table: &TxTable<'_, R>,
    found: Vec<(Bytes, Vec<u8>)>,
    change: Option<&mut dyn FnMut(&mut R)>,
) -> Result<u64, TxError> {
    let def = table.copy().def();
    if change.is_none() || def.kind == TableKind::Bag {
        for (storage_key, stored) in &found {
            table
                .delete_stored(storage_key.slice_ref(key_of_storage_key(def, storage_key)), stored.clone())?;
        }
    }

    if let Some(change) = change {
        for (storage_key, stored) in &found {
            let mut record = decode(table.copy(), stored)?;
            change(&mut record);

            table.check_key(key_of_storage_key(def, storage_key), &record)?;

            table.replace_stored(stored, &record)?;
        }
    }
    Ok(found.len() as u64)
}

fn storage_key_of(copy: &TableView, record: &[u8]) -> Result<Bytes, ReadError> {
    let key = copy.def().key_of_record(record)?;
    Ok(if copy.def().kind == TableKind::Bag {
        bag_storage_key(&key, record)
    } else {
        key.into_bytes().into()
    })
}
