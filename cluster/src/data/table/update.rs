//! Changes of single records that the leader computes, and conditional writes.

use std::pin::pin;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_engine::base::runtime::Boxed;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::functions::Function;
use tabularaft_engine::write::{Combine, Delta, Op, Request, Update};
use tabularaft_schema::{FieldUpdate, KeyFor, Record};
use tabularaft_store::OpResult;

use super::changes::{Checker, append, call, checker, combine, failed_change, returned, typed};
use super::requests::Encoded;
use super::sum::{Sum, sum};
use super::write::{bytes, version};
use super::{Table, requests};
use crate::data::transaction::run::run;
use crate::data::transaction::{TransactionError, TransactionOptions, TxError, TxTable};
use crate::node::call_span::CallSpan;
use crate::node::example::example;

/// # Changing a record in place
impl<R: Record> Table<R> {
    /// Changes one record with a closure, in a transaction that queues with the others for it. Returns the changed record, or
    /// `None` if there is none. `change` may run several times, and must leave the key as it is.
    ///
    #[doc = example!(
        "let changed = users.modify(1, |user| user.name.push('a')).await?;"
        r#"assert_eq!(changed.unwrap().name, "anna");"#
    )]
    ///
    /// # Errors
    ///
    /// As [`Node::transaction`](crate::Node::transaction). A bag, and a table with local content, are refused.
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn modify(
        &self,
        key: impl KeyFor<R::Key>,
        mut change: impl FnMut(&mut R),
    ) -> Result<Option<R>, TransactionError> {
        let key = key.to_key();
        let span = CallSpan::transaction(Some(self.name()));
        span.around(pin!(self.transact(None, |table| table.modify(Encoded(key.clone()), &mut change)))).await
    }

    /// Deletes the record under the key, and returns the record. Of several callers that take one record, only one gets it.
    ///
    #[doc = example!(
        r#"assert_eq!(users.take(1).await?.unwrap().name, "ann");"#
        "assert_eq!(users.take(1).await?, None);"
    )]
    ///
    /// # Errors
    ///
    /// As [`Table::modify`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the record may be deleted although no caller gets it.
    pub async fn take(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, TransactionError> {
        let key = key.to_key();
        let span = CallSpan::transaction(Some(self.name()));
        span.around(pin!(self.transact(None, |table| table.take(Encoded(key.clone()))))).await
    }

    /// Runs a transaction on this table alone, with the timeout and the durability of this handle.
    pub(crate) async fn transact<T>(
        &self,
        attempts_max: Option<u32>,
        mut body: impl FnMut(&TxTable<'_, R>) -> Result<T, TxError>,
    ) -> Result<T, TransactionError> {
        let options = TransactionOptions { timeout: Some(self.timeout), attempts_max };
        let span = CallSpan::none();
        let transacted = run(&self.node, options, &span, |tx| {
            tx.set_durability(self.durability);
            body(&tx.open(self)?)
        });
        Ok(transacted.await?.value)
    }

    /// Changes one field at the leader, so that concurrent changes never conflict. Without a record under the key,
    /// `otherwise` is inserted first. Returns the field's new value, or the new length of a list.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record, Sum};
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "player", copy = "ram")]
    /// struct Player { #[key] name: String, score: u8, badges: Vec<String> }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Player>().await?;
    /// let (players, player) = (node.table::<Player>()?, Player::fields());
    /// players.insert(&Player { name: "ann".into(), score: 250, badges: vec![] }).await?;
    /// assert_eq!(players.update("ann", player.score.plus(5), None).await?, Sum::Unsigned(255));
    /// assert!(players.update("ann", player.score.plus(1), None).await.is_err(), "a u8 ends at 255");
    /// players.update("ann", player.badges.append("gold"), None).await?;
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`Rejection::NotApplicable`](crate::Rejection::NotApplicable) if the new value is outside of the field's range, [`Rejection::NoSuchRecord`](crate::Rejection::NoSuchRecord) if
    /// there is no record and `otherwise` is `None`; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn update(
        &self,
        key: impl KeyFor<R::Key>,
        change: FieldUpdate<R>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        self.change(bytes(key.to_key()), typed::<R, WriteError>(&self.own, &change, otherwise)).await.map(sum)
    }

    /// Runs a registered function on the record, at the leader. Returns the function's result.
    ///
    /// # Errors
    ///
    /// [`Rejection::Function`](crate::Rejection::Function) with the function's reason if it refuses, [`Rejection::NoSuchFunction`](crate::Rejection::NoSuchFunction) if the
    /// leader's program does not have it; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn call<A: Serialize, V: DeserializeOwned>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<V, WriteError> {
        let change = call(function, argument).map_err(WriteError::from);
        returned(self.change(bytes(key.to_key()), change).await?)
    }

    /// Replaces the record if there is one under its key. Returns the new version.
    ///
    /// # Errors
    ///
    /// [`Rejection::NoSuchRecord`](crate::Rejection::NoSuchRecord) if there is none; else as [`Table::insert`].
    /// A bag is refused.
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_existing(&self, record: &R) -> Result<u64, WriteError> {
        self.write(requests::insert_existing(record)).await.map(version)
    }

    /// Replaces exactly this record of a set by another one with the same key. Returns the new version.
    ///
    /// # Errors
    ///
    /// [`Rejection::ValueDiffers`](crate::Rejection::ValueDiffers) if the stored record differs, or there is none; else as [`Table::insert`].
    /// A bag is refused.
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn replace(&self, expected: &R, record: &R) -> Result<u64, WriteError> {
        self.write(requests::replace(expected, record)).await.map(version)
    }

    async fn combine(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        how: Combine,
        number: Delta,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        let change = combine::<R, WriteError>(&self.own, field, how, number, otherwise);
        self.change(bytes(key.to_key()), change).await.map(sum)
    }

    fn change(
        &self,
        key: Bytes,
        change: Result<Update, WriteError>,
    ) -> Boxed<'_, Result<Option<OpResult>, WriteError>> {
        Box::pin(
            async move { CallSpan::write(self.name()).around(pin!(self.send_change(key, change))).await },
        )
    }

    async fn send_change(
        &self,
        key: Bytes,
        change: Result<Update, WriteError>,
    ) -> Result<Option<OpResult>, WriteError> {
        let (change, mut target) = match change.and_then(|change| Ok((change, self.target()?))) {
            Ok(addressed) => addressed,
            Err(error) => return self.sender().settle().await.and(Err(error)),
        };

        match self.lookup().with_table(|_, _, layout| checker(&self.own, layout, &change))? {
            Checker::Table => {}
            Checker::Type if !self.own.def.options.local_content => {
                return Box::pin(self.change_here(key, change)).await.map(Some);
            }
            Checker::Layout | Checker::Type => target.names_layout = true,
        }
        let committed = self.send(Request::one(Op::Update { table: target.id, key, change }), target).await?;
        Ok(committed.results.first().cloned())
    }

    /// Computes the change on this node, in a transaction that queues with the others for the record.
    async fn change_here(&self, key: Bytes, change: Update) -> Result<OpResult, WriteError> {
        let changed = self.transact(Some(u32::MAX), |table| table.change_here(&key, &change));
        changed.await.map_err(|error| failed_change(&self.own.def, error))
    }
}

/// # Changing a field by its name
///
/// These are for a field that is chosen at run time, or whose type implements `FieldShape` by hand.
impl<R: Record> Table<R> {
    /// Adds to a numeric field at the leader, so that concurrent additions never conflict. Without a record
    /// under the key, `otherwise` is inserted first. Returns the field's new value as a [`Sum`], which is
    /// exact for integer fields.
    ///
    /// # Errors
    ///
    /// [`Rejection::NotApplicable`](crate::Rejection::NotApplicable) if the field is not a number or the sum
    /// is outside of its type's range, [`Rejection::NoSuchRecord`](crate::Rejection::NoSuchRecord) if there
    /// is no record and `otherwise` is `None`; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn add(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        delta: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        self.combine(key, field, Combine::Add, delta.into(), otherwise).await
    }

    /// Lowers a numeric field to `number` unless it is lower, at the leader. Otherwise as [`Table::add`].
    ///
    /// # Errors
    ///
    /// As [`Table::add`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn min(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        number: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        self.combine(key, field, Combine::Min, number.into(), otherwise).await
    }

    /// Raises a numeric field to `number` unless it is higher, at the leader. Otherwise as [`Table::add`].
    ///
    /// # Errors
    ///
    /// As [`Table::add`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn max(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        number: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        self.combine(key, field, Combine::Max, number.into(), otherwise).await
    }

    /// Appends an item to a list, or adds it to a set, at the leader, so that concurrent appends never conflict. The item
    /// is converted by value. Without a record under the key, `otherwise` is inserted first. Returns the list's new length.
    ///
    /// # Errors
    ///
    /// [`Rejection::NotApplicable`](crate::Rejection::NotApplicable) if the field is not a list of such items, [`Rejection::NoSuchRecord`](crate::Rejection::NoSuchRecord) if
    /// there is no record and `otherwise` is `None`; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn append<I: Serialize>(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        item: &I,
        otherwise: Option<&R>,
    ) -> Result<u64, WriteError> {
        let change = append::<R, WriteError>(&self.own, field, |of| of.value_of(item), otherwise);
        match self.change(bytes(key.to_key()), change).await? {
            Some(OpResult::Count(length)) => Ok(length),
            _ => Ok(0),
        }
    }
}
