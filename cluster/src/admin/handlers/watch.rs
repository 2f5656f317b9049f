//! Answers watch requests with a page of changes, and waits for changes if there are none yet.

use std::ops::Bound;
use std::sync::Arc;

use tabularaft_schema::TableKind;
use tabularaft_store::{IndexBounds, View};

use super::records::loaded_copy;
use super::response::replica;
use crate::admin::AdminError;
use crate::admin::protocol::watch_request::{
    WATCH_WAIT_MAX_MS, WatchCursor, WatchPage, WatchRecords, WatchRequest, WatchScope, WatchedChange,
    WatchedKind, WatchedMember,
};
use crate::admin::protocol::{AdminReply, PAGE_BYTES_MAX, PAGE_RECORDS_MAX};
use crate::base::runtime;
use crate::data::events::{
    Change, ChangeKind, ClusterPosition, Feed, SelectedChange, Selector, SubscribeError, check_followed,
};
use crate::data::member_view::event::MemberEventKind;
use crate::node::any_record::AnyRecord;
use crate::node::any_record::as_any;
use crate::node::shared::NodeShared;

pub(crate) async fn watch(node: &Arc<NodeShared>, request: WatchRequest) -> Result<AdminReply, AdminError> {
    let replica = replica(node)?;
    let view = replica.store.view();
    let Some(cursor) = request.after else {
        check_there(&view, &request.scope)?;
        let position = ClusterPosition::new(view.system(), view.applied());
        return Ok(AdminReply::Watched(page(WatchCursor { position, given: 0 })));
    };
    let mut feed = Feed::new(&replica, selector(&view, &request.scope));
    // The replica may be stopped while this waits, so no reference to it or its view is held.
    drop((view, replica));
    let deadline = runtime::now() + runtime::ms(u64::from(request.wait_ms.min(WATCH_WAIT_MAX_MS)));
    feed.resume(cursor.position, deadline).await.map_err(refusal)?;
    match runtime::until(deadline, fill(&mut feed, cursor)).await {
        Some(filled) => filled.map(AdminReply::Watched),
        None => {
            // Changes outside the watched scope advance the cursor, too.
            let next =
                if cursor.given == 0 { WatchCursor { position: feed.position(), given: 0 } } else { cursor };
            // If the table was dropped before the cursor, no change after the cursor reports that.
            check_there(&super::response::replica(node)?.store.view(), &request.scope)?;
            Ok(AdminReply::Watched(page(next)))
        }
    }
}

fn page(next: WatchCursor) -> WatchPage {
    WatchPage { changes: Vec::new(), next, ended: false }
}

/// Waits for a first change and adds those that are available without waiting, up to the size of a page.
async fn fill(feed: &mut Feed, cursor: WatchCursor) -> Result<WatchPage, AdminError> {
    let mut page = page(cursor);
    for _ in 0..cursor.given {
        if feed.next().await.map_err(refusal)?.is_none() {
            page.ended = true;
            return Ok(page);
        }
    }
    let mut bytes = 0;
    while page.changes.is_empty()
        || (bytes < PAGE_BYTES_MAX && page.changes.len() < PAGE_RECORDS_MAX as usize)
    {
        let given = match page.changes.is_empty() {
            true => feed.next().await,
            false => feed.try_next(),
        };
        let Some(given) = given.map_err(refusal)? else { break };
        let change = watched(&given, feed.position())?;
        bytes += change.old.as_ref().map_or(0, String::len) + change.new.as_ref().map_or(0, String::len);
        page.next = match given.more {
            true => WatchCursor { given: page.next.given + 1, ..page.next },
            false => WatchCursor { position: feed.position(), given: 0 },
        };
        page.changes.push(change);
    }
    page.ended = feed.has_ended();
    Ok(page)
}

fn selector(view: &View, scope: &WatchScope) -> Selector {
    match scope {
        WatchScope::Members => Selector::Members,
        WatchScope::Table { table, records } => {
            let is_bag =
                view.schema().table_by_id(table.id).is_some_and(|table| table.def.kind == TableKind::Bag);
            let bounds = match records {
                WatchRecords::All => IndexBounds::ALL,
                WatchRecords::Key(key) if !is_bag => {
                    IndexBounds { low: Bound::Included(key.to_vec()), high: Bound::Included(key.to_vec()) }
                }
                WatchRecords::Key(start) | WatchRecords::Prefix(start) => IndexBounds::prefix(start),
            };
            Selector::Table { id: table.id, bounds }
        }
    }
}

/// Whether the table can be watched here.
fn check_there(view: &View, scope: &WatchScope) -> Result<(), AdminError> {
    let WatchScope::Table { table, .. } = scope else { return Ok(()) };
    check_followed(view, table.id).map_err(AdminError::refused)?;
    loaded_copy(view, table, "watch another node").map(drop)
}

fn refusal(error: SubscribeError) -> AdminError {
    match error {
        SubscribeError::Read(error) => error.into(),
        other @ (SubscribeError::Off | SubscribeError::LocalContent(_)) => {
            AdminError::refused(other.to_string())
        }
        other => AdminError::refused(format!(
            "{other}; here this means: take the position of `store-admin cluster status --json`, dump the table, and \
             watch from that position"
        )),
    }
}

fn watched(given: &SelectedChange, position: ClusterPosition) -> Result<WatchedChange, AdminError> {
    let Change { index, more, table, kind, key, old, new, version } = Change::of(given, as_any)?;
    let unreadable =
        |error: &dyn std::fmt::Display| AdminError::internal(format!("a changed record: {error}"));
    let text =
        |record: AnyRecord| record.to_json().map(|json| json.to_string()).map_err(|error| unreadable(&error));
    let key = given
        .change
        .def()
        .zip(given.change.layout())
        .zip(key)
        .map(|((def, layout), key)| layout.key_to_json(def, &key));
    let key = key.transpose().map_err(|error| unreadable(&error))?.map(|json| json.to_string());
    let (old, new) = (old.map(text).transpose()?, new.map(text).transpose()?);
    let (kind, member) = watched_kind(kind);
    Ok(WatchedChange { position, index: index.0, more, kind, table, key, old, new, version, member })
}

fn watched_kind(kind: ChangeKind) -> (WatchedKind, Option<WatchedMember>) {
    match kind {
        ChangeKind::Put => (WatchedKind::Put, None),
        ChangeKind::Delete => (WatchedKind::Delete, None),
        ChangeKind::Clear => (WatchedKind::Clear, None),
        ChangeKind::Created => (WatchedKind::Created, None),
        ChangeKind::Altered => (WatchedKind::Altered, None),
        ChangeKind::Dropped => (WatchedKind::Dropped, None),
        ChangeKind::CopyLoaded => (WatchedKind::CopyLoaded, None),
        ChangeKind::CopyGivenUp => (WatchedKind::CopyGivenUp, None),
        ChangeKind::Founded => (WatchedKind::Founded, None),
        ChangeKind::Member(event) => {
            let (kind, removal) = match event.kind {
                MemberEventKind::Admitted => (WatchedKind::Admitted, None),
                MemberEventKind::Started => (WatchedKind::Started, None),
                MemberEventKind::Status => (WatchedKind::Status, None),
                MemberEventKind::Draining => (WatchedKind::Draining, None),
                MemberEventKind::Labels => (WatchedKind::Labels, None),
                MemberEventKind::MayVote if event.member.may_vote => (WatchedKind::Promoted, None),
                MemberEventKind::MayVote => (WatchedKind::Demoted, None),
                MemberEventKind::Purged => (WatchedKind::Purged, None),
                MemberEventKind::Removed(reason) => (WatchedKind::Removed, Some(reason)),
            };
            (kind, Some(WatchedMember { member: event.member, removal }))
        }
    }
}
