//! The task that wakes those who wait for a system table, so that writes to other tables wake only this one task.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tabularaft_schema::Record;
use tabularaft_store::{IndexBounds, SystemState, TableView, View};

use crate::base::runtime;
use crate::coordination::registry::access::store_view;
use crate::data::events::{Feed, Selector, SubscribeError};
use crate::engine::error::ReadError;
use crate::engine::system::read;
use crate::engine::system::records::{
    ComponentRecord, LockRecord, PinRecord, ServiceRecord, SessionRecord, SingletonRecord,
};
use crate::node::shared::NodeShared;

/// Nothing signals that a copy was loaded.
const POLL: Duration = Duration::from_millis(100);

/// What was last seen of the members and of some tables. A view shares what has not changed with the view before.
#[derive(Default)]
struct LastSeen {
    members: Weak<SystemState>,
    tables: [Weak<TableView>; 3],
}

impl LastSeen {
    /// Returns whether anything has changed.
    fn update(&mut self, view: &View, tables: &[&str]) -> bool {
        let mut has_changed = replace(&mut self.members, Some(view.system()));
        for (seen, table) in self.tables.iter_mut().zip(tables) {
            has_changed |= replace(seen, read::copy(view, table).ok().flatten());
        }
        has_changed
    }
}

fn replace<T>(seen: &mut Weak<T>, now: Option<&Arc<T>>) -> bool {
    !std::mem::replace(seen, now.map(Arc::downgrade).unwrap_or_default()).ptr_eq(seen)
}

const REGISTRY: [&str; 3] = [ServiceRecord::TABLE, ComponentRecord::TABLE, SingletonRecord::TABLE];
const SESSIONS: [&str; 3] = [SessionRecord::TABLE, SingletonRecord::TABLE, PinRecord::TABLE];

pub(super) async fn run(node: Arc<NodeShared>) {
    let (mut lifecycle, (_, mut reachability)) =
        (node.lifecycle.subscribe(), node.membership.reachability.subscribe());
    loop {
        node.coordination.wake_all();
        tokio::select! {
            // Each arm only waits.
            biased;
            _ = lifecycle.recv() => {}
            _ = reachability.recv() => {}
            _ = async { follow(&node).await; runtime::sleep(POLL).await } => {}
        }
    }
}

/// Returns if there is no replica, or a copy is being loaded.
async fn follow(node: &NodeShared) -> Option<()> {
    let (mut applied, mut registry, mut sessions) =
        (node.replica()?.applied.clone(), LastSeen::default(), LastSeen::default());
    let mut locks = None;
    loop {
        applied.borrow_and_update();
        let view = store_view(node).ok()?;
        node.coordination.registry_changed.send_if_modified(|()| registry.update(&view, &REGISTRY));
        node.coordination.sessions_changed.send_if_modified(|()| sessions.update(&view, &SESSIONS));
        if REGISTRY
            .iter()
            .chain(&SESSIONS)
            .any(|table| matches!(read::copy(&view, table), Err(ReadError::Loading(_))))
        {
            return None;
        }
        if locks.as_mut().is_none_or(|feed| wake_changed(node, feed).is_err()) {
            // Without a history it is not known which locks have changed.
            locks = lock_changes(node, &view);
            node.coordination.lock_watchers.wake_all();
        }
        drop(view);
        applied.changed().await.ok()?;
    }
}

fn lock_changes(node: &NodeShared, view: &View) -> Option<Feed> {
    let id = view.schema().table(LockRecord::TABLE)?.id;
    Feed::begin(&*node.replica()?, Selector::Table { id, bounds: IndexBounds::ALL }, view.applied()).ok()
}

fn wake_changed(node: &NodeShared, feed: &mut Feed) -> Result<(), SubscribeError> {
    while let Some(selected) = feed.try_next()? {
        selected.change.storage_key().inspect(|key| node.coordination.lock_watchers.wake(key));
    }
    Ok(())
}
