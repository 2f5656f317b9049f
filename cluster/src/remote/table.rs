//! The handle of a remote table, and its writes.

use std::borrow::Borrow;
use std::ops::Deref;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_engine::system::lock_token::FencingToken;
use tabularaft_engine::write::functions::Function;
use tabularaft_engine::write::{Committed, Durability, Guard, Op, Request, Update};
use tabularaft_schema::{FieldUpdate, KeyFor, Record};
use tabularaft_store::{LogIndex, OpResult};

use super::message::Ask;
use super::reader::RemoteReader;
use super::source::Source;
use super::transaction::{RemoteTx, Run};
use super::tx_table::RemoteTxTable;
use crate::data::table::bulk::{STEP_RECORDS_MAX, next_step};
use crate::data::table::changes::{call, checker, failed_change, returned, typed};
use crate::data::table::requests::{self, Encoded, ForTable};
use crate::data::table::sum::sum;
use crate::data::table::write::{bytes, count, version};
use crate::data::table::{BulkError, Sum, Versioned};
use crate::data::transaction::{TransactionError, TxError};
use crate::node::call_span::CallSpan;
use crate::node::example::example;

/// A table of records of type `R` on whichever node holds it, from [`Node::remote_table`](crate::Node::remote_table) or
/// [`Client::table`](super::Client::table). Clones are cheap.
///
/// A read sees the writes of its client or node, and nothing older than the reads before it. A write has happened if it returns
/// `Ok`, may have happened after [`WriteError::Unknown`], and has not happened after any other error. It is never sent twice.
pub struct RemoteTable<R>(RemoteReader<R>);
impl_debug!(RemoteTable<R>);

impl<R> Clone for RemoteTable<R> {
    fn clone(&self) -> Self {
        Self(RemoteReader::new(self.source.clone()))
    }
}

impl<R> Deref for RemoteTable<R> {
    type Target = RemoteReader<R>;

    fn deref(&self) -> &RemoteReader<R> {
        &self.0
    }
}

impl<R: Record> RemoteTable<R> {
    pub(super) fn new(source: Source) -> Self {
        Self(RemoteReader::new(source))
    }

    pub(super) fn with(&self, change: impl FnOnce(&mut Source)) -> Self {
        let mut table = self.clone();
        change(&mut table.0.source);
        table
    }

    /// The same table with another time limit for each read, page and write.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        self.with(|source| source.timeout = timeout)
    }

    /// The same table, whose [`insert_many`](Self::insert_many) takes up to this many records in one step. See
    /// [`Table::with_step`](crate::Table::with_step).
    #[must_use]
    pub fn with_step(&self, records: usize) -> Self {
        self.with(|source| source.step_records = Some(records.clamp(1, STEP_RECORDS_MAX)))
    }

    /// The same table, whose writes wait for this durability. See
    /// [`Table::with_durability`](crate::Table::with_durability).
    #[must_use]
    pub fn with_durability(&self, durability: Durability) -> Self {
        self.with(|source| source.durability = durability)
    }

    /// The same table, whose writes are rejected once the lock of this fencing token is lost. See
    /// [`Table::with_token`](crate::Table::with_token).
    #[must_use]
    pub fn with_token(&self, token: &FencingToken) -> Self {
        self.with(|source| Guard::require_token(&mut source.guards, token))
    }

    /// The record under the key, with its version.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_versioned(&self, key: impl KeyFor<R::Key>) -> Result<Option<Versioned<R>>, ReadError> {
        self.versioned(bytes(key.to_key())).await
    }

    /// The reads after this see every write that was acknowledged to anyone before it. A write that this client had given up has happened by
    /// then, or never will. The call needs a quorum.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn linearize(&self) -> Result<LogIndex, ReadError> {
        let linearizing = pin!(async {
            let (_, at) = self.source.link.ask(&Ask::Linearize, self.source.deadline()).await?;
            Ok(at.to_position().index())
        });
        CallSpan::linearize(Some(self.name())).around(linearizing).await
    }

    /// Inserts the record, replacing the record under its key, and returns the new version.
    ///
    #[doc = example!(
        "let users = node.client().table::<User>().await?;"
        r#"users.insert(&User { id: 2, name: "bob".into(), visits: 0 }).await?;"#
        "assert_eq!(users.count().await?, 2);"
        "assert_eq!(users.delete(2).await?, 1);"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(alias = "put")]
    pub async fn insert(&self, record: &R) -> Result<u64, WriteError> {
        self.write(requests::insert(record)).await.map(version)
    }

    /// Inserts the record, and returns its version. A taken key fails with
    /// [`Rejection::KeyExists`](crate::Rejection::KeyExists).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_new(&self, record: &R) -> Result<u64, WriteError> {
        self.write(requests::insert_new(record)).await.map(version)
    }

    /// Replaces the record under the same key, and returns the new version. A free key fails with
    /// [`Rejection::NoSuchRecord`](crate::Rejection::NoSuchRecord).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_existing(&self, record: &R) -> Result<u64, WriteError> {
        self.write(requests::insert_existing(record)).await.map(version)
    }

    /// Replaces the record if its version is still `expected` (0: if there is none), and returns the new version.
    /// Otherwise the write fails with [`Rejection::VersionDiffers`](crate::Rejection::VersionDiffers).
    ///
    #[doc = example!(
        "let users = node.client().table::<User>().await?;"
        "let read = users.get_versioned(1).await?.unwrap();"
        r#"let renamed = User { name: "anna".into(), ..read.record };"#
        "users.compare_and_swap(read.version, &renamed).await?;"
        "assert!(users.compare_and_swap(read.version, &renamed).await.is_err());"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_swap(&self, expected: u64, record: &R) -> Result<u64, WriteError> {
        self.write(requests::compare_and_swap(expected, record)).await.map(version)
    }

    /// Replaces exactly the record `expected` by another record with the same key, and returns the new version.
    /// Otherwise the write fails with [`Rejection::ValueDiffers`](crate::Rejection::ValueDiffers).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn replace(&self, expected: &R, record: &R) -> Result<u64, WriteError> {
        self.write(requests::replace(expected, record)).await.map(version)
    }

    /// Inserts records in their order, in atomic steps of up to 1,000 records, and returns their number. After a
    /// failure, [`BulkError`] says how many of the first records are written.
    ///
    /// # Cancel safety
    /// If the future is dropped, the steps that were already sent may have happened.
    pub async fn insert_many(
        &self,
        records: impl IntoIterator<Item = impl Borrow<R>>,
    ) -> Result<u64, BulkError> {
        CallSpan::write(self.name()).around(pin!(self.insert_steps(records.into_iter()))).await
    }

    async fn insert_steps(&self, records: impl Iterator<Item = impl Borrow<R>>) -> Result<u64, BulkError> {
        self.source.settle().await.map_err(|error| BulkError { done: 0, cause: error.into() })?;

        let mut records = records.fuse();
        let mut done = 0;
        loop {
            let failed = |error: WriteError| BulkError { done, cause: error.into() };
            let step = next_step(&mut records, self.source.step_records).map_err(failed)?;
            if step.is_empty() {
                return Ok(done);
            }
            let count = step.len() as u64;
            self.send(requests::insert_step(step)).await.map_err(failed)?;
            done += count;
        }
    }

    /// As [`insert_many`](Self::insert_many), with a future that is known to be `Send`. See
    /// [`Table::insert_all`](crate::Table::insert_all).
    ///
    /// # Cancel safety
    /// If the future is dropped, the steps that were already sent may have happened.
    pub fn insert_all(
        &self,
        records: impl IntoIterator<Item: Borrow<R> + Send, IntoIter: Send>,
    ) -> impl Future<Output = Result<u64, BulkError>> + Send {
        // Only the iterator is known to be `Send`, so the future must not hold `records` as it was passed.
        let records = records.into_iter();
        self.insert_many(records)
    }

    /// Deletes the record under the key (of a bag: all records under the key), and returns how many there were.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(alias = "remove")]
    pub async fn delete(&self, key: impl KeyFor<R::Key>) -> Result<u64, WriteError> {
        self.write(Ok(requests::delete(key.to_key()))).await.map(count)
    }

    /// Deletes the record under the key if its version is still `expected`.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_delete(
        &self,
        expected: u64,
        key: impl KeyFor<R::Key>,
    ) -> Result<u64, WriteError> {
        self.write(requests::compare_and_delete::<R>(expected, key.to_key())).await.map(count)
    }

    /// Deletes exactly this record of a bag or a set, and returns whether the record was there.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete_object(&self, record: &R) -> Result<bool, WriteError> {
        Ok(count(self.write(requests::delete_object(record)).await?) > 0)
    }

    /// Deletes every record, and returns how many there were.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn clear(&self) -> Result<u64, WriteError> {
        self.write(Ok(requests::clear())).await.map(count)
    }

    /// Changes one field at the leader, so that concurrent changes do not conflict. If there is no record, the change
    /// applies to `otherwise`. See [`Table::update`](crate::Table::update).
    ///
    #[doc = example!(
        "let users = node.client().table::<User>().await?;"
        "users.update(1, User::fields().visits.plus(1), None).await?;"
        "assert_eq!(users.get(1).await?.unwrap().visits, 1);"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn update(
        &self,
        key: impl KeyFor<R::Key>,
        change: FieldUpdate<R>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        let change = typed::<R, WriteError>(R::declaration(), &change, otherwise);
        self.change(bytes(key.to_key()), change).await.map(sum)
    }

    /// Runs a registered function on one record at the leader, and returns the result. The program of the voters must have the function.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn call<A: Serialize, V: DeserializeOwned>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<V, WriteError> {
        returned(self.change(bytes(key.to_key()), call(function, argument).map_err(WriteError::from)).await?)
    }

    /// Changes one record with a closure, in a transaction. Returns the changed record, or `None` if there is none. `change` may run
    /// several times, and must leave the key as it is. A bag is refused.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn modify(
        &self,
        key: impl KeyFor<R::Key>,
        mut change: impl FnMut(&mut R),
    ) -> Result<Option<R>, TransactionError> {
        let key = key.to_key();
        let attempts = pin!(async {
            let mut run = Run::on(&self.source);
            loop {
                let tx = run.begin();
                let changed = async { tx.open(self)?.modify(Encoded(key.clone()), &mut change).await };
                if let Some(changed) = run.end(&tx, changed.await).await? {
                    return Ok(changed);
                }
            }
        });
        CallSpan::transaction(Some(self.name())).around(attempts).await
    }

    /// Deletes the record under the key in a transaction, and returns the record. A bag is refused.
    ///
    /// # Cancel safety
    /// If the future is dropped, the record may be deleted although no caller gets it.
    pub async fn take(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, TransactionError> {
        let key = &key.to_key();
        let take = |tx: RemoteTx| async move { tx.open(self)?.take(Encoded(key.clone())).await };
        CallSpan::transaction(Some(self.name())).around(pin!(Run::on(&self.source).repeat(take))).await
    }

    pub(super) async fn change(
        &self,
        key: Bytes,
        change: Result<Update, WriteError>,
    ) -> Result<Option<OpResult>, WriteError> {
        let changing =
            pin!(async { self.send_change(key, self.source.settle_on_error(change).await?).await });
        CallSpan::write(self.name()).around(changing).await
    }

    async fn send_change(&self, key: Bytes, change: Update) -> Result<Option<OpResult>, WriteError> {
        let opened = self.source.opened();
        if opened.can_check(checker(R::declaration(), &opened.shape.layout, &change)) {
            let committed = self.send(|table| Request::one(Op::Update { table, key, change })).await?;
            return Ok(committed.results.first().cloned());
        }
        let key = &key;
        let change = &change;
        let changed =
            Run::on(&self.source).repeat(|tx| async move { tx.open(self)?.change_here(key, change).await });
        changed.await.map(Some).map_err(|error| failed_change(&R::declaration().def, error))
    }

    /// A call that consists of one request.
    async fn write(&self, request: Result<impl ForTable, WriteError>) -> Result<Committed, WriteError> {
        let writing = pin!(async { self.send(self.source.settle_on_error(request).await?).await });
        CallSpan::write(self.name()).around(writing).await
    }

    /// The request is made again if the table has been replaced.
    async fn send(&self, request: impl ForTable) -> Result<Committed, WriteError> {
        Ok(self.source.write(Some(R::declaration()), &|table| request.clone()(table)).await?)
    }
}

impl RemoteTx {
    /// The table of a handle of the same client or node. One with local content is refused.
    pub fn open<R: Record>(&self, table: &RemoteTable<R>) -> Result<RemoteTxTable<R>, TxError> {
        Ok(RemoteTxTable::new(self.enter(table.source.clone())?, Arc::clone(&self.attempt)))
    }
}
