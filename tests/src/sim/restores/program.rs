//! The calls of the store that depend on a build's record type.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::time::SystemTime;

use futures::future::BoxFuture;
use tabularaft::locks::FencingToken;
use tabularaft::{
    ChangeKind, ClusterPosition, Node, ReadError, Record, SubscribeError, Table, TableError, TableName,
    WriteError,
};

pub(super) fn table_name() -> TableName {
    "order".parse().expect("it is a name")
}

/// What the record types of all builds have in common.
pub(super) trait Order: Record<Key = u64> {
    fn new(id: u64, stamp: u64, amount: u64, end: Option<SystemTime>) -> Self;
    /// The id, the stamp and the amount.
    fn parts(&self) -> (u64, u64, u64);
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Declare {
    Create,
    Transform,
    Contract,
}

#[derive(Debug, Clone)]
pub(super) enum WriteKind {
    Insert,
    Delete,
    /// Replaces the record if the record has this version.
    Swap(u64),
    Fenced(FencingToken),
}

#[derive(Debug, Clone)]
pub(super) struct Write {
    pub(super) kind: WriteKind,
    pub(super) key: u64,
    pub(super) stamp: u64,
    pub(super) amount: u64,
    pub(super) end: Option<SystemTime>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Row {
    pub(super) key: u64,
    pub(super) stamp: u64,
    pub(super) amount: u64,
    pub(super) version: u64,
}

/// A subscriber's copy of the table: the stamp of each key, up to a position.
#[derive(Debug, Clone)]
pub(super) struct Cache {
    pub(super) stamps: BTreeMap<u64, u64>,
    pub(super) position: ClusterPosition,
}

/// The table at one moment.
pub(super) struct Reading {
    pub(super) rows: Vec<Row>,
    pub(super) fresh: Cache,
    /// The former cache with the changes up to that moment. `None` if the subscriber was told to resync.
    pub(super) resumed: Option<Cache>,
}

pub(super) trait Program: Sync {
    fn declare<'a>(&self, node: &'a Node, how: Declare) -> BoxFuture<'a, Result<(), TableError>>;
    /// Returns the record's version, or the number of deleted records.
    fn write<'a>(&self, node: &'a Node, write: Write) -> BoxFuture<'a, Result<u64, WriteError>>;
    fn read<'a>(
        &self,
        node: &'a Node,
        cache: Option<Cache>,
    ) -> BoxFuture<'a, Result<Reading, SubscribeError>>;
}

impl<R: Order> Program for PhantomData<fn() -> R> {
    fn declare<'a>(&self, node: &'a Node, how: Declare) -> BoxFuture<'a, Result<(), TableError>> {
        Box::pin(async move {
            let name = table_name();
            match how {
                Declare::Create => node.create_table_named::<R>(&name).await,
                Declare::Transform => node.transform_named::<R>(&name).await,
                Declare::Contract if R::TABLE == name.as_str() => node.contract::<R>().await,
                Declare::Contract => node.contract_table(&name).await,
            }
        })
    }

    fn write<'a>(&self, node: &'a Node, write: Write) -> BoxFuture<'a, Result<u64, WriteError>> {
        Box::pin(async move {
            let table =
                node.table_named::<R>(&table_name()).map_err(|_| WriteError::NoSuchTable(table_name()))?;
            let order = R::new(write.key, write.stamp, write.amount, write.end);
            match write.kind {
                WriteKind::Insert => table.insert(&order).await,
                WriteKind::Delete => table.delete(write.key).await,
                WriteKind::Swap(version) => table.compare_and_swap(version, &order).await,
                WriteKind::Fenced(token) => table.with_token(&token).insert(&order).await,
            }
        })
    }

    fn read<'a>(
        &self,
        node: &'a Node,
        cache: Option<Cache>,
    ) -> BoxFuture<'a, Result<Reading, SubscribeError>> {
        Box::pin(async move {
            let table = node.table_named::<R>(&table_name())?;
            table.linearize().await?;
            let resumed = match cache {
                Some(cache) => resume(&table, cache).await,
                None => None,
            };

            // Nothing is awaited from the subscriber's last change on, so all see the same view.
            let (orders, changes) = table.subscribe()?;
            let rows =
                orders.map(|order| row_of(&table, &order?)).collect::<Result<Vec<Row>, ReadError>>()?;
            let stamps = rows.iter().map(|row| (row.key, row.stamp)).collect();
            Ok(Reading { rows, fresh: Cache { stamps, position: changes.position() }, resumed })
        })
    }
}

fn row_of<R: Order>(table: &Table<R>, order: &R) -> Result<Row, ReadError> {
    let (key, stamp, amount) = order.parts();
    let version = table.get_versioned(key)?.map_or(0, |found| found.version);
    Ok(Row { key, stamp, amount, version })
}

/// Applies all changes after the cache's position. `None` if the subscriber is told that it cannot continue.
async fn resume<R: Order>(table: &Table<R>, mut cache: Cache) -> Option<Cache> {
    let changes = table.subscribe().ok()?.1;
    let mut changes = changes.after(cache.position).await.ok()?;
    while let Some(change) = changes.try_next().ok()? {
        match change.kind {
            ChangeKind::Clear | ChangeKind::Created => cache.stamps.clear(),
            ChangeKind::Dropped | ChangeKind::CopyLoaded | ChangeKind::CopyGivenUp => return None,
            _ => {}
        }
        if let Some(old) = change.old {
            cache.stamps.remove(&old.parts().0);
        }
        cache.stamps.extend(change.new.map(|new| new.parts()).map(|(key, stamp, _)| (key, stamp)));
    }
    Some(cache)
}
