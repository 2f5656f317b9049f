//! Answers watch requests with a page of changes, and waits for changes if there are none yet.

use std::ops::Bound;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::Integers;
use tabularaft_schema::TableKind;
use tabularaft_store::{IndexBounds, View};

use super::records::loaded_copy;
use super::response::replica;
use crate::admin::AdminError;
use crate::admin::protocol::PAGE_BYTES_MAX;
use crate::admin::protocol::watch_request::{
    WATCH_WAIT_MAX_MS, WatchCursor, WatchPage, WatchRecords, WatchRequest, WatchScope, WatchedChange,
    WatchedKind, WatchedMember,
};
use crate::data::events::{
    Change, ChangeKind, ClusterPosition, Feed, SelectedChange, Selector, SubscribeError, check_followed,
};
use crate::data::member_view::event::MemberEventKind;
use crate::node::any_record::{AnyRecord, as_any};
use crate::node::shared::NodeShared;

/// What a change takes beside its records, in memory or as an event.
const CHANGE_BYTES: usize = 320;

/// Also a request that waits for no change waits this long for its share of the budget.
const ROOM_WAIT: Duration = Duration::from_secs(1);

/// How a client wants its pages.
#[derive(Clone, Copy)]
pub(crate) struct Form {
    /// A page ends after the change that reaches this size.
    pub(crate) bytes: usize,
    pub(crate) integers: Integers,
}

impl Form {
    pub(crate) const LARGE: Self = Self { bytes: PAGE_BYTES_MAX, integers: Integers::Number };
}

/// Why this node has no page.
pub(super) enum NoPage {
    /// Its history begins after the cursor, or will when its copy is loaded. That of another member may not.
    Compacted(AdminError),
    Failed(AdminError),
}

impl From<AdminError> for NoPage {
    fn from(error: AdminError) -> Self {
        Self::Failed(error)
    }
}

impl From<SubscribeError> for NoPage {
    fn from(error: SubscribeError) -> Self {
        match error {
            SubscribeError::Compacted { .. } => Self::Compacted(refusal(error)),
            other => Self::Failed(refusal(other)),
        }
    }
}

impl From<NoPage> for AdminError {
    fn from((NoPage::Compacted(error) | NoPage::Failed(error)): NoPage) -> Self {
        error
    }
}

/// A page from this node's history. It is empty if the budget has had no room for it in time.
pub(super) async fn own_page(
    node: &NodeShared,
    request: &WatchRequest,
    form: Form,
    share: &mut Share,
) -> Result<WatchPage, NoPage> {
    *share = node.transport.budget.share(Part::Changes);
    let Some(cursor) = request.after else {
        let view = replica(node)?.store.view();
        check_there(&view, &request.scope)?;
        return Ok(empty(WatchCursor {
            position: ClusterPosition::new(view.system(), view.applied()),
            given: 0,
        }));
    };
    let deadline = runtime::now() + runtime::ms(u64::from(request.wait_ms.min(WATCH_WAIT_MAX_MS)));
    let mut bytes = 0;
    loop {
        let gathered = gather(node, &request.scope, cursor, form, deadline).await?;
        bytes = gathered.bytes.max(bytes);
        if share.try_resize(bytes) {
            let shown = move || gathered.shown(form.integers);
            let page = match share.is_small() {
                true => shown()?,
                false => {
                    node.transport.budget.work(Part::Changes, shown).await.map_err(AdminError::internal)??
                }
            };
            bytes = bytes_of(&page);
            if share.try_resize(bytes) {
                return Ok(page);
            }
        } else {
            drop(gathered);
        }
        // Nothing is held while it waits: the history may drop these changes meanwhile.
        if runtime::until(deadline.max(runtime::after(ROOM_WAIT)), share.wait_for(bytes)).await.is_none() {
            return Ok(empty(cursor));
        }
    }
}

pub(super) fn empty(next: WatchCursor) -> WatchPage {
    WatchPage { changes: Vec::new(), next, ended: false }
}

pub(super) fn bytes_of(page: &WatchPage) -> usize {
    let texts = page.changes.iter().flat_map(|change| [&change.key, &change.old, &change.new]).flatten();
    page.changes.len() * CHANGE_BYTES + texts.map(String::len).sum::<usize>()
}

/// The changes of a page, which still share their records with the history.
pub(crate) struct Gathered {
    pub(crate) changes: Vec<(SelectedChange, ClusterPosition)>,
    bytes: usize,
    pub(crate) next: WatchCursor,
    ended: bool,
}

impl Gathered {
    pub(crate) fn after(next: WatchCursor) -> Self {
        Self { changes: Vec::new(), bytes: 0, next, ended: false }
    }

    fn shown(self, integers: Integers) -> Result<WatchPage, AdminError> {
        let changes = self.changes.iter().map(|(given, position)| watched(given, *position, integers));
        Ok(WatchPage { changes: changes.collect::<Result<_, _>>()?, next: self.next, ended: self.ended })
    }

    /// Waits for a first change and adds those that are available without waiting, up to the size of a page.
    pub(crate) async fn fill(&mut self, feed: &mut Feed, bytes_max: usize) -> Result<(), SubscribeError> {
        feed.skip(self.next.given as usize).await?;
        let mut next = feed.next().await?;
        while let Some(given) = next {
            let records = [given.change.old_record(), given.change.new_record()];
            self.bytes +=
                CHANGE_BYTES + records.iter().flatten().map(|(record, _)| record.len()).sum::<usize>();
            self.next = match given.more {
                true => WatchCursor { given: self.next.given + 1, ..self.next },
                false => WatchCursor { position: feed.position(), given: 0 },
            };
            self.changes.push((given, feed.position()));
            next = if self.bytes < bytes_max { feed.try_next()? } else { None };
        }
        self.ended = feed.has_ended();
        Ok(())
    }
}

async fn gather(
    node: &NodeShared,
    scope: &WatchScope,
    cursor: WatchCursor,
    form: Form,
    deadline: Instant,
) -> Result<Gathered, NoPage> {
    // The replica may be stopped while this waits. Its store is kept, so that the feed reads the history to its end.
    let (mut feed, store) = {
        let replica = replica(node)?;
        (Feed::new(&replica, selector(&replica.store.view(), scope)), Arc::clone(&replica.store))
    };
    feed.resume(cursor.position, deadline).await?;
    let mut fill_until = deadline;
    if let WatchScope::Table { table, .. } = scope {
        feed.check_same_table(&table.name)?;

        // Without a complete copy no changes are recorded, and a feed that waited for the copy would pass over them.
        let view = store.view();
        if view.table(table.id).is_some() {
            check_there(&view, scope).map_err(NoPage::Compacted)?;
        } else if view.schema().table_by_id(table.id).is_some() {
            fill_until = runtime::now();
        }
    }

    let mut gathered = Gathered::after(cursor);
    match runtime::until(fill_until, gathered.fill(&mut feed, form.bytes)).await {
        // After a stop the client needs the last position, since the next history begins there.
        None | Some(Err(SubscribeError::Read(ReadError::Stopped))) => {
            // If the table was dropped before the cursor, no change after the cursor reports that.
            check_there(&store.view(), scope)?;
            if feed.position() == cursor.position && runtime::now() < deadline {
                return Err(AdminError::from(ReadError::Stopped).into());
            }
            // Changes outside the watched scope advance the cursor, too.
            if cursor.given == 0 {
                gathered.next.position = feed.position();
            }
        }
        Some(filled) => filled?,
    }

    // A watcher resumes by the name, so it must get no position at which the name means another table.
    if let WatchScope::Table { table, .. } = scope
        && !gathered.ended
    {
        feed.check_same_table(&table.name)?;
    }
    Ok(gathered)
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

fn watched(
    given: &SelectedChange,
    position: ClusterPosition,
    integers: Integers,
) -> Result<WatchedChange, AdminError> {
    let Change { index, more, table, kind, key, old, new, version } = Change::of(given, as_any)?;
    let unreadable =
        |error: &dyn std::fmt::Display| AdminError::internal(format!("a changed record: {error}"));
    let text = |record: AnyRecord| {
        record.layout().to_json_text(record.bytes(), integers).map_err(|error| unreadable(&error))
    };
    let key = given
        .change
        .def()
        .zip(given.change.layout())
        .zip(key)
        .map(|((def, layout), key)| layout.key_to_json_text(def, &key, integers));
    let key = key.transpose().map_err(|error| unreadable(&error))?;
    let (old, new) = (old.map(text).transpose()?, new.map(text).transpose()?);
    let (kind, member) = watched_kind(kind);
    Ok(WatchedChange { position, index: index.0, more, kind, table, key, old, new, version, member })
}

pub(crate) fn watched_kind(kind: ChangeKind) -> (WatchedKind, Option<WatchedMember>) {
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
