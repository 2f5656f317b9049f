//! The one request that every way to the records serves, and its answer.

use std::sync::Arc;

use tabularaft::Cursor;
use tabularaft::admin::protocol;
use tabularaft::schema::Layout;

use super::operations::{Outcome, Query, Row, Write};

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

    pub(super) fn is_client(self) -> bool {
        !matches!(self, Self::Local | Self::Transaction | Self::Http | Self::CommandLine)
    }

    /// A record in JSON is a whole record of the table, whichever fields its writer knows.
    pub(super) fn writes_json(self) -> bool {
        matches!(self, Self::Http | Self::CommandLine)
    }

    /// Whether this way has a verb for the write.
    pub(super) fn offers(self, write: &Write) -> bool {
        match write {
            Write::Put(_) | Write::Delete(_) | Write::DeleteObject(_) => true,
            // It needs a token with the role admin.
            Write::Clear if self == Self::TokenClient => false,
            Write::PutNew(_)
            | Write::PutExisting(_)
            | Write::Swap(..)
            | Write::DeleteSeen(..)
            | Write::Patch(..) => self != Self::CommandLine,
            Write::PutMany(_)
            | Write::Replace { .. }
            | Write::Take(_)
            | Write::AtLeast(..)
            | Write::Clear => !self.writes_json(),
            Write::DeleteWhere(_) | Write::UpdateWhere(..) => matches!(self, Self::Local | Self::Transaction),
        }
    }

    /// Whether this way makes the write in a transaction, or in a batch of HTTP.
    pub(super) fn needs_transaction(self, write: &Write) -> bool {
        match self {
            Self::Transaction | Self::SecretClientTransaction | Self::TokenClientTransaction => true,
            Self::Local | Self::SecretClient | Self::TokenClient => {
                matches!(
                    write,
                    Write::Take(_) | Write::Patch(..) | Write::DeleteWhere(_) | Write::UpdateWhere(..)
                )
            }
            Self::Http => matches!(write, Write::Swap(..) | Write::DeleteSeen(..) | Write::DeleteObject(_)),
            Self::CommandLine => false,
        }
    }

    /// As much of the query as this way can express.
    pub(super) fn narrowed(self, query: &Query) -> Query {
        match self {
            Self::Http if query.scans_index => Query { without_none: false, ..query.clone() },
            Self::Http => Query { ids: query.ids.clone(), reverse: query.reverse, ..Query::ALL },
            Self::CommandLine => Query { scans_index: false, order: Vec::new(), offset: 0, ..query.clone() },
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
    /// The request has failed as a whole, and its one outcome says why.
    Aborted,
}

/// The outcome of each write, and the answer to the read.
pub(super) type Reply = (Vec<Outcome>, Answer);

pub(super) type Answered = Result<Reply, Box<dyn std::error::Error>>;
