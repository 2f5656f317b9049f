//! The handle that a transaction's closure receives.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::lock_token::FencingToken;
use tabularaft_engine::write::{Durability, Guard, RecordKey, Rejection};
use tabularaft_schema::{Record, TableId};
use tabularaft_store::{LogIndex, TableView, View};

use super::error::TxError;
use super::open;
use super::reading::Reading;
use super::state::TxState;
use super::view::logical_time;
use super::write_table::TxTable;
use super::writes::Writes;
use crate::data::table::Table;
use crate::data::table::lookup::TableLookup;
use crate::node::example::example;
use crate::node::shared::NodeShared;

/// One attempt of a transaction: reads come from one view, writes are collected. See
/// [`Node::transaction`](crate::Node::transaction).
pub struct Tx {
    node: Arc<NodeShared>,
    view: Arc<View>,
    state: RefCell<TxState>,
    /// Tells this attempt from all others; made for the first [`Resumable`].
    identity: OnceCell<Arc<()>>,
}

impl_debug!(Tx);

impl Tx {
    pub(super) fn new(
        node: Arc<NodeShared>,
        view: Arc<View>,
        leased: BTreeMap<RecordKey, Option<Bytes>>,
    ) -> Self {
        let state = RefCell::new(TxState::new(&node.config, &view, leased));
        Self { node, view, state, identity: OnceCell::new() }
    }

    /// The table of a record type.
    ///
    #[doc = example!(
        "node.transaction(|tx| {"
        "    let users = tx.table::<User>()?;"
        "    let Some(ann) = users.get(1)? else { return Ok(()) };"
        "    users.delete(1)?;"
        "    users.insert(&User { id: 2, ..ann })"
        "})"
        ".await?;"
        r#"assert_eq!(users.get(2)?.unwrap().name, "ann");"#
    )]
    ///
    /// # Errors
    ///
    /// When there is no such table, this node has no loaded copy of it, or its content is local to each node.
    pub fn table<R: Record>(&self) -> Result<TxTable<'_, R>, TxError> {
        self.part(self.node.record_types.copy_of::<R>(&self.view)?)
    }

    /// The table of a handle, which avoids the lookup by name.
    ///
    #[doc = example!(
        "let found = node.transaction(|tx| Ok(tx.open(&users)?.contains(1)?)).await?;"
        "assert!(found);"
    )]
    ///
    /// # Errors
    ///
    /// As [`Tx::table`].
    pub fn open<R: Record>(&self, table: &Table<R>) -> Result<TxTable<'_, R>, TxError> {
        self.require_all(&table.guards);
        self.part(table.copy_in(&self.view)?)
    }

    /// For a read through a handle that the closure has captured.
    #[cold]
    pub(crate) fn reading_of(
        &self,
        table: TableLookup<'_>,
        tokens: &[Guard],
    ) -> Result<Reading<'_>, ReadError> {
        let is_own = std::ptr::eq(table.node, &*self.node)
            || table.node.newest_view()?.system().is_same_cluster(self.view.system());
        if !is_own {
            return Err(open::refuse(&table.own.def, "the handle of another cluster"));
        }
        self.require_all(tokens);
        Ok(Reading::in_transaction(table.copy_in(&self.view)?, &self.state))
    }

    fn require_all(&self, tokens: &[Guard]) {
        tokens.iter().for_each(|guard| self.state.borrow_mut().reads.token(guard));
    }

    /// The view, and what lets an iterator read on in the table as the transaction has left it so far.
    pub(crate) fn resumable(&self, table: TableId) -> (Arc<View>, Resumable) {
        let attempt = Arc::clone(self.identity.get_or_init(Arc::default));
        (Arc::clone(&self.view), Resumable { attempt, writes: self.state.borrow().writes.of_table(table) })
    }

    fn part<'t, R: Record>(&'t self, copy: &'t TableView) -> Result<TxTable<'t, R>, TxError> {
        Self::check_replicated(copy)?;
        Ok(TxTable::new(copy, &self.state))
    }

    fn check_replicated(copy: &TableView) -> Result<(), TxError> {
        if copy.def().options.local_content {
            return Err(TxError::Refused(Rejection::NotApplicable {
 is_disk_full: false,
                table: copy.def().name.to_string(),
                why: "its content is local to each node, so it cannot be used in transactions; read and write it \
                      through its own handle"
                    .to_owned(),
            }));
        }
        Ok(())
    }

    /// The leader rejects the transaction with [`Rejection::StaleToken`] unless this token is still valid.
    pub fn require(&self, token: &FencingToken) {
        self.state.borrow_mut().reads.token(&Guard::Token(token.clone()));
    }

    /// Chooses the durability of all writes of this transaction; the last choice counts.
    ///
    #[doc = example!(
        "node.transaction(|tx| {"
        "    tx.set_durability(tabularaft::Durability::Written);"
        "    tx.table::<User>()?.delete(1)"
        "})"
        ".await?;"
        "assert!(!users.contains(1)?);"
    )]
    pub fn set_durability(&self, durability: Durability) {
        self.state.borrow_mut().durability = durability;
    }

    /// The log index of the view that is read.
    pub fn log_index(&self) -> LogIndex {
        self.view.applied_index()
    }

    /// The [logical time](crate::ReadView::logical_time) of the view that is read. Each view that has the writes of this
    /// transaction has a greater one.
    pub fn logical_time(&self) -> u64 {
        logical_time(&self.view)
    }

    /// Aborts the transaction: its writes do not happen. The caller gets the reason, a text or an error of the
    /// application, in [`TransactionError::Aborted`](crate::TransactionError::Aborted).
    ///
    /// # Errors
    ///
    /// Always, for the closure to return.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use tabularaft::{Node, TransactionError};
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// let outcome: Result<(), _> = node.transaction(|tx| tx.abort("not today")).await;
    /// assert!(matches!(outcome, Err(TransactionError::Aborted(reason)) if reason.to_string() == "not today"));
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn abort<T>(
        &self,
        reason: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Result<T, TxError> {
        Err(TxError::abort(reason))
    }

    /// Runs a part of the transaction. If it fails, its writes are rolled back and the rest continues. What the
    /// part has read is still checked, since the failure may be based on it.
    ///
    /// A savepoint catches only the errors that the part returns. The leader finds a unique violation, a full table or the
    /// overflow of an `update` at the commit, and then the whole transaction fails.
    ///
    /// # Errors
    ///
    /// What `part` returns.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record, TxError};
    /// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// # #[record(table = "seat", kind = "set", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Seat { #[key] number: u64, guest: String }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Seat>().await?;
    /// node.transaction(|tx| {
    ///     let seats = tx.table::<Seat>()?;
    ///     seats.insert(&Seat { number: 1, guest: "Ann".into() })?;
    ///     let both = tx.savepoint(|tx| {
    ///         seats.insert(&Seat { number: 2, guest: "Bob".into() })?;
    ///         tx.abort::<()>("Bob would rather stand")
    ///     });
    ///     assert!(both.is_err());
    ///     assert_eq!(seats.count()?, 1);
    ///     Ok(())
    /// })
    /// .await?;
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn savepoint<T, E>(&self, part: impl FnOnce(&Tx) -> Result<T, E>) -> Result<T, E> {
        let before = self.state.borrow().writes.count();
        let outcome = part(self);
        if outcome.is_err() {
            self.state.borrow_mut().writes.roll_back(before);
        }
        outcome
    }

    /// Stands for an error of the application's type, which may hide one that is no reason to ask the leader.
    pub(super) fn failure(&self) -> TxError {
        let state = self.state.borrow();
        match (&state.unexpanded, state.check_size()) {
            (Some(table), _) => Rejection::not_expanded(table.clone()).into(),
            (None, Err(limit)) => limit.into(),
            (None, Ok(())) => TxError::abort("the closure has failed"),
        }
    }

    /// What the closure has collected.
    #[inline(always)]
    pub(super) fn into_state(self) -> TxState {
        self.state.into_inner()
    }
}

/// A reading in a transaction that an iterator can hold, although the iterator cannot borrow from the transaction.
pub(crate) struct Resumable {
    attempt: Arc<()>,
    /// Later writes are not seen, so a loop may write to the table that it iterates.
    writes: Writes,
}

impl Resumable {
    /// `read` must not write.
    pub(crate) fn read<T>(
        &mut self,
        copy: &TableView,
        read: impl FnOnce(Reading<'_>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let is_own =
            |tx: &Rc<Tx>| tx.identity.get().is_some_and(|identity| Arc::ptr_eq(identity, &self.attempt));
        let Some(tx) = open::current::<Tx>().filter(is_own) else {
            let why =
                "the iterator has left the closure of its transaction; collect the records in the closure";
            return Err(ReadError::Query(why.to_owned()));
        };

        std::mem::swap(&mut tx.state.borrow_mut().writes, &mut self.writes);
        let found = read(Reading::in_transaction(copy, &tx.state));
        std::mem::swap(&mut tx.state.borrow_mut().writes, &mut self.writes);
        found
    }
}
