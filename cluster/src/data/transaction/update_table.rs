//! Changes in a transaction that the leader computes: nothing is read for them, so they never conflict.

use bytes::Bytes;
use serde::Serialize;
use tabularaft_engine::write::functions::Function;
use tabularaft_engine::write::{Combine, Delta, Op, Update};
use tabularaft_schema::{FieldUpdate, KeyFor, Record};
use tabularaft_store::OpResult;

use super::error::TxError;
use super::write_table::TxTable;
use crate::data::table::changes::{Checker, append, call, checker, combine, computed, typed};

/// # Changing a record in place
impl<R: Record> TxTable<'_, R> {
    /// Changes one field, as [`Table::update`](crate::Table::update) does. This does not read the record,
    /// unless the table has other fields or wider ranges than the record type.
    ///
    /// # Errors
    ///
    /// When there is no such field, or the transaction has become too large. A change that does not fit the record
    /// fails at the end, or when the record is read.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// # #[record(table = "hits", kind = "set", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Hits { #[key] page: String, count: u64 }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Hits>().await?;
    /// node.transaction(|tx| {
    ///     let hits = tx.table::<Hits>()?;
    ///     hits.update("home", Hits::fields().count.plus(1), Some(&Hits { page: "home".into(), count: 0 }))?;
    ///     hits.update("all", Hits::fields().count.plus(1), Some(&Hits { page: "all".into(), count: 0 }))
    /// })
    /// .await?;
    /// assert_eq!(node.table::<Hits>()?.get("home")?.unwrap().count, 1);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn update(
        &self,
        key: impl KeyFor<R::Key>,
        change: FieldUpdate<R>,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.change(key, typed::<R, TxError>(R::declaration(), &change, otherwise)?)
    }

    /// Adds to a numeric field.
    ///
    /// # Errors
    ///
    /// As [`TxTable::update`].
    pub fn add(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        delta: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.combine(key, field, Combine::Add, delta.into(), otherwise)
    }

    /// Lowers a numeric field to `number` unless it is lower. Otherwise as [`TxTable::update`].
    ///
    /// # Errors
    ///
    /// As [`TxTable::update`].
    pub fn min(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        number: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.combine(key, field, Combine::Min, number.into(), otherwise)
    }

    /// Raises a numeric field to `number` unless it is higher. Otherwise as [`TxTable::update`].
    ///
    /// # Errors
    ///
    /// As [`TxTable::update`].
    pub fn max(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        number: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.combine(key, field, Combine::Max, number.into(), otherwise)
    }

    /// Appends an item to a list, as [`Table::append`](crate::Table::append) does. Otherwise as [`TxTable::update`].
    ///
    /// # Errors
    ///
    /// As [`TxTable::update`].
    pub fn append<I: Serialize>(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        item: &I,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.change(key, append::<R, TxError>(R::declaration(), field, |of| of.value_of(item), otherwise)?)
    }

    /// Runs a registered function on the record at the end. Otherwise as [`TxTable::update`].
    ///
    /// # Errors
    ///
    /// As [`TxTable::update`].
    pub fn call<A: Serialize, V>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<(), TxError> {
        self.change(key, call(function, argument)?)
    }

    fn combine(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        how: Combine,
        number: Delta,
        otherwise: Option<&R>,
    ) -> Result<(), TxError> {
        self.change(key, combine::<R, TxError>(R::declaration(), field, how, number, otherwise)?)
    }

    fn change(&self, key: impl KeyFor<R::Key>, change: Update) -> Result<(), TxError> {
        let key = key.to_key().into_bytes().into();

        match checker(R::declaration(), self.copy().layout(), &change) {
            Checker::Table => self.push(Op::Update { table: self.id(), key, change }),
            Checker::Layout | Checker::Type => self.change_here(&key, &change).map(drop),
        }
    }

    /// Reads the record for update and computes the change, because the table does not know what the type can hold.
    pub(crate) fn change_here(&self, key: &Bytes, change: &Update) -> Result<OpResult, TxError> {
        let (def, layout) = (self.copy().def(), self.copy().layout());
        self.converts()?;
        if !self.is_bag() {
            self.want(key);
        }
        let before = self.stored_bytes(key)?.map(Bytes::from);
        let (after, result) = computed::<R>(def, layout, key, change, before.as_ref())?;
        if let Some(value) = after {
            self.push(Op::edit(self.id(), def, key.clone(), value, &[]))?;
        }
        Ok(result)
    }
}
