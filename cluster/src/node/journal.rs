//! What has happened on a node, for its operator.

use std::collections::VecDeque;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::runtime;
use tabularaft_schema::__private::LeanSort;
use tabularaft_schema::NodeName;

/// Audit events are kept apart from the others, so that a flapping member does not displace them.
pub(crate) const JOURNAL_EVENTS_MAX: usize = 500;
const TEXT_CHARS_MAX: usize = 500;

/// Something that a node has seen or done. A node keeps its last events in memory; its log output has them for longer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Event {
    /// When, in milliseconds since 1970, by the clock of its node.
    pub unix_ms: u64,
    /// The node that has recorded it; absent if it is the answering node.
    pub node: Option<NodeName>,
    /// What it is about.
    pub kind: EventKind,
    /// What has happened, in a few words.
    pub what: String,
    /// Of an audit event: the token, or the secret, with which the change was requested.
    pub who: Option<String>,
    /// Of an audit event: where the request came from.
    pub from: Option<String>,
    /// Of an audit event: how the change has failed. Only the caller gets the error itself, which may quote records.
    pub error: Option<String>,
}

/// What an [`Event`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum EventKind {
    /// An administrative change.
    Audit,
    /// Which node leads.
    Leader,
    /// A member's status, or whether it is reachable.
    Member,
    /// A table was created, changed or dropped.
    Table,
    /// The lifecycle of the node itself.
    Node,
}

#[derive(Default)]
pub(crate) struct Journal {
    audits: Mutex<VecDeque<Event>>,
    others: Mutex<VecDeque<Event>>,
}

impl Journal {
    pub(crate) fn note(&self, kind: EventKind, what: String) {
        push(&self.others, Event::now(kind, &what));
    }

    /// Records an administrative change, and logs it. `what` has no key and no value of a record.
    pub(crate) fn audit(&self, who: &str, from: &str, what: &str, error: Option<&'static str>) {
        let (who, from, error) = (Some(who.to_owned()), Some(from.to_owned()), error.map(str::to_owned));
        let event = Event { who, from, error, ..Event::now(EventKind::Audit, what) };
        let (who, from, error) = (event.who.as_deref(), event.from.as_deref(), event.error.as_deref());
        tracing::info!(target: "tabularaft::audit", who, from, what = event.what, error, "administrative change");
        push(&self.audits, event);
    }

    /// Oldest first.
    pub(crate) fn audits(&self) -> Vec<Event> {
        self.audits.lock().iter().cloned().collect()
    }

    /// Oldest first.
    pub(crate) fn all(&self) -> Vec<Event> {
        let mut all = self.audits();
        all.extend(self.others.lock().iter().cloned());
        all.lean_sort_by_key(|event| event.unix_ms);
        all
    }
}

impl Event {
    pub(crate) fn now(kind: EventKind, what: &str) -> Self {
        Self {
            unix_ms: runtime::unix_ms(),
            node: None,
            kind,
            what: shortened(what),
            who: None,
            from: None,
            error: None,
        }
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}

fn push(events: &Mutex<VecDeque<Event>>, event: Event) {
    let mut events = events.lock();
    if events.len() == JOURNAL_EVENTS_MAX {
        events.pop_front();
    }
    events.push_back(event);
}
