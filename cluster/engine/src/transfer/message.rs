//! Messages of the bulk lane. Wire format: add, never change or reuse a variant.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableId;
use tabularaft_store::{LogIndex, TableDigest};

use super::offered_table::OfferedTable;
use crate::raft::{SnapshotAnswer, SnapshotOffer};
use crate::rpc::message::Plain;

/// A request on the bulk lane.
#[derive(Debug, Serialize, Deserialize)]
pub enum BulkCall {
    /// Holds a view that has applied at least this index, to be copied from. `term` is the newest term in which
    /// the receiver knows a leader, or 0: a source that is not a voter must have an entry of that term or a later
    /// one. With `only`, the view has just these tables, so that the source keeps no former records of others.
    Open { group: u32, at_least: LogIndex, term: u64, only: Option<BTreeSet<TableId>> },
    /// The next records of a table.
    Chunk { token: u64, table: TableId, cursor: Option<Bytes>, bytes_max: u32 },
    /// The digest of a table in the held view.
    Digest { token: u64, table: TableId },
    /// Releases the view.
    Close { token: u64 },
    /// From the leader: this follower is so far behind that the log no longer has the entries it needs.
    Snapshot { group: u32, offer: Box<SnapshotOffer> },
    /// The seed of a set's hashes, which gives the order of its records.
    Seed { token: u64, table: TableId },
}

/// The answer to a [`BulkCall`].
#[derive(Debug, Serialize, Deserialize)]
pub enum BulkAnswer {
    Opened {
        token: u64,
        at: LogIndex,
        meta: Bytes,
        tables: Vec<OfferedTable>,
    },
    /// `chunk` contains its own checksum; `next` is the cursor of the next chunk, or `None` after the last one.
    Chunk {
        chunk: Bytes,
        next: Option<Bytes>,
    },
    Digest(TableDigest),
    Closed,
    Snapshot(Box<SnapshotAnswer>),
    /// There is no such view (any more): open another.
    UnknownView,
    Failed(String),
    Seed(Option<u64>),
    /// The source holds as many views as it may.
    Busy,
}

impl Plain for BulkCall {}
impl Plain for BulkAnswer {}
