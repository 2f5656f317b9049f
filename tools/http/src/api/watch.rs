//! The changes of a table as server-sent events. The stream reads the next page only when the client has taken the last one,
//! so a client that never reads holds one page.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};

use serde::Deserialize;
use serde_json::json;
use tabularaft::admin::AdminError;
use tabularaft::admin::protocol::{WatchCursor, WatchRequest, WatchScope, WatchedChange};
use tabularaft::internal::gateway::{Integers, KeyRange, Part, Session, Share, is_leaving};
use tabularaft::schema::TableId;
use tabularaft::{Node, TableName};
use tokio::sync::OwnedSemaphorePermit;

use super::bookmark;
use crate::access::Credentials;
use crate::flow::{Outlet, holding};
use crate::problem::{Answer, Problem};
use crate::shared::{STREAMS_MAX, Shared};

/// A stream without changes repeats its position this often.
const IDLE_MS: u32 = 3_000;
/// How long the answer to a resumed watch waits for this node to reach its position.
const FIRST_WAIT_MS: u32 = 1_000;
/// An `EventSource` gives up at any status but 200, so a resumed watch waits this long for a node that has just started.
const START_WAIT: Duration = Duration::from_secs(5);
const START_PAUSE: Duration = Duration::from_millis(100);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Watched {
    key: Option<String>,
    prefix: Option<String>,
    from: Option<String>,
    #[serde(default)]
    integers: Integers,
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
    let Watched { key, prefix, from, integers } = watched?.0;
    let keys = KeyRange { key, prefix, ..KeyRange::default() };
    let session = credentials.session(&shared.node)?;
    let (table, scope) = session.watch_scope(&table?.0, &keys)?;
    let resumed = headers.get("last-event-id").map(|id| id.to_str().unwrap_or_default());
    let after = resumed.or(from.as_deref()).map(|text| bookmark::cursor(table, text)).transpose()?;
    let slot = admit(&shared)?;
    let mut watch =
        Watch { node: shared.node, credentials, session, table, scope, integers, after, was_cut_off: false };
    let first = watch.first().await?;
    let (outlet, body) = Outlet::new();
    tokio::spawn(async move {
        // The stream is over when either arm is ready.
        tokio::select! {
        _ = watch.run(first, &outlet) => {}
        () = outlet.closed() => {}
        }
    });
    // nginx would buffer the events.
    Ok((
        [(header::CONTENT_TYPE, "text/event-stream")],
        [("x-accel-buffering", "no")],
        holding(Response::new(body), slot),
    ))
}

struct Watch {
    node: Node,
    credentials: Credentials,
    session: Session,
    table: TableId,
    scope: WatchScope,
    after: Option<WatchCursor>,
    /// The node had no quorum at the end of the last wait.
    was_cut_off: bool,
    integers: Integers,
}

/// The events of one page.
struct Events {
    text: String,
    share: Share,
    are_last: bool,
}

impl Watch {
    async fn first(&mut self) -> Answer<Events> {
        let began = Instant::now();
        loop {
            let waits = self.after.is_some() && began.elapsed() < START_WAIT && !is_leaving(&self.node);
            match self.next(FIRST_WAIT_MS).await {
                Err(problem) if problem.may_pass() && waits => tokio::time::sleep(START_PAUSE).await,
                events => return events,
            }
        }
    }

    async fn run(&mut self, mut events: Events, outlet: &Outlet) -> Option<()> {
        loop {
            let Events { text, share, are_last } = events;
            outlet.send(text.as_bytes(), share).await.filter(|()| !are_last)?;
            drop(text);
            events = match self.next(IDLE_MS).await {
                Ok(events) => events,
                Err(problem) => {
                    let text = event("error", &problem.document().to_string(), self.table, self.after?);
                    Events { text, share: self.session.share(Part::Changes), are_last: true }
                }
            };
        }
    }

    async fn next(&mut self, wait_ms: u32) -> Answer<Events> {
        let request = WatchRequest { scope: self.scope.clone(), after: self.after, wait_ms };
        let (page, share) = self.session.watch(&request, self.integers).await?;
        let is_cut_off = page.changes.is_empty() && self.node.leader().is_none();
        let mut given = self.after.map_or(0, |after| after.given);
        // Before the checks: an event `error` has the position too, which at a stop is the node's last.
        if page.changes.is_empty() {
            self.after = Some(page.next);
        }
        // The token may have been revoked meanwhile.
        self.credentials.session(&self.node)?;
        if std::mem::replace(&mut self.was_cut_off, is_cut_off) && is_cut_off {
            return Err(
                AdminError::not_ready("this node has no quorum; resume the watch at another one").into()
            );
        }
        self.after = Some(page.next);
        let mut events = Vec::new();
        for change in page.changes {
            given = if change.more { given + 1 } else { 0 };
            events.push(event(
                "change",
                &data(&change),
                self.table,
                WatchCursor { position: change.position, given },
            ));
        }
        if events.is_empty() || page.ended {
            let name = if page.ended { "end" } else { "position" };
            events.push(event(
                name,
                &json!({ "position": page.next.position }).to_string(),
                self.table,
                page.next,
            ));
        }
        Ok(Events { text: events.concat(), share, are_last: page.ended })
    }
}

/// The line of `store-admin watch`, with the version as text. The records are JSON text already.
fn data(change: &WatchedChange) -> String {
    let WatchedChange { position, index, more, version, .. } = change;
    let head =
        format!(r#""position":"{position}","index":{index},"more":{more},"change":{}"#, json!(change.kind));
    let Some(key) = &change.key else { return format!("{{{head}}}") };
    let old = change.old.as_deref().unwrap_or("null");
    let new = change.new.as_deref().unwrap_or("null");
    format!(r#"{{{head},"key":{key},"old":{old},"new":{new},"version":"{version}"}}"#)
}

fn event(name: &str, data: &str, table: TableId, resumes_at: WatchCursor) -> String {
    ["event: ", name, "\ndata: ", data, "\nid: ", &bookmark::text(table, resumes_at), "\n\n"].concat()
}
