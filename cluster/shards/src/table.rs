//! The handle of a sharded table.

use std::marker::PhantomData;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft::internal::raw::{self, Encoded, SLOTS};
use tabularaft::remote::{RemoteIndex, RemoteQuery, RemoteTable};
use tabularaft::schema::{FieldUpdate, IndexHandle, Key, KeyFor, KeyPrefix};
use tabularaft::{Durability, Function, ReadError, Record, RemoteError, Sum, TransactionError, WriteError};

use crate::example::example;
use crate::partition::Partition;
use crate::parts::{Parts, Stopped};
use crate::setback::Setback;
use crate::version::Version;

/// A table whose records are spread over shards, with the verbs and the errors of a [`RemoteTable`]. Clones are cheap.
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// # use tabularaft::{Node, Record};
/// # use tabularaft_shards::Shards;
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "cart", kind = "ordered-set", copy = "ram")]
/// struct CartLine { #[key] customer: u64, #[key] item: u64, amount: u32 }
///
/// # #[tokio::main] async fn main() -> Result<(), tabularaft::Error> {
/// # let node = Node::builder("a@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// # let shards = Shards::create(&node.client(), [("a", vec![node.listen_address().to_string()])]).await?;
/// // The partition key keeps all lines of one customer on one shard.
/// shards.create_table::<CartLine>(&["customer"]).await?;
/// let lines = shards.table::<CartLine>().await?;
/// lines.insert(&CartLine { customer: 7, item: 1, amount: 2 }).await?;
/// lines.insert(&CartLine { customer: 8, item: 1, amount: 5 }).await?;
///
/// // The first read asks one shard, and the second read asks all shards.
/// assert_eq!(lines.under((7,)).records().await?.len(), 1);
/// assert_eq!(lines.count().await?, 2);
/// # node.shutdown().await; Ok(()) }
/// ```
pub struct ShardedTable<R> {
    pub(crate) parts: Arc<Parts>,
    record: PhantomData<fn() -> R>,
}

impl<R> Clone for ShardedTable<R> {
    fn clone(&self) -> Self {
        Self { parts: Arc::clone(&self.parts), record: PhantomData }
    }
}

impl<R> std::fmt::Debug for ShardedTable<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ShardedTable").field(&self.parts).finish()
    }
}

/// # Reading
impl<R: Record> ShardedTable<R> {
    pub(crate) fn new(parts: Parts) -> Self {
        Self { parts: Arc::new(parts), record: PhantomData }
    }

    fn with(&self, change: impl FnOnce(&mut Parts)) -> Self {
        let mut parts = (*self.parts).clone();
        change(&mut parts);
        Self::new(parts)
    }

    /// The same table, whose reads see every write that was acknowledged before them. They need the quorum of their shards.
    ///
    #[doc = example!("assert!(lines.linearizable().contains((7, 1)).await?);")]
    #[must_use]
    pub fn linearizable(&self) -> Self {
        self.with(|parts| parts.is_linearizable = true)
    }

    /// The same table with another time limit, for finding a shard and for each request to it.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        self.with(|parts| parts.timeout = timeout)
    }

    /// As [`RemoteTable::with_durability`].
    #[must_use]
    pub fn with_durability(&self, durability: Durability) -> Self {
        self.with(|parts| parts.durability = durability)
    }

    /// The partition with these first key fields. Fails if they are fewer than those of the partition key.
    ///
    #[doc = example!("assert_eq!(lines.partition((7,))?, lines.partition_of((7, 1)));")]
    pub fn partition(&self, fields: impl KeyPrefix<R::Key>) -> Result<Partition, ReadError> {
        let partition = self.parts.partition(&fields.to_prefix()).map(|key| self.partition_at(key));
        partition.ok_or_else(|| {
            ReadError::Query(format!("the partition key of table {} has more fields than these", R::TABLE))
        })
    }

    /// The partition of a key.
    pub fn partition_of(&self, key: impl KeyFor<R::Key>) -> Partition {
        let key = key.to_key();
        self.partition_at(self.parts.partition(&key).unwrap_or(&key))
    }

    fn partition_at(&self, key: &[u8]) -> Partition {
        Partition { key: Bytes::copy_from_slice(key), types: Arc::clone(&self.parts.types) }
    }

    async fn at<T, E: Setback, F: Future<Output = Result<T, E>>>(
        &self,
        key: Key,
        request: impl Fn(RemoteTable<R>, Encoded, u64) -> F,
    ) -> Result<T, E> {
        self.parts.at(&key, |table, _, epoch| request(table.typed(), Encoded(key.clone()), epoch)).await
    }

    /// The record under the key; of a bag, the first one.
    ///
    #[doc = example!(
        "assert_eq!(lines.get((7, 1)).await?.map(|line| line.amount), Some(2));"
        "assert_eq!(lines.get((7, 2)).await?, None);"
    )]
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        self.at(key.to_key(), |table, key, _| async move { table.get(key).await }).await
    }

    /// All records under the key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_all(&self, key: impl KeyFor<R::Key>) -> Result<Vec<R>, ReadError> {
        self.at(key.to_key(), |table, key, _| async move { table.get_all(key).await }).await
    }

    /// Whether there is a record under the key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn contains(&self, key: impl KeyFor<R::Key>) -> Result<bool, ReadError> {
        self.at(key.to_key(), |table, key, _| async move { table.contains(key).await }).await
    }

    /// The record under the key, with its version.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_versioned(&self, key: impl KeyFor<R::Key>) -> Result<Option<(R, Version)>, ReadError> {
        self.at(key.to_key(), |table, key, epoch| async move {
            Ok(table
                .get_versioned(key)
                .await?
                .map(|found| (found.record, Version::new(epoch, found.version))))
        })
        .await
    }

    /// The record of each key, in their order.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn get_many<K: KeyFor<R::Key>>(
        &self,
        keys: impl IntoIterator<Item = K>,
    ) -> Result<Vec<Option<R>>, ReadError> {
        let keys: &Vec<_> = &keys.into_iter().map(|key| key.to_key()).collect();
        let read = self.parts.run_on_each_shard(
            keys.iter().map(|key| self.parts.slot(key)).collect(),
            |table, _, slots| async move {
                let (places, own): (Vec<usize>, Vec<_>) = keys
                    .iter()
                    .cloned()
                    .map(Encoded)
                    .enumerate()
                    .filter(|(_, key)| slots.has(&self.parts.shape.def, &key.0))
                    .unzip();
                Ok::<_, ReadError>(places.into_iter().zip(table.typed::<R>().get_many(own).await?))
            },
        );
        let mut found: Vec<_> = read.await.map_err(|stopped| stopped.cause)?.into_iter().flatten().collect();
        found.sort_by_key(|(place, _)| *place);
        Ok(found.into_iter().map(|(_, record)| record).collect())
    }

    /// The record with the lowest key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn first(&self) -> Result<Option<R>, ReadError> {
        self.query().first().await
    }

    /// The record with the highest key.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn last(&self) -> Result<Option<R>, ReadError> {
        self.query().reverse().first().await
    }

    /// The record with the lowest key above this one, which need not exist.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn next(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        self.range((Bound::Excluded(key), Bound::Unbounded)).first().await
    }

    /// The record with the highest key below this one, which need not exist.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn prev(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
        self.range(..key).reverse().first().await
    }

    /// How many records there are. Each shard looks at all its keys for that.
    ///
    #[doc = example!("assert_eq!(lines.count().await?, 2);")]
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn count(&self) -> Result<u64, ReadError> {
        self.query().count().await
    }

    /// Begins a query. It asks one shard if its keys lie within one partition key, and merges all shards otherwise.
    pub fn query(&self) -> RemoteQuery<R> {
        raw::query(Arc::<Parts>::clone(&self.parts))
    }

    /// Begins a query of the records whose keys lie in the range.
    pub fn range<K: KeyFor<R::Key>>(&self, range: impl RangeBounds<K>) -> RemoteQuery<R> {
        self.query().range(range)
    }

    /// Begins a query of the records whose first key fields are exactly these.
    ///
    #[doc = example!(
        "let of_customer_7 = lines.under((7,)).records().await?;"
        "assert_eq!(of_customer_7, [CartLine { customer: 7, item: 1, amount: 2 }]);"
    )]
    pub fn under(&self, fields: impl KeyPrefix<R::Key>) -> RemoteQuery<R> {
        self.query().under(fields)
    }

    /// As [`RemoteQuery::prefix`].
    pub fn prefix(&self, prefix: &str) -> Result<RemoteQuery<R>, ReadError> {
        self.query().prefix(prefix)
    }

    /// A secondary index, merged over all shards.
    pub fn by<V>(&self, index: IndexHandle<R, V> /* from `R::indexes()` */) -> RemoteIndex<R, V> {
        raw::index(Arc::<Parts>::clone(&self.parts), index.name())
    }
}

/// # Writing
impl<R: Record> ShardedTable<R> {
    /// As [`RemoteTable::insert`].
    ///
    #[doc = example!(
        "lines.insert(&CartLine { customer: 7, item: 2, amount: 1 }).await?;"
        "assert!(lines.contains((7, 2)).await?);"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(alias = "put")]
    pub async fn insert(&self, record: &R) -> Result<Version, WriteError> {
        self.at(record.key(), |table, _, epoch| async move {
            Ok(Version::new(epoch, table.insert(record).await?))
        })
        .await
    }

    /// As [`RemoteTable::insert_new`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_new(&self, record: &R) -> Result<Version, WriteError> {
        self.at(record.key(), |table, _, epoch| async move {
            Ok(Version::new(epoch, table.insert_new(record).await?))
        })
        .await
    }

    /// As [`RemoteTable::insert_existing`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn insert_existing(&self, record: &R) -> Result<Version, WriteError> {
        self.at(record.key(), |table, _, epoch| async move {
            Ok(Version::new(epoch, table.insert_existing(record).await?))
        })
        .await
    }

    /// As [`RemoteTable::replace`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn replace(&self, expected: &R, record: &R) -> Result<Version, WriteError> {
        self.at(record.key(), |table, _, epoch| async move {
            Ok(Version::new(epoch, table.replace(expected, record).await?))
        })
        .await
    }

    /// As [`RemoteTable::compare_and_swap`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_swap(&self, expected: Version, record: &R) -> Result<Version, WriteError> {
        self.at(record.key(), |table, _, epoch| async move {
            Ok(Version::new(epoch, table.compare_and_swap(expected.in_epoch(epoch), record).await?))
        })
        .await
    }

    /// As [`RemoteTable::delete`].
    ///
    #[doc = example!(
        "assert_eq!(lines.delete((7, 1)).await?, 1);"
        "assert_eq!(lines.delete((7, 1)).await?, 0);"
    )]
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    #[doc(alias = "remove")]
    pub async fn delete(&self, key: impl KeyFor<R::Key>) -> Result<u64, WriteError> {
        self.at(key.to_key(), |table, key, _| async move { table.delete(key).await }).await
    }

    /// As [`RemoteTable::compare_and_delete`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn compare_and_delete(
        &self,
        expected: Version,
        key: impl KeyFor<R::Key>,
    ) -> Result<u64, WriteError> {
        self.at(key.to_key(), |table, key, epoch| async move {
            table.compare_and_delete(expected.in_epoch(epoch), key).await
        })
        .await
    }

    /// As [`RemoteTable::delete_object`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn delete_object(&self, record: &R) -> Result<bool, WriteError> {
        self.at(record.key(), |table, _, _| async move { table.delete_object(record).await }).await
    }

    /// Deletes every record, on each shard at another moment. It fails while slots are being moved. If only some
    /// shards were cleared, the error is [`WriteError::Unknown`].
    ///
    #[doc = example!(
        "lines.clear().await?;"
        "assert_eq!(lines.count().await?, 0);"
    )]
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    pub async fn clear(&self) -> Result<(), WriteError> {
        let cleared = self.parts.run_on_each_shard((0..SLOTS).collect(), |table, route, _| async move {
            // The mover would not notice that its records are gone.
            if route.known.holding.is_importing {
                route.forget();
                return Err(RemoteError::Unavailable(
                    "slots are being moved; clear the table afterwards".to_owned(),
                )
                .into());
            }
            table.typed::<R>().clear().await
        });
        cleared.await.map(drop).map_err(Stopped::into_error)
    }

    /// As [`RemoteTable::update`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn update(
        &self,
        key: impl KeyFor<R::Key>,
        change: FieldUpdate<R>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        let change = &change;
        self.at(
            key.to_key(),
            |table, key, _| async move { raw::update(&table, key, change, otherwise).await },
        )
        .await
    }

    /// As [`RemoteTable::call`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn call<A: Serialize, V: DeserializeOwned>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<V, WriteError> {
        self.at(key.to_key(), |table, key, _| async move { table.call(function, key, argument).await }).await
    }

    /// As [`RemoteTable::modify`].
    ///
    /// # Cancel safety
    /// A write whose future is dropped may or may not happen, but never twice.
    pub async fn modify(
        &self,
        key: impl KeyFor<R::Key>,
        change: impl FnMut(&mut R),
    ) -> Result<Option<R>, TransactionError> {
        let change = &Mutex::new(change);
        self.at(key.to_key(), |table, key, _| async move {
            table.modify(key, |record| change.lock()(record)).await
        })
        .await
    }

    /// As [`RemoteTable::take`].
    ///
    /// # Cancel safety
    /// If the future is dropped, the record may be deleted although no caller gets it.
    pub async fn take(&self, key: impl KeyFor<R::Key>) -> Result<Option<R>, TransactionError> {
        self.at(key.to_key(), |table, key, _| async move { table.take(key).await }).await
    }
}
