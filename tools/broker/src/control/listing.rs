//! A listing: the first rows in order, in bounded memory however large the table is.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::mqtt::topic;

pub(crate) const ROWS_MAX: u16 = 10_000;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Kind {
    Clients,
    Sessions,
    Subscriptions,
    Routes,
    Topics,
    Retained,
    Listeners,
    Users,
    Bans,
}

impl Kind {
    /// The headings, and the fields of `--json`.
    pub(crate) fn columns(self) -> &'static [&'static str] {
        match self {
            Self::Clients => &["client", "node", "user", "address", "mqtt", "connected_s", "mailbox"],
            Self::Sessions => &[
                "client",
                "node",
                "user",
                "expiry_s",
                "offline_s",
                "subscriptions",
                "queued",
                "in_flight",
                "will",
            ],
            Self::Subscriptions => &["topic", "group", "client", "node", "qos", "durable"],
            Self::Routes => &["topic", "node", "group", "client"],
            Self::Topics => &["topic", "routes", "durable_subscriptions"],
            Self::Retained => &["topic", "qos", "bytes", "publisher", "expires_in_s"],
            Self::Listeners => &["node", "url", "connections", "connections_max"],
            Self::Users => &["user", "source"],
            Self::Bans => &["kind", "value", "expires_in_s"],
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Query {
    pub(crate) kind: Kind,
    pub(crate) limit: u16,
    /// A text that one of the cells contains.
    pub(crate) filter: Option<String>,
    /// A topic or filter that the first cell is related to.
    pub(crate) topic: Option<String>,
    /// The id in the column `client`.
    pub(crate) client: Option<String>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Listing {
    pub(crate) rows: BTreeSet<Vec<Cell>>,
    pub(crate) is_cut: bool,
    /// The node could not make sure that its tables are up to date.
    pub(crate) is_stale: bool,
    pub(crate) unanswered: BTreeMap<String, String>,
}

impl Listing {
    /// Whether a row with this first cell could change the listing. Most rows of a large table are never built.
    pub(super) fn wants(&self, query: &Query, first: &str) -> bool {
        let last = self.rows.last().and_then(|row| row.first());
        let is_beyond = self.is_cut && matches!(last, Some(Cell::Text(last)) if last.as_str() < first);
        let is_of_another = query.kind.columns().starts_with(&["client"])
            && query.client.as_ref().is_some_and(|client| client != first);
        !is_beyond
            && !is_of_another
            && query.topic.as_ref().is_none_or(|topic| topic::is_related(topic, first))
    }

    pub(super) fn add(&mut self, query: &Query, row: Vec<Cell>) {
        let contains =
            |part: &String| row.iter().any(|cell| matches!(cell, Cell::Text(text) if text.contains(part)));
        let is_of = |client: &String| {
            let cell = query.kind.columns().iter().zip(&row).find(|(name, _)| **name == "client");
            matches!(cell, Some((_, Cell::Text(text))) if text == client)
        };
        if query.filter.as_ref().is_none_or(contains) && query.client.as_ref().is_none_or(is_of) {
            self.rows.insert(row);
        }
        if self.rows.len() > query.limit.min(ROWS_MAX).into() {
            self.rows.pop_last();
            self.is_cut = true;
        }
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Cell {
    Empty,
    Flag(bool),
    Number(u64),
    Text(String),
}

impl From<bool> for Cell {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

impl From<u64> for Cell {
    fn from(number: u64) -> Self {
        Self::Number(number)
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl<T: Into<Cell>> From<Option<T>> for Cell {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Empty, Into::into)
    }
}
