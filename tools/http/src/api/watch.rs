//! The changes of a table as server-sent events. The stream reads the next page only when the client has taken the last one,
//! so a client that never reads holds one page.

use std::convert::Infallible;
use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::HeaderMap;
use axum::response::IntoResponse;
use axum::response::sse::{Event, Sse};
use futures::StreamExt as _;
use futures::stream;
use serde::Deserialize;
use serde_json::{Value, json};
use tabularaft::admin::AdminError;
use tabularaft::admin::gateway::{KeyRange, change_json};
use tabularaft::admin::protocol::{WatchCursor, WatchRequest, WatchScope};
use tabularaft::schema::TableId;
use tabularaft::{Node, TableName};
use tokio::sync::OwnedSemaphorePermit;

use super::bookmark;
use crate::access::Credentials;
use crate::problem::{Answer, Problem};
use crate::shared::{STREAMS_MAX, Shared};

/// A stream without changes repeats its position this often.
const IDLE_MS: u32 = 3_000;
/// How long the answer to a resumed watch waits for this node to reach its position.
const FIRST_WAIT_MS: u32 = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Watched {
    key: Option<String>,
    prefix: Option<String>,
    from: Option<String>,
}

pub(super) fn admit(shared: &Shared) -> Answer<OwnedSemaphorePermit> {
    Arc::clone(&shared.streams).try_acquire_owned().map_err(|_| {
        Problem::too_many(format!(
            "this node serves {STREAMS_MAX} watches already; close one, or use another node"
        ))
    })
}

pub(super) async fn watch(
    State(shared): State<Shared>,
    Extension(credentials): Extension<Credentials>,
    table: Result<Path<TableName>, PathRejection>,
    watched: Result<Query<Watched>, QueryRejection>,
    headers: HeaderMap,
) -> Answer<impl IntoResponse> {
    let Watched { key, prefix, from } = watched?.0;
    let keys = KeyRange { key, prefix, ..KeyRange::default() };
    let (table, scope) = credentials.session(&shared.node)?.watch_scope(&table?.0, &keys)?;
    let resumed = headers.get("last-event-id").map(|id| id.to_str().unwrap_or_default());
    let after = resumed.or(from.as_deref()).map(|text| bookmark::cursor(table, text)).transpose()?;
    let _slot = admit(&shared)?;
    let mut watch = Watch { node: shared.node, credentials, table, scope, after, was_cut_off: false, _slot };
    let (first, continues) = watch.next(FIRST_WAIT_MS).await?;
    let rest = stream::unfold(continues.then_some(watch), async |watch| {
        let mut watch = watch?;
        Some(match watch.next(IDLE_MS).await {
            Ok((events, continues)) => (events, continues.then_some(watch)),
            Err(problem) => (vec![event("error", &problem.document())], None),
        })
    });
    let events = stream::iter([first]).chain(rest).flat_map(stream::iter).map(Ok::<_, Infallible>);
    // nginx would buffer the events.
    Ok(([("x-accel-buffering", "no")], Sse::new(events)))
}

struct Watch {
    node: Node,
    credentials: Credentials,
    table: TableId,
    scope: WatchScope,
    after: Option<WatchCursor>,
    /// The node had no quorum at the end of the last wait.
    was_cut_off: bool,
    _slot: OwnedSemaphorePermit,
}

impl Watch {
    /// The events of the next page, and whether more may follow.
    async fn next(&mut self, wait_ms: u32) -> Answer<(Vec<Event>, bool)> {
        let request = WatchRequest { scope: self.scope.clone(), after: self.after, wait_ms };
        let page = self.credentials.session(&self.node)?.client().watch(&request).await?;
        // The token may have been revoked meanwhile.
        self.credentials.session(&self.node)?;
        let is_cut_off = page.changes.is_empty() && self.node.leader().is_none();
        if std::mem::replace(&mut self.was_cut_off, is_cut_off) && is_cut_off {
            return Err(
                AdminError::not_ready("this node has no quorum; resume the watch at another one").into()
            );
        }
        let (mut given, mut events) =
            (self.after.replace(page.next).map_or(0, |after| after.given), Vec::new());
        for change in &page.changes {
            given = if change.more { given + 1 } else { 0 };
            let mut data = change_json(change)?;
            data.entry("version").and_modify(|version| *version = version.to_string().into());
            events.push(
                event("change", &data.into())
                    .id(bookmark::text(self.table, WatchCursor { position: change.position, given })),
            );
        }
        if events.is_empty() || page.ended {
            let name = if page.ended { "end" } else { "position" };
            events.push(
                event(name, &json!({ "position": page.next.position }))
                    .id(bookmark::text(self.table, page.next)),
            );
        }
        Ok((events, !page.ended))
    }
}

fn event(name: &str, data: &Value) -> Event {
    Event::default().event(name).data(data.to_string())
}
