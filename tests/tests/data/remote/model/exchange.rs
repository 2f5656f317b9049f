//! The one request that every way to the records serves, and its answer.

use std::sync::Arc;

use tabularaft::Cursor;
use tabularaft::admin::protocol;
use tabularaft::schema::Layout;

use super::operations::{Order, Query, Row, Write};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Local,
    Transaction,
    SecretClient,
    TokenClient,
    SecretClientTransaction,
    TokenClientTransaction,
    Http,
    CommandLine,
}

impl Way {
    pub(super) const ALL: [Self; 8] = [
        Self::Local,
        Self::Transaction,
        Self::SecretClient,
        Self::TokenClient,
        Self::SecretClientTransaction,
        Self::TokenClientTransaction,
        Self::Http,
        Self::CommandLine,
    ];

    /// As much of the query as this way can express.
    pub(super) fn narrowed(self, query: &Query) -> Query {
        match self {
            Self::Http if !query.scans_index => {
                Query { ids: query.ids.clone(), reverse: query.reverse, ..Query::ALL }
            }
            Self::CommandLine => Query { scans_index: false, order: Order::Key, ..query.clone() },
            _ => query.clone(),
        }
    }
}

/// Writes, and then a read. The ways with a transaction do all of that in one transaction.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) way: Way,
    pub(super) version: u8,
    pub(super) writes: Vec<Write>,
    pub(super) query: Query,
    pub(super) read: Read,
}

#[derive(Clone, Debug)]
pub(super) enum Read {
    Records { limit: usize },
    First,
    Count,
    Page { size: usize, after: Option<Next> },
}

#[derive(Clone, Debug)]
pub(super) enum Next {
    Typed(Cursor),
    Http(String),
    /// All pages come from one view, and so in one layout.
    CommandLine(protocol::Cursor, Arc<Layout>),
}

#[derive(Debug)]
pub(super) enum Answer {
    Rows(Vec<Row>, Option<Next>),
    Count(u64),
    CursorRefused,
}

pub(super) type Answered = Result<Answer, Box<dyn std::error::Error>>;
