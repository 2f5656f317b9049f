//! The handle of a remote table, and its writes.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_schema::{FieldUpdate, KeyFor, Record, TableId, TableKind};
use tabularaft_store::{LogIndex, OpResult};

use super::message::Ask;
use super::reader::RemoteReader;
use super::source::Source;
use super::transaction::{RemoteTx, Run};
use super::tx_table::RemoteTxTable;
use crate::base::debug::impl_debug;
use crate::data::table::bulk::next_step;
use crate::data::table::changes::{call, checker, failed_change, replaced, returned, typed};
use crate::data::table::sum::sum;
use crate::data::table::write::{bytes, count, parts, version};
use crate::data::table::{BulkError, Sum, Versioned};
use crate::data::transaction::{TransactionError, TxError};
use crate::engine::error::{ReadError, WriteError};
use crate::engine::system::lock_token::FencingToken;
use crate::engine::write::functions::Function;
use crate::engine::write::{Committed, Durability, Guard, Op, Request, Update, not_applicable};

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

    /// As [`Table::with_durability`](crate::Table::with_durability).
    #[must_use]
    pub fn with_durability(&self, durability: Durability) -> Self {
        self.with(|source| source.durability = durability)
    }

    /// As [`Table::with_token`](crate::Table::with_token).
    #[must_use]
    pub fn with_token(&self, token: &FencingToken) -> Self {
        self.with(|source| source.guards.push(Guard::Token(token.clone())))
    }

    /// The record under the key, with its version.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_versioned(&self, key: impl KeyFor<R::Key>) -> Result<Option<Versioned<R>>, ReadError> {
        self.versioned(bytes(key.to_key())).await
    }

    /// The reads after this see every write that was acknowledged to anyone before it. It needs a quorum.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn linearize(&self) -> Result<LogIndex, ReadError> {
        let (_, (_, at, _)) = self.source.link.ask(&Ask::Linearize, self.source.deadline()).await?;
        Ok(at.log_index())
    }

    /// As [`Table::insert`](crate::Table::insert).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert(&self, record: &R) -> Result<u64, WriteError> {
        let (key, value) = parts(record)?;
        self.write(|table| Request::one(Op::Put { table, key, value })).await.map(version)
    }

    /// As [`Table::insert_new`](crate::Table::insert_new).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_new(&self, record: &R) -> Result<u64, WriteError> {
        let (key, value) = parts(record)?;
        self.write(|table| Request::one(Op::InsertNew { table, key, value })).await.map(version)
    }

    /// As [`Table::insert_existing`](crate::Table::insert_existing).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_existing(&self, record: &R) -> Result<u64, WriteError> {
        self.put_if(parts(record)?, |table, key| Guard::Present { table, key }).await
    }

    /// As [`Table::compare_and_swap`](crate::Table::compare_and_swap).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_swap(&self, expected: u64, record: &R) -> Result<u64, WriteError> {
        self.put_if(parts(record)?, |table, key| Guard::Version { table, key, version: expected }).await
    }

    /// As [`Table::replace`](crate::Table::replace).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn replace(&self, expected: &R, record: &R) -> Result<u64, WriteError> {
        let before = replaced(expected, record)?;
        self.put_if(parts(record)?, |table, key| Guard::Value { table, key, record: before }).await
    }

    /// As [`Table::insert_many`](crate::Table::insert_many).
    ///
    /// # Cancel safety
    /// If the future is dropped, the steps that were already sent may have happened.
    pub async fn insert_many(
        &self,
        records: impl IntoIterator<Item = impl Borrow<R>>,
    ) -> Result<u64, BulkError> {
        let mut records = records.into_iter().fuse();
        let mut done = 0;
        loop {
            let failed = |error: WriteError| BulkError { done, cause: error.into() };
            let step = next_step(&mut records).map_err(failed)?;
            if step.is_empty() {
                return Ok(done);
            }
            let puts =
                |table| step.iter().cloned().map(|(key, value)| Op::Put { table, key, value }).collect();
            self.write(|table| Request::transaction(Vec::new(), puts(table), None)).await.map_err(failed)?;
            done += step.len() as u64;
        }
    }

    /// As [`Table::delete`](crate::Table::delete).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete(&self, key: impl KeyFor<R::Key>) -> Result<u64, WriteError> {
        let key = bytes(key.to_key());
        self.write(|table| Request::one(Op::Delete { table, key })).await.map(count)
    }

    /// As [`Table::compare_and_delete`](crate::Table::compare_and_delete).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_delete(
        &self,
        expected: u64,
        key: impl KeyFor<R::Key>,
    ) -> Result<u64, WriteError> {
        let key = bytes(key.to_key());
        let delete = |table| {
            Request::guarded(
                Guard::Version { table, key: key.clone(), version: expected },
                Op::Delete { table, key },
            )
        };
        self.write(delete).await.map(count)
    }

    /// As [`Table::delete_object`](crate::Table::delete_object).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete_object(&self, record: &R) -> Result<bool, WriteError> {
        let (key, value) = parts(record)?;
        Ok(count(self.write(|table| Request::one(Op::DeleteObject { table, key, value })).await?) > 0)
    }

    /// As [`Table::clear`](crate::Table::clear).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn clear(&self) -> Result<u64, WriteError> {
        self.write(|table| Request::one(Op::Clear { table })).await.map(count)
    }

    /// As [`Table::update`](crate::Table::update).
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn update(
        &self,
        key: impl KeyFor<R::Key>,
        change: FieldUpdate<R>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        let change = typed::<R, WriteError>(R::declaration(), &change, otherwise)?;
        self.change(bytes(key.to_key()), change).await.map(sum)
    }

    /// As [`Table::call`](crate::Table::call). The program of the voters must have the function.
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn call<A: Serialize, V: DeserializeOwned>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<V, WriteError> {
        returned(self.change(bytes(key.to_key()), call(function, argument)?).await?)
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
        let key = bytes(key.to_key());
        let refused = |why| Err(not_applicable(&R::declaration().def, why).into());
        let mut run = Run::on(&self.source);
        loop {
            let tx = run.begin();
            let changed = async {
                if R::declaration().def.kind == TableKind::Bag {
                    return refused("a bag has several records under a key; change them in a transaction");
                }
                let table = tx.open(self)?;
                let Some(Versioned { mut record, .. }) = table.versioned(key.clone()).await? else {
                    return Ok(None);
                };
                change(&mut record);
                if record.key().as_bytes() != &key[..] {
                    return refused("an update must not change the key");
                }
                table.insert(&record).await?;
                Ok(Some(record))
            };
            if let Some(changed) = run.end(&tx, changed.await).await? {
                return Ok(changed);
            }
        }
    }

    pub(super) async fn change(&self, key: Bytes, change: Update) -> Result<Option<OpResult>, WriteError> {
        let opened = self.source.opened();
        if opened.can_check(checker(R::declaration(), &opened.shape.layout, &change)) {
            let committed = self.write(|table| Request::one(Op::Update { table, key, change })).await?;
            return Ok(committed.results.into_iter().next());
        }
        let key = &key;
        let change = &change;
        let changed =
            Run::on(&self.source).repeat(|tx| async move { tx.open(self)?.change_here(key, change).await });
        changed.await.map(Some).map_err(|error| failed_change(&R::declaration().def, error))
    }

    async fn put_if(
        &self,
        (key, value): (Bytes, Bytes),
        guard: impl FnOnce(TableId, Bytes) -> Guard + Clone + Sync,
    ) -> Result<u64, WriteError> {
        self.write(|table| Request::guarded(guard(table, key.clone()), Op::Put { table, key, value }))
            .await
            .map(version)
    }

    /// The request is made again if the table has been replaced.
    async fn write(
        &self,
        request: impl FnOnce(TableId) -> Request + Clone + Sync,
    ) -> Result<Committed, WriteError> {
        Ok(self.source.write(Some(R::declaration()), &|table| request.clone()(table)).await?)
    }
}

impl RemoteTx {
    /// The table of a handle of the same client or node. One with local content is refused.
    pub fn open<R: Record>(&self, table: &RemoteTable<R>) -> Result<RemoteTxTable<R>, TxError> {
        Ok(RemoteTxTable::new(self.enter(table.source.clone())?, Arc::clone(&self.attempt)))
    }
}
