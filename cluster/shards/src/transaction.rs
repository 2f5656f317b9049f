//! Transactions within one partition key.

use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft::internal::raw;
use tabularaft::remote::{RemoteTx, RemoteTxTable};
use tabularaft::{ReadError, Record, TransactionError, TxError};

use crate::example::example;
use crate::partition::Partition;
use crate::routing::{Route, Router};
use crate::table::ShardedTable;

/// One attempt of [`ShardedTable::transaction`].
#[derive(Clone)]
pub struct ShardedTx {
    tx: RemoteTx,
    router: Arc<Router>,
    route: Route,
    partition: Partition,
}

impl std::fmt::Debug for ShardedTx {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ShardedTx").field(&self.partition).finish()
    }
}

impl ShardedTx {
    /// The partition's records in a table of the same [`Shards`](crate::Shards). Queries find only these, and other keys are refused.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn open<R: Record>(&self, table: &ShardedTable<R>) -> Result<RemoteTxTable<R>, TxError> {
        if !Arc::ptr_eq(&self.router, &table.parts.router) {
            return Err(ReadError::Query(format!(
                "table {} was opened through another `Shards` than the transaction",
                R::TABLE
            ))
            .into());
        }
        table.check(&self.partition)?;
        self.tx.open(&table.parts.on(&self.route, false).await?.within(self.partition.key.clone()).typed())
    }

    /// As [`RemoteTx::abort`].
    pub fn abort<T>(
        &self,
        reason: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Result<T, TxError> {
        self.tx.abort(reason)
    }
}

/// # Transactions
impl<R: Record> ShardedTable<R> {
    /// As [`Client::transaction`](tabularaft::remote::Client::transaction), over one partition of this table and of others. It has the
    /// time limit and the durability of this handle.
    ///
    #[doc = example!(
        "let customer = lines.partition((7,))?;"
        "let added = lines.transaction(&customer, async |tx| {"
        "    let lines = tx.open(&lines).await?;"
        "    if lines.count().await? >= 50 { // Only the lines of customer 7 count."
        "        return tx.abort(\"the cart is full\");"
        "    }"
        "    lines.insert(&CartLine { customer: 7, item: 2, amount: 1 }).await"
        "});"
        "added.await?;"
        "assert!(lines.contains((7, 2)).await?);"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn transaction<T, F>(
        &self,
        partition: &Partition,
        body: impl FnMut(ShardedTx) -> F,
    ) -> Result<T, TransactionError>
    where
        F: Future<Output = Result<T, TxError>>, // Write `async |tx| { … }`.
    {
        self.check(partition).map_err(TxError::from)?;
        let body = &Mutex::new(body);
        let transacted = self.parts.at(&partition.key, |_, route, _| async move {
            let attempt = |tx: RemoteTx| {
                tx.set_durability(self.parts.durability);
                raw::set_partition(&tx, &partition.key);
                body.lock()(ShardedTx {
                    tx,
                    router: Arc::clone(&self.parts.router),
                    route: route.clone(),
                    partition: partition.clone(),
                })
            };
            route.shard.client.with_timeout(self.parts.timeout).transaction(attempt).await
        });
        transacted.await
    }

    pub(crate) fn check(&self, partition: &Partition) -> Result<(), ReadError> {
        match self.parts.types == partition.types {
            true => Ok(()),
            false => Err(ReadError::Query(format!(
                "table {} has another partition key, so its records may be on other shards",
                R::TABLE
            ))),
        }
    }
}
