//! The request and the answer of a watch.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::TableName;
use tabularaft_store::RemovalReason;

use super::table_ref::TableRef;
use crate::data::events::ClusterPosition;
use crate::data::member_view::snapshot::MemberInfo;

/// The longest that a node waits for a change before it answers without one, in milliseconds.
pub const WATCH_WAIT_MAX_MS: u32 = 30_000;

/// What to watch, and from where. A node keeps no state of a watch between two requests.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchRequest {
    /// What to watch.
    pub scope: WatchScope,
    /// Where to begin; absent: now. The node then answers at once, without changes.
    pub after: Option<WatchCursor>,
    /// How long to wait for a change, in milliseconds; at most [`WATCH_WAIT_MAX_MS`].
    pub wait_ms: u32,
}

/// What can be watched.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum WatchScope {
    /// A table.
    Table {
        /// The table.
        table: TableRef,
        /// Which of its records.
        records: WatchRecords,
    },
    /// The members of the cluster.
    Members,
}

/// Which records of a table are watched.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum WatchRecords {
    /// All.
    All,
    /// Those under an encoded key.
    Key(Bytes),
    /// Those whose encoded keys start with this.
    Prefix(Bytes),
}

/// A cursor into the changes. It means the same on every node of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchCursor {
    /// Every watched change up to this position has been given.
    pub position: ClusterPosition,
    /// How many watched changes after this position were given, too; all of them have the same log index.
    pub given: u32,
}

/// Changes, in the order of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchPage {
    /// The changes; none if nothing has changed in time.
    pub changes: Vec<WatchedChange>,
    /// Where to continue.
    pub next: WatchCursor,
    /// The table, or the node's copy of it, was deleted: no more changes follow.
    pub ended: bool,
}

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchedChange {
    /// Where to continue after this change. While more changes of its log index follow, this is the position
    /// before all of them.
    pub position: ClusterPosition,
    /// The log index of the change.
    pub index: u64,
    /// Another watched change of the same log index follows.
    pub more: bool,
    /// What happened.
    pub kind: WatchedKind,
    /// The table.
    pub table: Option<TableName>,
    /// The record's key as JSON text.
    pub key: Option<String>,
    /// The record before the change, as JSON text.
    pub old: Option<String>,
    /// The record after the change, as JSON text.
    pub new: Option<String>,
    /// The version of the record after the change; 0 without one.
    pub version: u64,
    /// The member that has changed.
    pub member: Option<WatchedMember>,
}

/// What a change did.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum WatchedKind {
    /// A record was inserted or replaced.
    Put,
    /// A record was deleted.
    Delete,
    /// All records of the table were deleted.
    Clear,
    /// The table was created.
    Created,
    /// The table's definition was changed.
    Altered,
    /// The table was dropped.
    Dropped,
    /// The node has completed a copy of the table.
    CopyLoaded,
    /// The node has deleted its copy of the table.
    CopyGivenUp,
    /// The cluster was created.
    Founded,
    /// A node became a member.
    Admitted,
    /// A member began a new incarnation.
    Started,
    /// A member was removed.
    Removed,
    /// A member may be a voter from now on.
    Promoted,
    /// A member may no longer be a voter.
    Demoted,
    /// The leader had no contact with a member for `owner_grace_ms`, and records that it owns were deleted.
    Purged,
    /// A member's status has changed.
    Status,
    /// A member began or ended to drain.
    Draining,
    /// A member's roles or zone have changed.
    Labels,
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchedMember {
    /// The member after the change.
    pub member: MemberInfo,
    /// Why it was removed, if it was.
    pub removal: Option<RemovalReason>,
}
