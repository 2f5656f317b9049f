//! The task that wakes those who wait for a system table, so that writes to other tables wake only this one task.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tabularaft_schema::Record;
use tabularaft_store::{SystemState, TableView, View};

use super::read;
use super::records::{ComponentRecord, LockRecord, PinRecord, ServiceRecord, SessionRecord, SingletonRecord};
use crate::error::ReadError;
use crate::node::shared::NodeShared;
use crate::runtime;

/// Nothing signals that a copy was loaded.
const POLL: Duration = Duration::from_millis(100);

/// What was last seen of the members and of some tables. A view shares what has not changed with the view before.
#[derive(Default)]
struct LastSeen {
    members: Weak<SystemState>,
    tables: [Weak<TableView>; 4],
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
const LOCKS: [&str; 4] = [LockRecord::TABLE, SessionRecord::TABLE, SingletonRecord::TABLE, PinRecord::TABLE];

pub(super) async fn run(node: Arc<NodeShared>) {
    let (mut lifecycle, (_, mut reachability)) = (node.lifecycle.subscribe(), node.reachability.subscribe());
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
    let (mut applied, mut registry, mut locks) =
        (node.replica()?.applied.clone(), LastSeen::default(), LastSeen::default());
    loop {
        applied.borrow_and_update();
        let view = node.store_view().ok()?;
        node.coordination.registry_changed.send_if_modified(|()| registry.update(&view, &REGISTRY));
        node.coordination.locks_changed.send_if_modified(|()| locks.update(&view, &LOCKS));
        if REGISTRY
            .iter()
            .chain(&LOCKS)
            .any(|table| matches!(read::copy(&view, table), Err(ReadError::Loading(_))))
        {
            return None;
        }
        drop(view);
        applied.changed().await.ok()?;
    }
}
