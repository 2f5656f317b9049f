//! What a subscriber holds.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::Stream;
use tabularaft_engine::base::runtime;
use tabularaft_schema::TableName;
use tabularaft_store::View;

use super::change::{Change, Reading};
use super::error::SubscribeError;
use super::feed::Feed;
use super::position::ClusterPosition;
use crate::data::ddl::record_types::InUse;
use crate::node::call_span::yield_if_retryable;

/// How long a node that is behind may take to reach the position at which a subscription resumes.
pub(crate) const RESUME_TIMEOUT: Duration = Duration::from_secs(10);

/// Changes after a view, in the order of the log, each exactly once. Created by [`Table::subscribe`] and similar
/// methods for one table, and by [`Node::subscribe`] for all. It is a [`Stream`].
///
/// A subscription reads from a bounded history that the node keeps anyway. So it costs the writers nothing, may be
/// left unread or dropped at any time, and there may be any number of them. One that falls behind the history (see
/// [`NodeConfig::history_bytes`]) gets [`SubscribeError::Compacted`] and continues with [`Subscription::resync`].
/// So does each subscription when its node begins a new incarnation. When the node stops, it ends with
/// [`ReadError::Stopped`].
///
/// [`ReadError::Stopped`]: crate::ReadError::Stopped
/// [`Table::subscribe`]: crate::Table::subscribe
/// [`Node::subscribe`]: crate::Node::subscribe
/// [`NodeConfig::history_bytes`]: crate::NodeConfig::history_bytes
pub struct Subscription<R> {
    pub(super) feed: Feed,
    reading: Reading<R>,
    /// Keeps the table from being contracted under the subscriber.
    pub(super) in_use: Option<InUse>,
    /// The name under which the table was opened; `None` in a subscription to all tables.
    pub(super) table: Option<TableName>,
    /// What the stream waits for.
    more: Option<Pin<Box<dyn Future<Output = bool> + Send + Sync>>>,
    /// The stream has returned an error that would repeat.
    has_failed: bool,
}

impl<R> Subscription<R> {
    pub(super) fn new(feed: Feed, reading: Reading<R>) -> Self {
        Self { feed, reading, in_use: None, table: None, more: None, has_failed: false }
    }

    /// The next change, as soon as there is one. `None` once the table was dropped, or this node has deleted its
    /// copy; the last change says which.
    ///
    /// # Errors
    ///
    /// See [`SubscribeError`]. After [`SubscribeError::Compacted`] only a resync helps. The next call skips a
    /// record that cannot be read.
    ///
    /// # Cancel safety
    ///
    /// No change is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<Option<Change<R>>, SubscribeError> {
        let given = self.feed.next().await?;
        Ok(given.map(|given| Change::of(&given, self.reading)).transpose()?)
    }

    /// As [`Subscription::next`], without waiting: `None` if there is no change yet.
    ///
    /// # Errors
    ///
    /// As [`Subscription::next`].
    pub fn try_next(&mut self) -> Result<Option<Change<R>>, SubscribeError> {
        let given = self.feed.try_next()?;
        Ok(given.map(|given| Change::of(&given, self.reading)).transpose()?)
    }

    /// Every change up to this position has been returned. A program that stores it can
    /// [resume](Subscription::after) after it later, with a new subscription, on this node or another one that
    /// holds the table. While only some changes of a log index have been returned, this is the position before
    /// that index: after a resume all of them are returned again.
    pub fn position(&self) -> ClusterPosition {
        self.feed.position()
    }

    /// Moves to the position of an earlier subscription, on this node or another one, and continues after it. If
    /// this node has not applied that position yet, this waits for it.
    ///
    /// # Errors
    ///
    /// If some of the changes are no longer kept, the position is not one of this cluster, or another table had the
    /// name then: see [`SubscribeError`].
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future drops the subscription.
    pub async fn after(mut self, position: ClusterPosition) -> Result<Self, SubscribeError> {
        let moves_ahead = position.index() > self.position().index();
        yield_if_retryable(self.feed.resume(position, runtime::now() + RESUME_TIMEOUT)).await?;

        if let Some(name) = &self.table {
            self.feed.check_same_table(name)?;
            if moves_ahead {
                self.feed.check_still_held(name)?;
            }
        }
        self.has_failed = false;
        Ok(self)
    }

    /// Moves to the newest view, and returns it.
    pub(super) fn go_to_newest_view(&mut self) -> Result<Arc<View>, SubscribeError> {
        self.feed.follow_node();
        let view = self.feed.store()?.view();
        self.feed.reposition(view.applied())?;
        self.has_failed = false;
        Ok(view)
    }
}

/// The changes of [`Subscription::next`]. The stream continues after a record that cannot be read. After any other error
/// it ends, until the subscription is moved with `resync` or `after`.
impl<R> Stream for Subscription<R> {
    type Item = Result<Change<R>, SubscribeError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        while !this.has_failed {
            // Made before reading, so that an entry which is published meanwhile is not missed.
            let more = this.more.get_or_insert_with(|| Box::pin(this.feed.more()));
            let error = match this.feed.try_next() {
                Ok(Some(given)) => {
                    return Poll::Ready(Some(Change::of(&given, this.reading).map_err(Into::into)));
                }
                Ok(None) if this.feed.has_ended() => break,
                Ok(None) if ready!(more.as_mut().poll(context)) => None,
                Ok(None) => Some(this.feed.stopped()),
                Err(error) => Some(error),
            };
            (this.more, this.has_failed) = (None, error.is_some());
            if let Some(error) = error {
                return Poll::Ready(Some(Err(error)));
            }
        }
        Poll::Ready(None)
    }
}

impl<R> std::fmt::Debug for Subscription<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Subscription").field("position", &self.position()).finish_non_exhaustive()
    }
}
