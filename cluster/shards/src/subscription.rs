//! The changes of one partition.

use std::sync::Arc;

use tabularaft::events::Change;
use tabularaft::remote::RemoteSubscription;
use tabularaft::{ReadError, Record, SubscribeError};

use crate::partition::Partition;
use crate::routing::Route;
use crate::table::ShardedTable;

/// What a [`ShardedSubscription`] returns.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Event<R> {
    /// One change. Its index and its version are those of its shard.
    Changed(Change<R>),
    /// The partition has moved, or its changes are no longer kept. These are its records now; the changes in between do not come.
    Restarted(Vec<R>),
}

/// Follows one partition of a table from shard to shard.
pub struct ShardedSubscription<R> {
    table: ShardedTable<R>,
    partition: Partition,
    changes: RemoteSubscription<R>,
    route: Route,
}

impl<R> std::fmt::Debug for ShardedSubscription<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ShardedSubscription").field(&self.partition).finish()
    }
}

/// # Subscriptions
impl<R: Record> ShardedTable<R> {
    /// The records of a partition, and each change after them.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe(
        &self,
        partition: &Partition,
    ) -> Result<(Vec<R>, ShardedSubscription<R>), SubscribeError> {
        self.check(partition)?;
        let subscribed = self.parts.at(&partition.key, |table, route, _| async move {
            let (records, changes) = table.subscribe(&partition.key).await?;
            Ok((
                records,
                ShardedSubscription { table: self.clone(), partition: partition.clone(), changes, route },
            ))
        });
        subscribed.await
    }
}

impl<R: Record> ShardedSubscription<R> {
    /// The next event, as soon as there is one; `None` once the table was dropped. After an error the next call tries again.
    ///
    /// # Cancel safety
    /// No event is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<Option<Event<R>>, SubscribeError> {
        let parts = &self.table.parts;
        let slot = self.partition.slot();
        loop {
            let next = self.changes.next().await;
            if matches!(next, Err(SubscribeError::Compacted { .. } | SubscribeError::Lost(_))) {
                break;
            }
            if let Some(change) = parts.judge(&self.route, slot, parts.deadline(), next).await? {
                return Ok(change.map(Event::Changed));
            }
            let route = parts.router.route(slot, parts.deadline()).await.map_err(ReadError::from)?;
            if !Arc::ptr_eq(&route.shard, &self.route.shard)
                || route.known.holding.epoch(slot) != self.route.known.holding.epoch(slot)
            {
                break;
            }
            // Other slots have moved.
            parts.on(&route, false).await?.refence(&mut self.changes);
            self.route = route;
        }
        let (records, restarted) = self.table.subscribe(&self.partition).await?;
        *self = restarted;
        Ok(Some(Event::Restarted(records)))
    }
}
