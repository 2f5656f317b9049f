//! Writing to a typed table in a transaction.

use std::borrow::Borrow;
use std::cell::RefCell;
use std::ops::Deref;

use bytes::Bytes;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::{Op, Rejection, not_applicable};
use tabularaft_schema::{KeyFor, Layout, Record, TableId};
use tabularaft_store::TableView;

use super::error::TxError;
use super::read_table::ReadTable;
use super::reading::Reading;
use super::state::TxState;
use super::writing::TableWriting;
use crate::node::example::example;

/// A typed table in a transaction. What is read is checked at the end. Writes happen at the end too, but the
/// transaction's own reads see them before.
pub struct TxTable<'t, R> {
    pub(super) read: ReadTable<'t, R>,
    state: &'t RefCell<TxState>,
}

impl_debug!(TxTable<'t, R>);

/// # Writing
impl<'t, R: Record> TxTable<'t, R> {
    pub(super) fn new(copy: &'t TableView, state: &'t RefCell<TxState>) -> Self {
        Self { read: ReadTable::new(Reading::in_transaction(copy, state)), state }
    }

    /// The table of a reading; `None` in a view.
    pub(crate) fn of_reading(reading: Reading<'t>) -> Option<Self> {
        Some(Self::new(reading.copy, reading.state?))
    }

    /// As [`get`](ReadTable::get), for a record that many transactions change concurrently: they queue at the
    /// leader, and each reads what the one before it leaves, instead of all trying and all but one failing.
    ///
    /// Other writers are not blocked, and what was read is checked as usual. A transaction gets the leases on
    /// all records that it reads for update in one step, so no order is needed and no deadlock is possible.
    /// The closure runs once to find out which records they are, and again when it has the leases. If
    /// transactions hardly ever conflict, the first run is the only one.
    ///
    /// # Errors
    ///
    /// As [`get`](ReadTable::get); also for a bag, whose records cannot be read for update.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record, TxError};
    /// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// # #[record(table = "branch", kind = "set", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Branch { #[key] id: u64, balance: i64 }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Branch>().await?;
    /// # node.table::<Branch>()?.insert(&Branch { id: 1, balance: 0 }).await?;
    /// node.transaction(|tx| {
    ///     let branches = tx.table::<Branch>()?;
    ///     let mut branch = branches.get_for_update(1u64)?.ok_or_else(|| TxError::abort("no branch"))?;
    ///     branch.balance += 10;
    ///     branches.insert(&branch)
    /// })
    /// .await?;
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn get_for_update(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, TxError> {
        self.stored_for_update(&key.to_key().into_bytes().into())
    }

    pub(super) fn stored_for_update(&self, key: &Bytes) -> Result<Option<R>, TxError> {
        if self.is_bag() {
            let table = self.read.reading.copy.def().name.to_string();
            let why = "the records of a bag cannot be read for update; read them with get_all: the transaction runs \
                       again if they have changed"
                .to_owned();
            return Err(TxError::Refused(Rejection::NotApplicable { table, why, is_disk_full: false }));
        }
        self.want(key);
        Ok(self.stored(key)?)
    }

    /// Refuses a record whose key a closure has changed.
    pub(crate) fn check_key(&self, key: &[u8], changed: &R) -> Result<(), TxError> {
        match changed.key().as_bytes() == key {
            true => Ok(()),
            false => Err(not_applicable(self.copy().def(), "an update must not change the key").into()),
        }
    }

    /// Inserts the record, replacing the one under its key; a bag keeps one copy of each distinct record per key.
    ///
    /// # Errors
    ///
    /// When the record cannot be encoded, or the transaction has become too large.
    #[doc(alias = "put")]
    pub fn insert(&self, record: &R) -> Result<(), TxError> {
        self.writing().insert(record.key(), record.encode()?, false)
    }

    /// Inserts the record, and fails if its key is taken, as [`Table::insert_new`](crate::Table::insert_new) does
    /// outside a transaction. When the closure returns that error, none of the transaction's writes happen.
    ///
    #[doc = example!(
        "use tabularaft::{Rejection, TransactionError, TxError};"
        ""
        "let outcome = node.transaction(|tx| {"
        "    let users = tx.table::<User>()?;"
        r#"    users.insert_new(&User { id: 2, name: "bob".into(), visits: 0 })?;"#
        r#"    users.insert_new(&User { id: 1, name: "eve".into(), visits: 0 }) // Ann has this id."#
        "})"
        ".await;"
        "assert!(matches!(outcome, Err(TransactionError::Closure(TxError::Refused(Rejection::KeyExists { .. })))));"
        r#"assert!(!users.contains(2)?, "Bob was not inserted either");"#
    )]
    ///
    /// # Errors
    ///
    /// [`TxError::Refused`] with [`Rejection::KeyExists`] if the key is taken, also by an earlier write of this
    /// transaction. The rejection has the record's version in the transaction's view, or 0 if the view lacks the
    /// record. Other errors are those of [`TxTable::insert`] and [`ReadTable::get`].
    pub fn insert_new(&self, record: &R) -> Result<(), TxError> {
        let Some(taken) = self.first_storage_key(record.key())? else { return self.insert(record) };

        let table = self.copy().def().name.to_string();
        let version = self.read.reading.stored(&taken, |_, version| version)?.unwrap_or(0);
        Err(Rejection::KeyExists { table, version }.into())
    }

    /// Another name for [`insert_new`](Self::insert_new).
    ///
    /// # Errors
    ///
    /// As [`TxTable::insert_new`].
    pub fn insert_or_fail(&self, record: &R) -> Result<(), TxError> {
        self.insert_new(record)
    }

    /// Inserts the record if its key is free, and returns whether it did. A taken key is no error: the existing
    /// record stays, and the transaction's other writes commit.
    ///
    #[doc = example!(
        "let inserted = node.transaction(|tx| {"
        r#"    tx.table::<User>()?.insert_if_absent(&User { id: 1, name: "eve".into(), visits: 0 })"#
        "})"
        ".await?;"
        "assert!(!inserted);"
        r#"assert_eq!(users.get(1)?.unwrap().name, "ann");"#
    )]
    ///
    /// # Errors
    ///
    /// As [`TxTable::insert`], and as [`ReadTable::get`].
    pub fn insert_if_absent(&self, record: &R) -> Result<bool, TxError> {
        if self.first_storage_key(record.key())?.is_some() {
            return Ok(false);
        }
        self.insert(record).map(|()| true)
    }

    /// Inserts records in their order, and returns their number.
    ///
    /// # Errors
    ///
    /// As [`TxTable::insert`].
    pub fn insert_many(&self, records: impl IntoIterator<Item = impl Borrow<R>>) -> Result<u64, TxError> {
        records.into_iter().try_fold(0, |count, record| self.insert(record.borrow()).map(|()| count + 1))
    }

    /// Deletes every record, and returns how many there were. Each record counts as a read and as a write.
    ///
    /// # Errors
    ///
    /// When the transaction has become too large. [`Table::clear`](crate::Table::clear) has no such limit.
    pub fn clear(&self) -> Result<u64, TxError> {
        self.query().delete()
    }

    /// Deletes the record (of a bag: all records) under the key, if there is one. This does not read the
    /// record.
    ///
    /// # Errors
    ///
    /// When the transaction has become too large.
    #[doc(alias = "remove")]
    pub fn delete(&self, key: impl KeyFor<R::Key>) -> Result<(), TxError> {
        let key = key.to_key().into_bytes().into();
        self.push(Op::Delete { table: self.id(), key })
    }

    /// Deletes exactly this record, of a bag or a set, if it is there. This does not read the record.
    ///
    /// # Errors
    ///
    /// As [`TxTable::insert`].
    pub fn delete_object(&self, record: &R) -> Result<(), TxError> {
        let value = record.encode()?;
        let values = if self.converts()? { self.stored_as(record, &value)? } else { vec![value] };
        values.into_iter().try_for_each(|value| self.delete_stored(bytes_of(record), value))
    }

    /// Deletes the record that has these bytes in the table's shape.
    pub(crate) fn delete_stored(&self, key: Bytes, value: Vec<u8>) -> Result<(), TxError> {
        self.push(Op::DeleteObject { table: self.id(), key, value: value.into() })
    }

    /// Whether the table has other records than the type.
    pub(super) fn converts(&self) -> Result<bool, TxError> {
        self.writing().converts()
    }

    /// The stored records that the type reads as this one, whose encoding is given too.
    pub(super) fn stored_as(&self, record: &R, encoded: &[u8]) -> Result<Vec<Vec<u8>>, ReadError> {
        self.writing().stored_as(&bytes_of(record), encoded)
    }

    /// The bytes of the record under a storage key, in the table's shape.
    pub(crate) fn stored_bytes(&self, key: &Bytes) -> Result<Option<Vec<u8>>, ReadError> {
        self.read.reading.record(key, <[u8]>::to_vec)
    }

    /// Writes an edited record, with the fields that the type does not have taken from `stored`, which is in the table's shape.
    pub(crate) fn replace_stored(&self, stored: &[u8], record: &R) -> Result<(), TxError> {
        let mut value = record.encode()?;
        if self.converts()? {
            value = self.copy().layout().written(&value, Layout::of::<R>(), Some(stored))?;
        }
        self.push(Op::edit(self.id(), self.copy().def(), bytes_of(record), value.into(), stored))
    }

    pub(crate) fn copy(&self) -> &'t TableView {
        self.read.reading.copy
    }

    pub(super) fn want(&self, key: &Bytes) {
        self.state.borrow_mut().want((self.id(), key.clone()));
    }

    pub(super) fn id(&self) -> TableId {
        self.read.reading.copy.id()
    }

    pub(super) fn push(&self, op: Op) -> Result<(), TxError> {
        self.writing().push(op)
    }

    pub(super) fn writing(&self) -> TableWriting<'t> {
        TableWriting { reading: self.read.reading, state: self.state, own: R::declaration() }
    }
}

impl<'t, R> Deref for TxTable<'t, R> {
    type Target = ReadTable<'t, R>;

    fn deref(&self) -> &Self::Target {
        &self.read
    }
}

fn bytes_of<R: Record>(record: &R) -> Bytes {
    record.key().into_bytes().into()
}
