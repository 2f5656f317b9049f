//! A page of changes for a remote subscription.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::readable::ready;
use tabularaft_schema::{Layout, TableDef, TableKind};
use tabularaft_store::{IndexBounds, TableEvent, bag_storage_key, key_of_storage_key};

use super::fitness::is_fit;
use super::reads::check_fence;
use crate::admin::handlers::watch::{Gathered, watched_kind};
use crate::admin::protocol::{PAGE_BYTES_MAX, WatchCursor};
use crate::data::events::{
    Change, ChangeKind, ClusterPosition, Feed, SelectedChange, Selector, SubscribeError, check_followed,
};
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::{Changes, Fence, Outcome, StoredChange};
use crate::remote::seen::Seen;
use crate::remote::shape::{Known, Shape};

/// How long a poll waits for a change, at least and at most.
const POLL_WAIT_MIN: Duration = Duration::from_secs(1);
const POLL_WAIT_MAX: Duration = Duration::from_secs(30);
/// The part of the sender's patience that is left for the reply.
const REPLY_TIME: Duration = Duration::from_millis(800);
/// How often a waiting poll checks that its node still serves.
const CHECK_INTERVAL_MS: u64 = 1_000;

/// How long a poll waits for a change if its sender waits this long for the reply.
pub(super) fn poll_wait(sender_waits_ms: u32) -> Duration {
    runtime::ms(sender_waits_ms.into()).saturating_sub(REPLY_TIME).clamp(POLL_WAIT_MIN, POLL_WAIT_MAX)
}

/// The next changes after the cursor. Without `wait` they are those that have already happened.
pub(super) async fn watch(
    node: &NodeShared,
    replica: &Replica,
    table: Known,
    keys: &IndexBounds,
    after: WatchCursor,
    wait: Option<Duration>,
    fence: Option<&Fence>,
) -> Result<Outcome, Failure> {
    let mut feed = Feed::new(replica, Selector::Table { id: table.id, bounds: keys.clone() });
    feed.resume(after.position, runtime::after(POLL_WAIT_MIN)).await?;
    // Only a voter is known to have had a table that is dropped by now.
    let view = replica.store.view();
    let there = view
        .schema()
        .table_by_id(table.id)
        .map(|it| ready(view.table(it.id), &it.def.name).map(drop))
        .transpose()?;
    if there.is_none() && !replica.electorate().has(replica.node()) {
        return Err(Failure::no_copy("the table"));
    }
    check_followed(&view, table.id)?;
    // A subscription resumes with a request that does not wait. Its later requests follow the table through a rename.
    if let Some(present) = view.schema().table_by_id(table.id).filter(|_| wait.is_none()) {
        feed.check_same_table(&present.def.name)?;
    }
    drop(view);

    let mut gathered = Gathered::after(after);
    let deadline = runtime::after(wait.filter(|_| there.is_some()).unwrap_or_default());
    let filling =
        runtime::unless(no_longer_serves(node, replica, fence), gathered.fill(&mut feed, PAGE_BYTES_MAX));
    match runtime::until(deadline, filling).await.flatten() {
        // The subscriber needs the newest position: the history of the next start may not reach back to its cursor.
        Some(Err(SubscribeError::Read(ReadError::Stopped)))
            if after.given == 0 && gathered.changes.is_empty() && feed.position() != after.position =>
        {
            gathered.next.position = feed.position();
        }
        Some(filled) => filled?,
        None if there.is_none() => return Err(Failure::Stale),
        // Changes of other records advance the cursor too.
        None if after.given == 0 => gathered.next.position = feed.position(),
        None => {}
    }
    // After the changes were read, so none of them is from behind a change of the fence.
    check_fence(&replica.store.read(), fence)?;
    let mut before = None;
    let changes = gathered.changes.iter().map(|(given, position)| stored(given, *position, &mut before));
    Ok(Outcome::Changes(Changes { changes: changes.collect::<Result<_, _>>()?, next: gathered.next }))
}

/// Resolves when the subscriber had better ask another node, or another shard.
async fn no_longer_serves(node: &NodeShared, replica: &Replica, fence: Option<&Fence>) {
    runtime::sleep(POLL_WAIT_MIN).await;
    while is_fit(node, replica)
        && fence.is_none_or(|fence| check_fence(&replica.store.read(), Some(fence)).is_ok())
    {
        // All polls check at the same moment, so that thousands of them wake the node only once.
        runtime::sleep(runtime::ms(CHECK_INTERVAL_MS - runtime::unix_ms() % CHECK_INTERVAL_MS)).await;
    }
}

/// `before` is the definition of the last record that was sent.
fn stored(
    given: &SelectedChange,
    position: ClusterPosition,
    before: &mut Option<Arc<TableDef>>,
) -> Result<StoredChange, Failure> {
    let Change { index, more, kind, old, new, version, .. } =
        Change::of(given, |_, _, bytes| Ok(Bytes::copy_from_slice(bytes)))?;
    if kind == ChangeKind::CopyGivenUp {
        return Err(Failure::unavailable("the node has given up its copy of the table"));
    }
    let shape = shape_to_send(&given.change, before);
    // A page gives a record of a bag the key that it has once it is rewritten, and so must its change.
    let storage_key = match (given.change.storage_key(), given.change.def(), new.as_ref().or(old.as_ref())) {
        (Some(key), Some(def), Some(record)) if def.kind == TableKind::Bag => {
            Some(bag_storage_key(key_of_storage_key(def, key), record))
        }
        (key, ..) => key.cloned(),
    };
    Ok(StoredChange {
        position: Seen::from_position(position),
        index: index.0,
        more,
        kind: watched_kind(kind).0,
        shape,
        storage_key,
        old,
        new,
        version,
    })
}

/// `None` if the subscriber has the shape already.
fn shape_to_send(change: &tabularaft_store::Change, before: &mut Option<Arc<TableDef>>) -> Option<Shape> {
    let def = Arc::clone(change.def()?);
    if matches!(
        change,
        tabularaft_store::Change::Table { event: TableEvent::Altered | TableEvent::Dropped, .. }
    ) {
        // This tells the name of the table. The layout is a placeholder, so the next record brings the true one.
        *before = None;
        return Some(Shape { layout: Arc::new(Layout::of_shape(&def.shape)), def });
    }

    let layout = Arc::clone(change.layout()?);
    let is_known = before.replace(Arc::clone(&def)).is_some_and(|before| Arc::ptr_eq(&before, &def));
    (!is_known).then_some(Shape { def, layout })
}
