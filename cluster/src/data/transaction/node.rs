//! Transactions and views of a node.

use std::pin::pin;

use tabularaft_engine::error::ReadError;

use super::error::{TransactionError, TxError};
use super::options::{Transacted, TransactionOptions};
use super::run;
use super::tx::Tx;
use super::view::ReadView;
use crate::node::call_span::CallSpan;
use crate::node::example::example;
use crate::node::handle::Node;

/// # Transactions and views
impl Node {
    /// Runs a transaction over any tables: either all writes of the closure happen atomically, while
    /// everything that it has read is still valid, or none of them happens.
    ///
    /// The closure runs in the calling thread, reads this node's newest view, and sees its own writes. It may run
    /// several times, and only the last run counts, so it must not do anything but read, and write through its `tx`.
    /// A read through a [`Table`](crate::Table) that the closure has captured is a read through `tx`; a read through a
    /// [`ReadView`] fails the transaction. If another writer changed something that it has read before the leader
    /// accepted its writes, it runs again on a view that contains the change, after a random pause,
    /// up to `transaction_attempts_max` times.
    ///
    /// A transaction that only reads also asks the leader whether what it read is still valid; [`Node::view`]
    /// needs no network, and may be a moment behind.
    ///
    /// # Errors
    ///
    /// [`TransactionError`]: after any but [`WriteError::Unknown`](crate::WriteError::Unknown) nothing was written.
    ///
    /// # Durability
    ///
    /// As that of single writes, see [`Table`](crate::Table) and [`Tx::set_durability`].
    ///
    /// # Cancel safety
    ///
    /// A transaction whose future is dropped happens as a whole or not at all.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::{Node, Record, TxError};
    ///
    /// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// #[record(table = "account", kind = "set", copy = "disc", crate = "tabularaft::schema")]
    /// struct Account { #[key] name: String, balance: u64 }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// node.create_table::<Account>().await?;
    /// let accounts = node.table::<Account>()?;
    /// accounts.insert(&Account { name: "ann".into(), balance: 10 }).await?;
    /// accounts.insert(&Account { name: "bob".into(), balance: 0 }).await?;
    ///
    /// let left = node.transaction(|tx| {
    ///     let accounts = tx.table::<Account>()?;
    ///     let mut ann = accounts.get("ann")?.ok_or_else(|| TxError::abort("ann has no account"))?;
    ///     let mut bob = accounts.get("bob")?.ok_or_else(|| TxError::abort("bob has no account"))?;
    ///     let Some(left) = ann.balance.checked_sub(3) else { return tx.abort("ann has too little") };
    ///     (ann.balance, bob.balance) = (left, bob.balance + 3);
    ///     accounts.insert(&ann)?;
    ///     accounts.insert(&bob)?;
    ///     Ok(left)
    /// })
    /// .await?;
    /// assert_eq!(left, 7);
    /// assert_eq!(accounts.get("bob")?.unwrap().balance, 3);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub async fn transaction<T>(
        &self,
        body: impl FnMut(&Tx) -> Result<T, TxError>, // Not `async`: inside, nothing is awaited.
    ) -> Result<T, TransactionError> {
        let transacted = self.transaction_with(TransactionOptions::default(), body).await?;
        Ok(transacted.value)
    }

    /// As [`Node::transaction`], with limits for the attempts and their time. Also returns the log index at which
    /// it is committed.
    ///
    /// # Errors
    ///
    /// As [`Node::transaction`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transaction`].
    pub async fn transaction_with<T>(
        &self,
        options: TransactionOptions,
        body: impl FnMut(&Tx) -> Result<T, TxError>, // Not `async`: inside, nothing is awaited.
    ) -> Result<Transacted<T>, TransactionError> {
        let span = CallSpan::transaction(None);
        span.around(pin!(run::run(&self.inner, options, &span, body))).await
    }

    /// As [`Node::transaction`], for a closure that returns the application's own error. Any error aborts the transaction, and
    /// is returned once the leader has confirmed the reads on which it is based.
    ///
    #[doc = example!(
        "enum AppError { NoSuchUser, Store(tabularaft::Error) }"
        "impl<E: Into<tabularaft::Error>> From<E> for AppError {"
        "    fn from(error: E) -> Self { Self::Store(error.into()) }"
        "}"
        "let found = node.try_transaction(|tx| tx.open(&users)?.get(7)?.ok_or(AppError::NoSuchUser)).await;"
        "assert!(matches!(found, Err(AppError::NoSuchUser)));"
    )]
    ///
    /// # Errors
    ///
    /// That of the closure's last run, or a converted [`TransactionError`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transaction`].
    pub async fn try_transaction<T, E: From<TransactionError>>(
        &self,
        mut body: impl FnMut(&Tx) -> Result<T, E>, // Not `async`: inside, nothing is awaited.
    ) -> Result<T, E> {
        let mut own = None;
        let outcome = self.transaction(|tx| {
            own = None;
            body(tx).map_err(|error| {
                own = Some(error);
                tx.failure()
            })
        });
        outcome.await.map_err(|error| match (error, own) {
            (TransactionError::Aborted(_) | TransactionError::Closure(_), Some(own)) => own,
            (error, _) => error.into(),
        })
    }

    /// All tables of this node at this moment, to be read without any network.
    ///
    /// # Errors
    ///
    /// [`ReadError::Stopped`] while the node joins or leaves a cluster, and after its shutdown.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// # #[record(table = "seat", kind = "set", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Seat { #[key] number: u64, guest: String }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Seat>().await?;
    /// let before = node.view()?;
    /// node.table::<Seat>()?.insert(&Seat { number: 1, guest: "Ann".into() }).await?;
    /// assert_eq!(before.table::<Seat>()?.count()?, 0, "a view does not change");
    /// assert_eq!(node.view()?.table::<Seat>()?.get(1u64)?.unwrap().guest, "Ann");
    /// # drop(before); node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn view(&self) -> Result<ReadView, ReadError> {
        Ok(ReadView::at(&self.inner, self.inner.newest_view()?))
    }
}
