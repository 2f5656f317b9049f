//! The requests of remote tables and their replies. Wire format: add, never change or reuse a variant.
//!
//! A node keeps nothing between two requests. Each says what its sender has seen, and in which shape it knows its tables.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::write::{Committed, Guard, Op, Request, WriteStamp};
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{ContentDigest, IndexBounds};

use super::failure::Failure;
use super::seen::Seen;
use super::selection::Selection;
use super::shape::{Known, Shape};
use crate::admin::protocol::{WatchCursor, WatchedKind};
use crate::data::table::{Cursor, Page, Placed};

/// What comes before each [`Ask`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Head {
    /// The node answers from a state that is no older.
    pub(super) after: Option<Seen>,
    /// How long the sender waits.
    pub(super) wait_ms: u32,
    pub(super) wants_voters: bool,
    /// Present if the request [writes records](Ask::writes_records).
    pub(super) stamp: Option<WriteStamp>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Ask {
    /// Only for the head of the reply.
    Greet,
    Linearize,
    /// The table that was known, or else the one of this name.
    Open {
        name: TableName,
        known: Option<Known>,
    },
    /// Creates or expands a table.
    Declare {
        name: TableName,
        own: Shape,
    },
    Read(Box<Read>),
    /// `tables` are all that the request names.
    Write {
        tables: Vec<Known>,
        request: Request,
    },
    Watch {
        table: Known,
        keys: IndexBounds,
        after: WatchCursor,
        waits: bool,
        fence: Option<Fence>,
    },
    /// Creates a table with exactly the shape that one of another cluster has.
    Create(Shape),
    Contract {
        name: TableName,
        own: Shape,
    },
    Drop(TableName),
}

impl Ask {
    /// Whether the request must not be sent twice.
    pub(super) fn changes(&self) -> bool {
        self.writes_records() || matches!(self, Self::Declare { .. } | Self::Contract { .. } | Self::Drop(_))
    }

    pub(super) fn writes_records(&self) -> bool {
        matches!(self, Self::Write { request, .. } if !request.ops.is_empty())
    }

    /// Whether the request only tells the leader of the writes that were given up.
    pub(super) fn is_settling(&self) -> bool {
        matches!(self, Self::Write { tables, .. } if tables.is_empty())
    }

    /// Whether the node holds the request until there is a change.
    pub(super) fn is_poll(&self) -> bool {
        matches!(self, Self::Watch { waits: true, .. })
    }
}

/// A record that must have this version in the state that a request reads or writes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Fence {
    pub(super) table: TableId,
    pub(super) key: Bytes,
    pub(super) version: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Read {
    pub(super) table: Known,
    pub(super) what: What,
    /// In a transaction: its writes that the read may meet.
    pub(super) written: Option<Vec<Op>>,
    pub(super) fence: Option<Fence>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum What {
    Keys(Vec<Bytes>),
    Page(Selection, Option<Cursor>),
    /// As `Page`, after a place that another shard may have given.
    PageAfter(Selection, Vec<u8>),
    Count(Selection),
    /// The size of a page, whose records do not travel.
    Tally(Selection, Option<Cursor>),
    /// The count and the hashes of the records, from one scan.
    Digest(Selection),
}

impl What {
    /// Whether all keys that it may read begin with these bytes.
    pub(super) fn is_under(&self, prefix: &[u8]) -> bool {
        match self {
            Self::Keys(keys) => keys.iter().all(|key| key.starts_with(prefix)),
            _ => {
                self.selection().is_some_and(|it| it.keys.clone().and(IndexBounds::prefix(prefix)) == it.keys)
            }
        }
    }
    pub(super) fn selection(&self) -> Option<&Selection> {
        match self {
            Self::Keys(_) => None,
            Self::Page(selection, _)
            | Self::PageAfter(selection, _)
            | Self::Count(selection)
            | Self::Tally(selection, _)
            | Self::Digest(selection) => Some(selection),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Reply {
    /// The state that a read has seen; otherwise one that includes the outcome.
    pub(super) at: Option<Seen>,
    /// False if the client should prefer other nodes.
    pub(super) is_fit: bool,
    /// The addresses of the voters that serve, the leader's first. Empty unless they were wanted, or the term is new.
    pub(super) voters: Vec<String>,
    pub(super) outcome: Result<Outcome, Failure>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Outcome {
    Done,
    Opened(Opened),
    /// With the guards of a transaction's read.
    Read(Result<Found, Failure>, Vec<Guard>),
    Written(Committed),
    Changes(Changes),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Opened {
    pub(super) known: Known,
    pub(super) shape: Shape,
    /// The node's limits of a transaction.
    pub(super) records_max: u32,
    pub(super) bytes_max: u32,
}

/// Records are in the table's shape.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Found {
    /// Records with their versions, for as many of the first keys as fit into a page.
    Keys(Vec<Option<(Bytes, u64)>>),
    Page(Page<Placed>),
    Count(u64),
    Digest(ContentDigest),
    Tally {
        tally: Tally,
        next: Option<Cursor>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Changes {
    pub(super) changes: Vec<StoredChange>,
    pub(super) next: WatchCursor,
}

/// The size of some records.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct Tally {
    /// How many records there are.
    pub records: u64,
    /// The bytes of their keys and values.
    pub bytes: u64,
}

impl Tally {
    pub(super) fn add(&mut self, key: &[u8], record: &[u8]) {
        self.records += 1;
        self.bytes += (key.len() + record.len()) as u64;
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredChange {
    /// Where a subscription is after this change.
    pub(super) position: Seen,
    pub(super) index: u64,
    pub(super) more: bool,
    pub(super) kind: WatchedKind,
    /// Present for the first change of a reply, and where it differs from that of the change before.
    pub(super) shape: Option<Shape>,
    pub(super) storage_key: Option<Bytes>,
    pub(super) old: Option<Bytes>,
    pub(super) new: Option<Bytes>,
    pub(super) version: u64,
}

/// For the fuzzer.
#[cfg(feature = "test-hooks")]
pub(crate) fn decode_any(bytes: &[u8]) {
    let _ = postcard::from_bytes::<(Head, Ask)>(bytes);
    let _ = postcard::from_bytes::<Reply>(bytes);
}

#[cfg(test)]
mod tests {
    use tabularaft_engine::rpc::fixtures::check_fixtures;

    use super::*;

    #[test]
    fn each_request_and_reply_is_encoded_as_in_its_fixture() {
        /// The structs around the other messages.
        #[derive(Serialize, Deserialize)]
        enum Frame {
            Head(Head),
            Reply(Box<Reply>),
            Path(crate::remote::selection::Path),
        }
        check_fixtures::<Frame>("remote-v2", "frames");
        check_fixtures::<Ask>("remote-v2", "asks");
        check_fixtures::<What>("remote-v2", "reads");
        check_fixtures::<Outcome>("remote-v2", "outcomes");
        check_fixtures::<Failure>("remote-v2", "failures");
    }
}
