//! The changes of a remote table.

use std::collections::{BTreeMap, VecDeque};
use std::marker::PhantomData;
use std::ops::RangeBounds;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::future::{BoxFuture, poll_fn};
use futures::{FutureExt as _, Stream};
use parking_lot::Mutex;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::{ReadError, RemoteError};
use tabularaft_schema::{Key, KeyFor, KeyPrefix, Record, TableKind};
use tabularaft_store::{IndexBounds, LogIndex, key_of_storage_key};

use super::failure::Failure;
use super::message::{Ask, Changes, Opened, Outcome, StoredChange};
use super::query::RESTARTS_MAX;
use super::selection::prefix_bounds;
use super::shape::{Known, Shape};
use super::source::Source;
use super::table::RemoteTable;
use crate::admin::protocol::{WatchCursor, WatchedKind};
use crate::data::events::{Change, ChangeKind, ClusterPosition, SubscribeError};
use crate::data::table::key_bounds;

/// Each empty reply makes the next poll longer, so idle subscribers cost their node almost nothing. A change makes it short again,
/// so a subscriber of a busy table soon notices a hung node.
const IDLE_WAIT_FIRST: Duration = Duration::from_secs(4);
const IDLE_WAIT_MAX: Duration = Duration::from_secs(16);
/// What the shortest poll takes with its reply. It does not count against the timeout of the table.
const POLL_TIME: Duration = Duration::from_secs(2);

type Subscribed<R> = Result<(Vec<R>, RemoteSubscription<R>), SubscribeError>;

/// # Subscriptions
impl<R: Record> RemoteTable<R> {
    /// The records at one position, in the order of their keys, and each change after it exactly once.
    ///
    /// ```
    /// # use tabularaft::{Record, SubscribeError, remote::RemoteTable};
    /// async fn print_all<R: Record + std::fmt::Debug>(table: &RemoteTable<R>) -> Result<(), SubscribeError> {
    ///     let (records, mut changes) = table.subscribe().await?;
    ///     println!("{records:?}");
    ///     while let Some(change) = changes.next().await? {
    ///         println!("{:?} becomes {:?}", change.old, change.new);
    ///     }
    ///     Ok(())
    /// }
    /// ```
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe(&self) -> Subscribed<R> {
        self.follow(IndexBounds::ALL).await
    }

    /// The records of one key, and each change of them. See [`subscribe`](Self::subscribe).
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe_key(&self, key: impl KeyFor<R::Key>) -> Subscribed<R> {
        self.follow(IndexBounds::prefix(&key.to_key())).await
    }

    /// The records of a range of keys, and each change in that range. See [`subscribe`](Self::subscribe).
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe_range<K: KeyFor<R::Key>>(&self, range: impl RangeBounds<K>) -> Subscribed<R> {
        self.follow(key_bounds::<R::Key, K>(&range)).await
    }

    /// As [`subscribe`](Self::subscribe), for the keys that begin with this text.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe_prefix(&self, prefix: &str) -> Subscribed<R> {
        self.follow(prefix_bounds::<R>(prefix)?).await
    }

    /// As [`subscribe`](Self::subscribe), for the keys with these first fields.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn subscribe_under(&self, fields: impl KeyPrefix<R::Key>) -> Subscribed<R> {
        self.follow(IndexBounds::prefix(&fields.to_prefix())).await
    }

    /// The changes from now on, or from [another position](RemoteSubscription::after), without the records.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn changes(&self) -> Result<RemoteSubscription<R>, SubscribeError> {
        // No record has the empty key.
        let now = self.source.rows(&[bytes::Bytes::new()]).await?;
        Ok(RemoteSubscription::new(&self.source, &now.table, IndexBounds::ALL, now.at.to_position()))
    }

    pub(super) async fn follow(&self, keys: IndexBounds) -> Subscribed<R> {
        for _ in 0..RESTARTS_MAX {
            match self.follow_once(keys.clone()).await {
                Err(SubscribeError::Read(ReadError::Cursor)) => {}
                subscribed => return subscribed,
            }
        }
        self.follow_once(keys).await
    }

    /// Fails with [`ReadError::Cursor`] if a bag changes its shape meanwhile, which gives its records other storage keys.
    async fn follow_once(&self, keys: IndexBounds) -> Subscribed<R> {
        let mut page = self.source.page_of(&keys, None).await?;
        if page.table.shape.def.options.local_content {
            return Err(SubscribeError::LocalContent(self.name().clone()));
        }
        let mut changes = RemoteSubscription::new(&self.source, &page.table, keys, page.at.to_position());
        let is_bag = page.table.shape.def.kind == TableKind::Bag;
        let mut records = BTreeMap::new();
        loop {
            for (key, record) in page.found.records {
                records.insert(key, page.table.shape.decode(&record)?);
            }
            let Some(next) = page.found.next else { break };
            page = self.source.page_of(&changes.keys, Some(next)).await?;
            if is_bag && page.table.known.version != changes.table.version {
                return Err(ReadError::Cursor.into());
            }
        }
        // The pages are of several views. The changes since the first one bring all of them to the last.
        while changes.cursor.position < page.at.to_position() || changes.cursor.given > 0 {
            let fetched = changes.fetch(false).await?;
            changes.take(fetched);
            while let Some(stored) = changes.waiting.pop_front() {
                let key = stored.storage_key.as_deref().map(<[u8]>::to_vec);
                match (key, changes.give(stored)?) {
                    (Some(key), Change { new: Some(record), .. }) => drop(records.insert(key, record)),
                    (Some(key), _) => drop(records.remove(&key)),
                    (None, Change { kind: ChangeKind::Clear, .. }) => records.clear(),
                    (None, Change { kind: ChangeKind::Dropped, .. }) => {
                        return Err(ReadError::NoSuchTable(self.name().clone()).into());
                    }
                    (None, Change { kind: ChangeKind::Altered, .. }) if is_bag => {
                        return Err(ReadError::Cursor.into());
                    }
                    (None, _) => {}
                }
            }
        }
        Ok((records.into_values().collect(), changes))
    }
}

/// A [`Subscription`](crate::Subscription) to a remote table. It is a [`Stream`], and continues at another node when its own fails.
/// No node keeps anything for it.
pub struct RemoteSubscription<R> {
    pub(super) source: Source,
    table: Known,
    /// That of the last change.
    shape: Shape,
    keys: IndexBounds,
    /// After the changes that were returned, and after those that wait.
    position: ClusterPosition,
    cursor: WatchCursor,
    waiting: VecDeque<StoredChange>,
    /// The mutex only makes the subscription `Sync`.
    fetching: Mutex<Option<BoxFuture<'static, Result<Changes, Failure>>>>,
    /// How much longer than the shortest poll the next one waits.
    idle_wait: Duration,
    has_ended: bool,
    /// The stream has returned an error that would repeat.
    has_failed: bool,
    /// How often the token had changed when the last poll began.
    token_changes: u64,
    record: PhantomData<fn() -> R>,
}
impl_debug!(RemoteSubscription<R>, position);

impl<R: Record> RemoteSubscription<R> {
    fn new(source: &Source, table: &Opened, keys: IndexBounds, position: ClusterPosition) -> Self {
        Self {
            source: source.clone(),
            table: table.known,
            shape: table.shape.clone(),
            keys,
            position,
            cursor: WatchCursor { position, given: 0 },
            waiting: VecDeque::new(),
            fetching: Mutex::default(),
            idle_wait: Duration::ZERO,
            has_ended: false,
            has_failed: false,
            token_changes: 0,
            record: PhantomData,
        }
    }

    /// The next change, as soon as there is one; `None` once the table was dropped. After an error that
    /// [is retryable](crate::Error::is_retryable), and after a record that cannot be read, the next call continues.
    ///
    /// # Cancel safety
    /// No change is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<Option<Change<R>>, SubscribeError> {
        poll_fn(|context| self.poll_change(context)).await
    }

    /// The position up to which every change has been returned. Store it to resume [`after`](Self::after) it.
    pub fn position(&self) -> ClusterPosition {
        self.position
    }

    /// Continues after the position of an earlier subscription, with the errors of [`Subscription::after`](crate::Subscription::after).
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn after(mut self, position: ClusterPosition) -> Result<Self, SubscribeError> {
        if position.cluster_id() != self.table.cluster {
            // Only a node knows whether its cluster was recovered from that of the position.
            self.cursor = WatchCursor { position, given: 0 };
            self.fetch(false).await?;
            return Err(SubscribeError::OtherCluster(position));
        }
        let moves_ahead = position > self.position;
        self = Self::new(&self.source, &self.source.opened(), self.keys, position);
        let fetched = self.fetch_first(moves_ahead).await.map_err(|failure| match failure {
            Failure::Cursor => SubscribeError::OtherTable { table: self.source.name.clone(), position },
            other => other.into(),
        })?;
        self.take(fetched);
        Ok(self)
    }

    /// The first changes after a stored position. Fails with [`Failure::Cursor`] unless the table had its name there.
    async fn fetch_first(&self, moves_ahead: bool) -> Result<Changes, Failure> {
        if moves_ahead {
            // After this answer, only nodes that have reached the position serve the link.
            self.fetch(false).await?;
        }

        // In this order: the table has its name now, and the node finds no rename between the position and the last request.
        let open = Ask::Open { name: self.source.name.clone(), known: Some(self.table) };
        match self.source.link.ask(&open, self.source.deadline()).await {
            Ok((Outcome::Opened(present), _)) if present.shape.def.name != self.source.name => {
                Err(Failure::Cursor)
            }
            // The changes report a table that was dropped.
            Ok(_) | Err(Failure::NoSuchTable(_)) => self.fetch(false).await,
            Err(failure) => Err(failure),
        }
    }

    /// Begins again with the present records, as after [`SubscribeError::Compacted`].
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn resync(&mut self) -> Result<Vec<R>, SubscribeError> {
        let (records, changes) = RemoteTable::new(self.source.clone()).follow(self.keys.clone()).await?;
        *self = changes;
        Ok(records)
    }

    fn fetch(&self, waits: bool) -> BoxFuture<'static, Result<Changes, Failure>> {
        let ask = Ask::Watch {
            table: self.table,
            keys: self.keys.clone(),
            after: self.cursor,
            waits,
            fence: self.source.fence.clone(),
        };
        let source = self.source.clone();
        let cluster = self.cursor.position.cluster_id();
        let wait = if waits { self.idle_wait } else { Duration::ZERO };
        let deadline = self.source.deadline() + wait + POLL_TIME;
        Box::pin(async move {
            let mut answered = source.link.poll(&ask, wait, deadline).await;
            // The link has followed a recovery by now, so a node judges only the position of this subscription.
            if matches!(answered, Err(Failure::Remote(RemoteError::PositionLost)))
                && source.link.newest_seen().is_some_and(|seen| seen.cluster != cluster)
            {
                answered = source.link.poll(&ask, wait, deadline).await;
            }
            match answered {
                Ok((Outcome::Changes(changes), _)) => Ok(changes),
                Ok(_) => Err(Failure::unexpected()),
                Err(Failure::Stale) => Err(Failure::NoSuchTable(source.name.clone())),
                Err(failure) => Err(failure),
            }
        })
    }

    fn take(&mut self, Changes { changes, next }: Changes) {
        if changes.is_empty() {
            self.position = next.position;
        }
        self.waiting = changes.into();
        self.cursor = next;
    }

    fn give(&mut self, stored: StoredChange) -> Result<Change<R>, ReadError> {
        let StoredChange { position, index, more, kind, shape, storage_key, old, new, version } = stored;
        if let Some(shape) = shape {
            self.shape = shape;
        }
        self.position = position.to_position();
        self.has_ended = kind == WatchedKind::Dropped;
        let kind = match kind {
            WatchedKind::Put => ChangeKind::Put,
            WatchedKind::Delete => ChangeKind::Delete,
            WatchedKind::Clear => ChangeKind::Clear,
            WatchedKind::Created => ChangeKind::Created,
            WatchedKind::Dropped => ChangeKind::Dropped,
            _ => ChangeKind::Altered,
        };
        let key = storage_key.map(|key| Key::from_bytes(key_of_storage_key(&self.shape.def, &key).to_vec()));
        let [old, new] = [old, new].map(|record| record.map(|record| self.shape.decode(&record)).transpose());
        Ok(Change {
            index: LogIndex(index),
            more,
            table: Some(self.shape.def.name.clone()),
            kind,
            key,
            old: old?,
            new: new?,
            version,
        })
    }

    fn poll_change(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Change<R>>, SubscribeError>> {
        while !self.has_ended {
            if let Some(stored) = self.waiting.pop_front() {
                return Poll::Ready(Ok(Some(self.give(stored)?)));
            }
            if self.fetching.get_mut().is_none() {
                self.token_changes = self.source.link.route.token_changes();
                self.has_failed = false;
            }
            let fetched =
                ready!(self.fetching.lock().get_or_insert_with(|| self.fetch(true)).poll_unpin(context));
            *self.fetching.get_mut() = None;
            self.idle_wait = match &fetched {
                Ok(page) if page.changes.is_empty() => {
                    (4 * self.idle_wait).clamp(IDLE_WAIT_FIRST, IDLE_WAIT_MAX)
                }
                _ => Duration::ZERO,
            };
            self.has_failed = fetched.as_ref().is_err_and(|failure| !failure.may_pass());
            self.take(fetched?);
        }
        Poll::Ready(Ok(None))
    }
}

/// The changes of [`RemoteSubscription::next`]. The stream ends after an error that would repeat, until the subscription is moved
/// or the client has a new token.
impl<R: Record> Stream for RemoteSubscription<R> {
    type Item = Result<Change<R>, SubscribeError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_failed && self.token_changes == self.source.link.route.token_changes() {
            return Poll::Ready(None);
        }
        self.get_mut().poll_change(context).map(Result::transpose)
    }
}
