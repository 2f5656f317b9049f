//! A page of changes for a remote subscription.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tabularaft_schema::{Layout, TableDef};
use tabularaft_store::{IndexBounds, TableEvent};

use super::reads::check_fence;
use crate::admin::handlers::watch::{Gathered, watched_kind};
use crate::admin::protocol::{PAGE_BYTES_MAX, WatchCursor};
use crate::base::runtime;
use crate::data::events::{
    Change, ChangeKind, ClusterPosition, Feed, SelectedChange, Selector, check_followed,
};
use crate::engine::replica::Replica;
use crate::engine::replica::readable::ready;
use crate::remote::failure::Failure;
use crate::remote::message::{Changes, Fence, Outcome, StoredChange};
use crate::remote::shape::{Known, Shape};

/// How long a request waits for a change. The subscriber notices a hung node after twice that.
pub(crate) const WATCH_WAIT: Duration = Duration::from_secs(1);

pub(super) async fn watch(
    replica: &Replica,
    table: Known,
    keys: &IndexBounds,
    after: WatchCursor,
    waits: bool,
    fence: Option<&Fence>,
) -> Result<Outcome, Failure> {
    let deadline = runtime::after(WATCH_WAIT);
    let mut feed = Feed::new(replica, Selector::Table { id: table.id, bounds: keys.clone() });
    feed.resume(after.position, deadline).await?;
    // Only a voter is known to have had a table that is dropped by now.
    let view = replica.store.view();
    let there = view
        .schema()
        .table_by_id(table.id)
        .map(|it| ready(view.table(it.id), &it.def.name).map(drop))
        .transpose()?;
    if there.is_none() && !replica.electorate().has(replica.node()) {
        return Err(Failure::unavailable("the node holds no copy of the table"));
    }
    check_followed(&view, table.id)?;
    // A subscription resumes with a request that does not wait. Its later requests follow the table through a rename.
    if let Some(present) = view.schema().table_by_id(table.id).filter(|_| !waits) {
        feed.check_same_table(&present.def.name)?;
    }
    drop(view);

    let mut gathered = Gathered::after(after);
    let until = if waits { deadline } else { runtime::now() };
    match runtime::until(until, gathered.fill(&mut feed, PAGE_BYTES_MAX)).await {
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
    Ok(StoredChange {
        position: position.to_parts(),
        index: index.0,
        more,
        kind: watched_kind(kind).0,
        shape,
        storage_key: given.change.storage_key().cloned(),
        old,
        new,
        version,
    })
}

/// `None` if the subscriber has the shape already.
fn shape_to_send(change: &tabularaft_store::Change, before: &mut Option<Arc<TableDef>>) -> Option<Shape> {
    let def = Arc::clone(change.def()?);
    if matches!(change, tabularaft_store::Change::Table { event: TableEvent::Altered, .. }) {
        // This tells the subscriber of a new name. The layout is a placeholder, so the next record brings the true one.
        *before = None;
        return Some(Shape { layout: Arc::new(Layout::of_shape(&def.shape)), def });
    }

    let layout = Arc::clone(change.layout()?);
    let is_known = before.replace(Arc::clone(&def)).is_some_and(|before| Arc::ptr_eq(&before, &def));
    (!is_known).then_some(Shape { def, layout })
}
