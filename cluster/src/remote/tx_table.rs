//! Writing to a remote table in a transaction.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::functions::Function;
use tabularaft_engine::write::{Op, Rejection, Update};
use tabularaft_schema::{FieldUpdate, KeyFor, Layout, Record, TableKind};
use tabularaft_store::{IndexBounds, OpResult};

use super::attempt::{Attempt, key_of};
use super::message::Opened;
use super::reader::RemoteReader;
use super::source::{Row, Source};
use crate::data::table::changes::{Checker, call, checker, computed, typed};
use crate::data::table::write::bytes;
use crate::data::transaction::TxError;
use crate::node::example::example;

/// A remote table in a transaction. Writes happen at the end, and the transaction's own reads see them before. A write reads first
/// if the table has fields that the record type does not know, so that these are kept.
pub struct RemoteTxTable<R> {
    reader: RemoteReader<R>,
    pub(super) table: Arc<Opened>,
    pub(super) attempt: Arc<Attempt>,
}
impl_debug!(RemoteTxTable<R>);

impl<R> Deref for RemoteTxTable<R> {
    type Target = RemoteReader<R>;

    fn deref(&self) -> &RemoteReader<R> {
        &self.reader
    }
}

impl<R: Record> RemoteTxTable<R> {
    pub(super) fn new(source: Source, attempt: Arc<Attempt>) -> Self {
        Self { table: source.opened(), reader: RemoteReader::new(source), attempt }
    }

    /// Inserts the record at the commit, replacing the record under its key.
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    #[doc(alias = "put")]
    pub async fn insert(&self, record: &R) -> Result<(), TxError> {
        self.store(record, false).await
    }

    /// An edit keeps the owner of a record, and is never of a bag.
    pub(super) async fn store(&self, record: &R, is_edit: bool) -> Result<(), TxError> {
        let key = bytes(record.key());
        let mut value = record.encode()?;
        if self.converts() {
            let equal = if self.is_bag() { self.stored_as(&key, &value).await? } else { Vec::new() };
            if !equal.is_empty() {
                // Written as they are stored, they keep the fields that the type does not have.
                let table = self.table.known.id;
                return equal
                    .into_iter()
                    .try_for_each(|value| self.push(Op::Put { table, key: key.clone(), value }));
            }
            let replaced = if self.is_bag() { None } else { self.stored(&key).await? };
            value = self.table.shape.layout.written(&value, Layout::of::<R>(), replaced.as_deref())?;
        }
        let (table, value) = (self.table.known.id, value.into());
        self.push(if is_edit {
            Op::edit(table, &self.table.shape.def, key, value, &[])
        } else {
            Op::Put { table, key, value }
        })
    }

    /// Inserts the record, and fails if its key is taken, as [`RemoteTable::insert_new`](super::RemoteTable::insert_new)
    /// does outside a transaction. When the closure returns that error, none of the transaction's writes happen.
    ///
    #[doc = example!(
        "use tabularaft::{Rejection, TransactionError, TxError};"
        ""
        "let client = node.client();"
        "let users = client.table::<User>().await?;"
        "let outcome = client.transaction(async |tx| {"
        "    let users = tx.open(&users)?;"
        r#"    users.insert_new(&User { id: 2, name: "bob".into(), visits: 0 }).await?;"#
        r#"    users.insert_new(&User { id: 1, name: "eve".into(), visits: 0 }).await // Ann has this id."#
        "})"
        ".await;"
        "assert!(matches!(outcome, Err(TransactionError::Closure(TxError::Refused(Rejection::KeyExists { .. })))));"
        r#"assert_eq!(users.get(2).await?, None, "Bob was not inserted either");"#
    )]
    ///
    /// # Errors
    /// [`TxError::Refused`] with [`Rejection::KeyExists`] if the key is taken; see
    /// [`TxTable::insert_new`](crate::TxTable::insert_new).
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn insert_new(&self, record: &R) -> Result<(), TxError> {
        if let Some((_, version)) = self.row(&bytes(record.key())).await? {
            let table = self.table.shape.def.name.to_string();
            return Err(Rejection::KeyExists { table, version }.into());
        }
        self.insert(record).await
    }

    /// Another name for [`insert_new`](Self::insert_new).
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn insert_or_fail(&self, record: &R) -> Result<(), TxError> {
        self.insert_new(record).await
    }

    /// Inserts the record if its key is free, and returns whether it did. A taken key is no error: the existing
    /// record stays, and the transaction's other writes commit.
    ///
    #[doc = example!(
        "let client = node.client();"
        "let users = client.table::<User>().await?;"
        "let inserted = client.transaction(async |tx| {"
        r#"    tx.open(&users)?.insert_if_absent(&User { id: 1, name: "eve".into(), visits: 0 }).await"#
        "})"
        ".await?;"
        "assert!(!inserted);"
        r#"assert_eq!(users.get(1).await?.unwrap().name, "ann");"#
    )]
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn insert_if_absent(&self, record: &R) -> Result<bool, TxError> {
        if self.stored(&bytes(record.key())).await?.is_some() {
            return Ok(false);
        }
        self.insert(record).await.map(|()| true)
    }

    /// Inserts records in their order, and returns their number.
    ///
    /// # Cancel safety
    /// If the future is dropped, the transaction may have the first records.
    pub fn insert_many(
        &self,
        records: impl IntoIterator<Item: Borrow<R> + Send, IntoIter: Send>,
    ) -> impl Future<Output = Result<u64, TxError>> + Send {
        // The compiler cannot prove an `async fn` to be `Send` if the iterator has a closure that takes a reference.
        let records = records.into_iter();
        async move {
            let mut count = 0;
            for record in records {
                let record: &R = record.borrow();
                self.insert(record).await?;
                count += 1;
            }
            Ok(count)
        }
    }

    /// Deletes every record at the commit, and returns how many there were. Each record is read first. In a transaction of
    /// a sharded table, these are the records of the transaction's partition.
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the writes.
    pub async fn clear(&self) -> Result<u64, TxError> {
        let records = self.query().records().await?;
        let table = self.table.known.id;
        records.iter().try_for_each(|record| self.push(Op::Delete { table, key: bytes(record.key()) }))?;
        Ok(records.len() as u64)
    }

    /// Deletes the record under the key (of a bag: all records under the key) at the commit.
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    #[doc(alias = "remove")]
    pub async fn delete(&self, key: impl KeyFor<R::Key>) -> Result<(), TxError> {
        self.push(Op::Delete { table: self.table.known.id, key: bytes(key.to_key()) })
    }

    /// Deletes exactly this record of a bag or a set at the commit.
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn delete_object(&self, record: &R) -> Result<(), TxError> {
        let key = bytes(record.key());
        let value = record.encode()?;
        let values = if self.converts() { self.stored_as(&key, &value).await? } else { vec![value.into()] };
        let table = self.table.known.id;
        values
            .into_iter()
            .try_for_each(|value| self.push(Op::DeleteObject { table, key: key.clone(), value }))
    }

    /// Changes one field at the commit. See [`TxTable::update`](crate::TxTable::update).
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn update(
        &self,
        key: impl KeyFor<R::Key>,
        change: FieldUpdate<R>,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.change(bytes(key.to_key()), typed::<R, TxError>(R::declaration(), &change, otherwise)?).await
    }

    /// Runs a registered function on one record at the commit. See [`TxTable::call`](crate::TxTable::call).
    ///
    /// # Cancel safety
    /// Safe: if the future is dropped, the transaction does not have the write.
    pub async fn call<A: Serialize, V>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<(), TxError> {
        self.change(bytes(key.to_key()), call(function, argument)?).await
    }

    async fn change(&self, key: Bytes, change: Update) -> Result<(), TxError> {
        match checker(R::declaration(), &self.table.shape.layout, &change) {
            Checker::Table => self.push(Op::Update { table: self.table.known.id, key, change }),
            _ => self.change_here(&key, &change).await.map(drop),
        }
    }

    pub(super) async fn change_here(&self, key: &Bytes, change: &Update) -> Result<OpResult, TxError> {
        let shape = &self.table.shape;
        let before = self.stored(key).await?;
        let (after, result) = computed::<R>(&shape.def, &shape.layout, key, change, before.as_ref())?;
        if let Some(value) = after {
            self.push(Op::edit(self.table.known.id, &shape.def, key.clone(), value, &[]))?;
        }
        Ok(result)
    }

    fn push(&self, op: Op) -> Result<(), TxError> {
        self.source.check_within(key_of(&op))?;
        self.attempt.push(op)
    }

    fn converts(&self) -> bool {
        !self.table.shape.layout.encodes_as(Layout::of::<R>())
    }

    fn is_bag(&self) -> bool {
        self.table.shape.def.kind == TableKind::Bag
    }

    pub(super) async fn row(&self, key: &Bytes) -> Result<Row, ReadError> {
        Ok(self.source.rows(std::slice::from_ref(key)).await?.found.pop().flatten())
    }

    async fn stored(&self, key: &Bytes) -> Result<Option<Bytes>, ReadError> {
        Ok(self.row(key).await?.map(|(record, _)| record))
    }

    /// The stored records that the type reads as this one.
    pub(super) async fn stored_as(&self, key: &Bytes, encoded: &[u8]) -> Result<Vec<Bytes>, ReadError> {
        let is_it = |stored: &Bytes| {
            Layout::of::<R>().convert(stored, &self.table.shape.layout).is_ok_and(|read| read == encoded)
        };
        self.source.check_within(key).map_err(ReadError::Refused)?;
        if !self.is_bag() {
            return Ok(self.stored(key).await?.into_iter().filter(is_it).collect());
        }

        let mut found = Vec::new();
        let mut cursor = None;
        loop {
            let page = self.source.page_of(&IndexBounds::prefix(key), cursor).await?.found;
            found.extend(page.records.into_iter().map(|(_, record)| Bytes::from(record)).filter(is_it));
            let Some(next) = page.next else { return Ok(found) };
            cursor = Some(next);
        }
    }
}
