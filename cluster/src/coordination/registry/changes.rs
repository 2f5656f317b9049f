//! The task that reads the changes of the system tables, and wakes those whom they concern.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::{
    ComponentRecord, JobRecord, LockRecord, PinRecord, ServiceRecord, SessionRecord, SingletonRecord,
};
use tabularaft_schema::Record;
use tabularaft_store::{Change, Incarnation, TableView};

use super::watchers::Topic;
use crate::coordination::registry::access::store_view;
use crate::data::events::{Feed, Selector, SubscribeError};
use crate::node::shared::NodeShared;

/// Nothing signals that a copy was loaded.
const POLL: Duration = Duration::from_millis(100);

const TABLES: [&str; 7] = [
    ServiceRecord::TABLE,
    ComponentRecord::TABLE,
    SingletonRecord::TABLE,
    PinRecord::TABLE,
    JobRecord::TABLE,
    SessionRecord::TABLE,
    LockRecord::TABLE,
];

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
    let (mut applied, own) =
        node.replica().map(|replica| (replica.system_applied.clone(), replica.incarnation))?;
    let (mut members, mut tables) = (Weak::new(), <[Weak<TableView>; TABLES.len()]>::default());
    let mut feed = None;
    loop {
        applied.borrow_and_update();
        let view = store_view(node).ok()?;
        let (mut concerns_all, mut has_changed) = (replace(&mut members, Some(view.system())), false);
        for (seen, table) in tables.iter_mut().zip(TABLES) {
            match read::copy(&view, table) {
                Err(ReadError::Loading(_)) => return None,
                copy => has_changed |= replace(seen, copy.ok().flatten()),
            }
        }
        if feed.as_mut().is_none_or(|feed| wake_concerned(node, own, feed).is_err()) {
            // Without a history it is not known which records have changed.
            feed = Feed::begin(&*node.replica()?, Selector::System, view.applied()).ok();
            concerns_all |= has_changed;
        }
        if concerns_all {
            node.coordination.wake_all();
        }
        drop(view);
        applied.changed().await.ok()?;
    }
}

/// Returns whether that is a change. A view shares what has not changed with the view before.
fn replace<T>(seen: &mut Weak<T>, now: Option<&Arc<T>>) -> bool {
    !std::mem::replace(seen, now.map(Arc::downgrade).unwrap_or_default()).ptr_eq(seen)
}

fn wake_concerned(node: &NodeShared, own: Incarnation, feed: &mut Feed) -> Result<(), SubscribeError> {
    while let Some(selected) = feed.try_next()? {
        for topic in topics(node, own, &selected.change).unwrap_or_else(|| vec![Topic::All]) {
            node.coordination.watchers.wake(topic);
        }
    }
    Ok(())
}

/// `None`: it is no change of one record.
fn topics(node: &NodeShared, own: Incarnation, change: &Change) -> Option<Vec<Topic>> {
    let (table, value, is_own_write): (_, &[u8], _) = match change {
        Change::Put { def, new, .. } => (def.name.as_str(), &new.value, new.owner == Some(own)),
        Change::Delete { def, old, .. } => (def.name.as_str(), old.value(), false),
        _ => return None,
    };
    let (topic, owner) = match table {
        ServiceRecord::TABLE => {
            ServiceRecord::decode(value).map(|row| (Some(Topic::Service(row.name)), row.node)).ok()?
        }
        SingletonRecord::TABLE => {
            SingletonRecord::decode(value).map(|row| (Some(Topic::Singleton(row.name)), row.node)).ok()?
        }
        ComponentRecord::TABLE => (None, ComponentRecord::decode(value).ok()?.node),
        PinRecord::TABLE => return Some(vec![Topic::Singleton(PinRecord::decode(value).ok()?.name)]),
        JobRecord::TABLE => return Some(vec![Topic::Job(JobRecord::decode(value).ok()?.name)]),
        SessionRecord::TABLE => return Some(vec![Topic::Sessions]),
        // A waiter is taken out of the queue only with its session, and the end of that wakes all.
        LockRecord::TABLE => {
            return LockRecord::decode(value)
                .map(|lock| vec![Topic::grant(&lock.holder), Topic::Lock(lock.name)])
                .ok();
        }
        _ => return Some(Vec::new()),
    };
    Some(topic.into_iter().chain((owner == node.name && !is_own_write).then_some(Topic::Lost)).collect())
}
