//! Notifies the application of its owned records that were deleted although its process is still running.
//!
//! The leader deletes what a member owns when it has not heard from the member for `owner_grace_ms`. A member that
//! was cut off or paused for that long finds the deletions in its history, in an entry that names it. The leader also
//! deletes all records of an ended incarnation.

use std::sync::{Arc, Weak};

use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_store::{Change, LogIndex, MemberChange};

use crate::data::events::{Feed, Selector, SubscribeError};
use crate::node::any_record::as_any;
use crate::node::lifecycle::Lifecycle;
use crate::node::shared::NodeShared;

pub(crate) struct DeletedRecords {
    node: Weak<NodeShared>,
    /// `None`: nothing has been read yet, or there is no history.
    feed: Option<Feed>,
    /// Without a history: the last purge of which the application was told.
    told_purge: Option<LogIndex>,
}

impl DeletedRecords {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, feed: None, told_purge: None }
    }
}

impl Reconcile for DeletedRecords {
    const PAUSE_MS: u64 = 250;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.node.upgrade() else { return Next::OnChange };
        node.tell_owned_loss();
        let next = if node.owned_loss.is_untold() { Next::Soon } else { Next::OnChange };

        // The feed begins before the view is taken, so that no purge lies between the two.
        let feed = self.feed.take().or_else(|| begin(replica));
        let view = replica.store.view();
        let own = view.system().members.get(&replica.incarnation.node);
        let purged_at =
            own.filter(|own| own.start == replica.incarnation.start).and_then(|own| own.purged_at);
        let Some(mut feed) = feed else {
            if std::mem::replace(&mut self.told_purge, purged_at) < purged_at {
                node.lifecycle.emit(Lifecycle::unnamed_loss());
            }
            return next;
        };
        if purged_at.is_none_or(|purged_at| purged_at <= feed.position().index()) {
            // Nothing was deleted, so it does not matter how far the history reaches back.
            let _ = feed.reposition(view.applied());
        } else {
            match look(&mut feed) {
                Ok(deletions) => deletions.into_iter().for_each(|event| node.lifecycle.emit(event)),
                Err(SubscribeError::Compacted { .. }) => {
                    node.lifecycle.emit(Lifecycle::unnamed_loss());
                    let _ = feed.reposition(view.applied());
                }
                Err(_) => return next,
            }
        }
        self.feed = Some(feed);
        next
    }
}

fn begin(replica: &Replica) -> Option<Feed> {
    let selector = Selector::LossesOf(replica.incarnation);
    // Without a history the deletions are unknown.
    Feed::begin(replica, selector, replica.store.view().applied()).ok()
}

/// The deletions since the last call, one event for each entry that contains some.
fn look(feed: &mut Feed) -> Result<Vec<Lifecycle>, SubscribeError> {
    let (mut events, mut records, mut is_named) = (Vec::new(), Vec::new(), false);
    while let Some(given) = feed.try_next()? {
        match &given.change {
            Change::Member(changed) if matches!(changed.change, MemberChange::Purged { .. }) => {
                is_named = true
            }
            // An application deleted the record itself: the entry does not contain the leader's `Purged`.
            _ if !is_named => {}
            change => {
                if let (Some(def), Some(layout), Some((bytes, _))) =
                    (change.def(), change.layout(), change.old_record())
                {
                    records.push(as_any(def, layout, bytes)?);
                }
            }
        }
        if !given.more {
            is_named = false;
            if !records.is_empty() {
                let records = std::mem::take(&mut records);
                events.push(Lifecycle::OwnedRecordsDeleted { records, all_named: true });
            }
        }
    }
    Ok(events)
}
