//! A subscription to the members.

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;

use crate::data::events::{ClusterPosition, Feed, SubscribeError};
use crate::data::member_view::event::{MemberEvent, MemberEventKind};
use crate::data::member_view::snapshot::Membership;
use crate::node::call_span::yield_if_retryable;

/// The changes of the members, each once and in the order of the log. Dropping it unsubscribes.
///
/// Like a [`Subscription`](crate::Subscription), it reads the node's bounded history, and belongs to one
/// incarnation of the node. After an error, subscribe again for a new snapshot.
pub struct MemberSubscription {
    feed: Feed,
    snapshot: Membership,
    /// What the next update has so far.
    events: Vec<MemberEvent>,
    filter: Box<dyn Fn(&MemberEvent) -> bool + Send + Sync>,
}

/// The changes of the members at one log index.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberUpdate {
    /// Where to [resume](MemberSubscription::after). Its index is the version, and rises with each update.
    pub position: ClusterPosition,
    /// The changes, in order; never empty.
    pub events: Vec<MemberEvent>,
}

impl MemberSubscription {
    pub(super) fn new(feed: Feed, snapshot: Membership) -> Self {
        Self { feed, snapshot, events: Vec::new(), filter: Box::new(|_| true) }
    }

    /// The first update is the snapshot, with one [`MemberEventKind::Status`] for each member. So one piece of code
    /// handles both the state and its changes. It has no effect once the subscription has moved.
    #[must_use]
    pub fn with_initial_events(mut self) -> Self {
        if self.feed.position() == self.snapshot.position {
            let event = |member| MemberEvent { kind: MemberEventKind::Status, member, previous: None };
            self.events = self.snapshot.members.drain(..).map(event).collect();
        }
        self
    }

    /// Returns only the events that `wanted` accepts. It replaces an earlier filter.
    #[must_use]
    pub fn filter(self, wanted: impl Fn(&MemberEvent) -> bool + Send + Sync + 'static) -> Self {
        Self { filter: Box::new(wanted), ..self }
    }

    /// Continues after the position of an earlier update or snapshot, from this node or another one.
    ///
    /// # Errors
    ///
    /// If the changes are no longer kept, or the position is not one of this cluster: see [`SubscribeError`].
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future drops the subscription.
    pub async fn after(mut self, position: ClusterPosition) -> Result<Self, SubscribeError> {
        let deadline = runtime::now() + crate::data::events::RESUME_TIMEOUT;
        yield_if_retryable(self.feed.resume(position, deadline)).await?;
        self.events.clear();
        Ok(self)
    }

    /// The next update, as soon as there is one.
    ///
    /// # Errors
    ///
    /// See [`SubscribeError`].
    ///
    /// # Cancel safety
    ///
    /// No update is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<MemberUpdate, SubscribeError> {
        let mut more = false;
        loop {
            self.events.retain(&self.filter);
            if !more && !self.events.is_empty() {
                return Ok(MemberUpdate {
                    position: self.feed.position(),
                    events: std::mem::take(&mut self.events),
                });
            }
            // The feed does not wait between the changes of one index.
            let selected = self.feed.next().await?.ok_or(ReadError::Stopped)?;
            self.events.extend(MemberEvent::of(&selected.change));
            more = selected.more;
        }
    }
}

impl std::fmt::Debug for MemberSubscription {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemberSubscription").field("position", &self.feed.position()).finish_non_exhaustive()
    }
}
