//! All requests, and all replies.
//!
//! One request and one reply at a time. A reply is a version byte followed by postcard; a request also carries its
//! name and a checksum, so that random bytes are not taken for a request. Work that takes long (a join, a table
//! copy, a comparison of all copies) is an *operation*: its request answers at once with an id, and the client
//! asks for [`Progress`](AdminRequest::Progress) until it is finished. So a broken connection does not end the
//! operation.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, IndexDef, NodeName, RecordShape, TableDef, TableId, TableName};
use tabularaft_store::ContentDigest;

use super::cluster_status::ClusterStatus;
use super::control_request::ControlRequest;
use super::coordination_request::{CoordinationReply, CoordinationRequest};
use super::document::{IndexSummary, TableInfo, TableSummary};
use super::error::AdminError;
use super::layout_request::{LayoutRequest, TableLayout};
use super::operation_status::{OperationId, OperationStatus};
use super::restore_request::RestoreRequest;
use super::scans::{Page, PartialCount, ReadMode, ScanPlan, Slice};
use super::table_ref::TableRef;
use super::token_request::{TokenInfo, TokenRequest};
use super::watch_request::{WatchPage, WatchRequest};
use crate::data::ddl::versions::MemberVersions;
use crate::data::member_view::snapshot::Membership;
use crate::membership::changes::LocalData;
use crate::membership::failure_detector::reachability::Reachability;
use crate::membership::formation::DiscoveryStatus;

/// Version of the bytes made here; the first byte of every request and reply.
///
/// Within a version variants are only added at the end of an enum and structs stay as they are: postcard has
/// no field names.
///
/// Persistent: add, never change or reuse.
pub const ADMIN_VERSION: u8 = 2;

/// What an administrator asks of a node.
///
/// Persistent: add, never change or reuse.
// The simulation's operator matches every variant, so that it misses no new one.
#[cfg_attr(not(feature = "test-hooks"), non_exhaustive)]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AdminRequest {
    /// The status of the cluster. Answered with [`AdminReply::Status`] even when the node is not ready.
    Status,
    /// The node joins the cluster of `peer`. An operation that ends in [`Outcome::Joined`](super::Outcome::Joined).
    Join {
        /// Address of any member, `host:port`.
        peer: String,
        /// What happens to the records that the node has now.
        on_local_data: LocalData,
    },
    /// The node leaves its cluster and serves alone. An operation that ends in [`Outcome::Done`](super::Outcome::Done).
    Leave,
    /// A node is removed from the cluster. An operation that ends in [`Outcome::Removed`](super::Outcome::Removed).
    Remove {
        /// The node to remove.
        name: NodeName,
        /// Remove it although it runs.
        live: bool,
        /// Remove it although too few of the other voters answer. Voters that do not answer lose their votes.
        force: bool,
    },
    /// A member may be a voter, or may not. An operation that ends in [`Outcome::Done`](super::Outcome::Done).
    MayVote {
        /// The member.
        name: NodeName,
        /// Whether it may.
        may_vote: bool,
    },
    /// All tables. Answered with [`AdminReply::Tables`].
    TableList,
    /// One table. Answered with [`AdminReply::Table`].
    TableInfo {
        /// Its name.
        table: TableName,
    },
    /// A table is created; creating an identical one again is no error. Answered with
    /// [`AdminReply::TableCreated`].
    TableCreate {
        /// Its definition.
        def: TableDef,
    },
    /// A table and all its copies are deleted. Answered with [`AdminReply::Written`].
    TableDrop {
        /// Its name.
        table: TableName,
    },
    /// All records of a table are deleted. Answered with [`AdminReply::Written`].
    TableClear {
        /// Its name.
        table: TableName,
    },
    /// A node's copy of a table is deleted. An operation that ends in [`Outcome::Done`](super::Outcome::Done).
    DeleteCopy {
        /// The table.
        table: TableName,
        /// The node that holds the copy.
        on: NodeName,
    },
    /// The record of a key, or a bag's records of it. Answered with [`AdminReply::Page`]; more pages follow as in
    /// a scan of [`ScanRequest::of_key`](super::ScanRequest::of_key).
    Get {
        /// The table.
        table: TableRef,
        /// The encoded key.
        key: Bytes,
        /// How fresh the answer must be.
        read: ReadMode,
    },
    /// The copies of every table are compared at one log index. An operation that ends in
    /// [`Outcome::Verified`](super::Outcome::Verified).
    Verify {
        /// Whether the digests cover only the content of the records and not their versions, so that they can be
        /// compared with those of a backup or of another cluster.
        content: bool,
    },
    /// The progress of an operation. Answered with [`AdminReply::Progress`].
    Progress {
        /// The operation.
        operation: OperationId,
    },
    /// A table is renamed. Answered with [`AdminReply::Written`].
    TableRename {
        /// Its name.
        table: TableName,
        /// Its new name.
        to: TableName,
    },
    /// All nodes hold the table in this mode from now on. An operation that ends in [`Outcome::Done`](super::Outcome::Done).
    TableCopyMode {
        /// The table.
        table: TableName,
        /// The mode.
        mode: CopyMode,
    },
    /// A backup of the node's tables is begun. It reads one view, which is held until the last part was sent, or
    /// until no part was requested for a while. Answered with [`AdminReply::BackupBegun`].
    BackupBegin {
        /// The tables; all if empty.
        tables: Vec<TableName>,
        /// How fresh the view must be.
        read: ReadMode,
    },
    /// The next part of a backup, or the previous one again. Answered with [`AdminReply::BackupPart`].
    BackupRead {
        /// The backup.
        backup: u64,
        /// The number of the part, from 0.
        part: u64,
    },
    /// No more parts are wanted. Answered with [`AdminReply::Done`].
    BackupEnd {
        /// The backup.
        backup: u64,
    },
    /// The content digest of the node's copy of a table. Answered with [`AdminReply::ContentDigest`].
    ContentDigest {
        /// The table.
        table: TableRef,
    },
    /// The changes after a cursor; the node waits for one if there is none yet. Answered with
    /// [`AdminReply::Watched`].
    Watch(WatchRequest),
    /// The shapes of former record versions that a table may have records of. Answered with
    /// [`AdminReply::FormerShapes`].
    FormerShapes {
        /// The table.
        table: TableName,
    },
    /// A table in use gets a secondary index. An operation that ends in [`Outcome::Done`](super::Outcome::Done).
    IndexAdd {
        /// The table.
        table: TableName,
        /// The index.
        index: IndexDef,
    },
    /// A secondary index is dropped. Answered with [`AdminReply::Written`].
    IndexDrop {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
    },
    /// The secondary indexes of a table. Answered with [`AdminReply::Indexes`].
    IndexList {
        /// The table.
        table: TableName,
    },
    /// The members with their status and labels.
    Membership,
    /// Which members the node reaches.
    Reachability,
    /// What its discovery does.
    DiscoveryStatus,
    /// An operation on its membership, its discovery or its drain.
    Control(ControlRequest),
    /// About services, needs, locks or singletons.
    Coordination(CoordinationRequest),
    /// About the layout of a table, or about its records.
    Layouts(LayoutRequest),
    /// About tokens.
    Tokens(TokenRequest),
    /// The last events. Answered with [`AdminReply::Json`].
    Events,
    /// What each member says about itself. Answered with [`AdminReply::Json`].
    Reports,
    /// A step of a restore.
    Restore(RestoreRequest),
    /// The dry run of a copy. Answered with [`AdminReply::Json`].
    PlanCopy(super::CopyOrder),
    /// An operation that ends in [`Outcome::CopyMade`](super::Outcome::CopyMade).
    MakeCopy(super::CopyOrder),
}

/// What a node answers.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AdminReply {
    /// To [`AdminRequest::Status`].
    Status(#[serde(with = "super::as_json")] Box<ClusterStatus>),
    /// To [`AdminRequest::TableList`], by name.
    Tables(Vec<TableSummary>),
    /// To [`AdminRequest::TableInfo`].
    Table(TableInfo),
    /// To [`AdminRequest::TableCreate`].
    TableCreated {
        /// Its id.
        id: TableId,
        /// False when an identical table was there already.
        new: bool,
    },
    /// To requests that write: the change is committed, and applied on the answering node.
    Written {
        /// Records written or deleted.
        records: u64,
        /// The log index of the (last) entry that holds the change.
        log_index: u64,
    },
    /// To [`LayoutRequest::Scan`] and [`AdminRequest::Get`].
    Page(Page),
    /// To requests that start an operation.
    Started(OperationId),
    /// To [`AdminRequest::Progress`].
    Progress(OperationStatus),
    /// To [`AdminRequest::BackupBegin`].
    BackupBegun {
        /// Its number on this node.
        backup: u64,
        /// Records of all its tables.
        records_total: u64,
    },
    /// To [`AdminRequest::BackupRead`].
    BackupPart {
        /// Bytes of the backup that follow those of the part before.
        bytes: Bytes,
        /// Records so far.
        records: u64,
        /// True for the last part.
        last: bool,
    },
    /// The request succeeded and has no result.
    Done,
    /// To [`AdminRequest::ContentDigest`].
    ContentDigest(ContentDigest),
    /// To [`AdminRequest::Watch`].
    Watched(WatchPage),
    /// To [`AdminRequest::FormerShapes`], by ascending record version.
    FormerShapes(Vec<RecordShape>),
    /// To [`AdminRequest::IndexList`], in the order of the definition.
    Indexes(Vec<IndexSummary>),
    /// To [`LayoutRequest::Explain`].
    Plan(ScanPlan),
    /// Of [`AdminRequest::Membership`].
    Membership(Membership),
    /// Of [`AdminRequest::Reachability`].
    Reachability(Reachability),
    /// Of [`AdminRequest::DiscoveryStatus`].
    DiscoveryStatus(DiscoveryStatus),
    /// Of [`AdminRequest::Coordination`].
    Coordination(CoordinationReply),
    /// To [`LayoutRequest::Layout`].
    Layout(TableLayout),
    /// To [`LayoutRequest::Versions`].
    Versions(Vec<MemberVersions>),
    /// To [`TokenRequest::Create`]: the text of the token.
    Token(String),
    /// To [`TokenRequest::List`].
    Tokens(Vec<TokenInfo>),
    /// A document to which fields can be added.
    Json(String),
    /// To [`LayoutRequest::Count`].
    Counted(PartialCount),
    /// To [`LayoutRequest::Slice`].
    Slice(Slice),
    /// To a write of records that are encoded for another shape than this table has now. Nothing was written.
    Reshaped(TableName),
}

pub(crate) type AdminResult = Result<AdminReply, AdminError>;
