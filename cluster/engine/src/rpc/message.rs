//! Messages between nodes, besides Raft's own. Persistent: add, never change or reuse a variant.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::{Integers, LayoutChange};
use tabularaft_schema::{CopyMode, Layout, NodeId, NodeName, TableId, TableName};
use tabularaft_store::{Incarnation, LogIndex, OpResult, Position, RemovalReason, TableDigest};

use super::join_check::{Applicant, CheckAnswer};
use crate::base::progress::Progress;
use crate::rpc::error::PeerError;
use crate::rpc::join_check::CheckRequest;
use crate::rpc::learned_addresses::NodeAddress;
use crate::rpc::matrix::Matrix;
use crate::rpc::member_outcome::RemoveOptions;
use crate::rpc::probe::NodeProbe;
use crate::transport::Order;
use crate::transport::wire::confirmed;
use crate::write::{Committed, LockAnswer, LockId, RecordKey, Rejection, Request};

/// Every message names its Raft group, so that more groups can be added later.
pub const GROUP: u32 = 0;

/// A request on the calls lane.
#[derive(Debug, Serialize, Deserialize)]
pub enum Call {
    /// From a proposer to the leader's sequencer.
    Write { group: u32, batch: Arc<WriteBatch> },
    /// Asks the leader for an index up to which a read must have applied to be linearizable.
    ReadIndex { group: u32 },
    /// The first step of a join; changes nothing.
    JoinCheck(Box<CheckRequest>),
    /// Gives a joining node its id. Forwarded to the leader.
    JoinAdmit(Box<Applicant>),
    /// The joiner has copied everything: add it to the Raft group, without a vote. Forwarded to the leader.
    JoinFinish { node: NodeId },
    /// The joiner is a permanent member, and may become a voter. Forwarded to the leader.
    JoinVote { node: NodeId },
    /// Sets whether a member may be a voter. Forwarded to the leader.
    MayVote { node: NodeId, may_vote: bool },
    /// Removes the vote of the sender, which is stopping and has no disk to restart from. Forwarded to the leader.
    TakeVote { node: NodeId },
    /// Removes a member from the cluster. Forwarded to the leader.
    Remove { node: NodeId, options: RemoveOptions, reason: RemovalReason },
    /// Sent by a node that may have lost acknowledged entries, before it votes again.
    Presence,
    /// What this node holds, for status and for choosing a source to copy from.
    Describe,
    /// The digests of this node's tables at the barrier with this token.
    Digests { token: u64, of: DigestOf },
    /// An operator's request, encoded by the admin protocol.
    Admin(Bytes),
    /// Copies this table from this node, if it is to be loaded.
    PreferSource { table: TableId, from: NodeName },
    /// Writes a checkpoint now, and answers when it is on disk.
    Checkpoint,
    /// The leader notifies a node that it has been removed.
    Removed { node: NodeId, at: LogIndex },
    /// The state of this node's secondary indexes of a table.
    Indexes { table: TableId },
    /// Asks the leader for a lock on these records.
    Lock { group: u32, keys: Vec<RecordKey> },
    /// Releases the lock.
    Unlock { group: u32, lock: LockId },
    /// Whether a node whose id was removed joins again by itself. Only a member that has applied the removal answers.
    MayRejoin { node: NodeId, name: NodeName, address: String, autoheal: bool },
    /// Whether this node also finds that the process of another node is gone.
    IsGone { node: NodeId },
    /// Addresses of nodes, including the sender's; the answer contains those that the receiver knows.
    Addresses(Vec<NodeAddress>),
    /// Asks what is known about the sender's incarnation, whose log should reach up to `last`.
    CheckIncarnation { incarnation: Incarnation, last: Option<Position> },
    /// Asks a node that a discovery has listed whether it is in a cluster.
    FindCluster(Box<NodeProbe>),
    /// A probe of the failure detector.
    Probe(Matrix),
    /// Takes the vote of the sender, and marks it as leaving. Forwarded to the leader.
    BeginLeave(Incarnation),
    /// The leader of this term hands over to `to`, or to any voter. Forwarded to the leader.
    TransferLeader { term: u64, to: Option<NodeId> },
    /// Whether the node of this name answers at this address.
    Reach { name: NodeName, address: String },
    /// What this node reports beyond [`Call::Describe`].
    Details,
    /// The layouts of the record types with which this node uses a table.
    RecordTypes { table: TableName },
    /// This node's audit events, as [`Answer::Json`].
    AuditEvents,
    /// This node's metrics, health, settings and events, as [`Answer::Json`].
    Report,
    /// This node's time of day.
    Time,
    /// Whether this node's record type can read every record after this change.
    TryChange(LayoutChange),
    /// An encoded administrative watch, for a member whose own history does not reach back far enough.
    Watch { request: Bytes, integers: Integers },
    /// A probe with only the changed reports. [`Answer::Done`] unless the receiver's matrix then has another digest.
    ShortProbe { news: Matrix, digest: Option<u64> },
    /// An encoded request of a remote table, from a member or a client.
    Remote(Bytes),
    /// This node's stored indexes that differ from their tables, as [`Answer::Json`].
    CompareIndexes,
    /// This node's copy of a table and its room for it, as [`Answer::Json`].
    CopyReport { table: TableId },
    /// As [`Call::Digests`], for these tables.
    TableDigests { token: u64, tables: Vec<TableId> },
    /// A summary of this node's history, as [`Answer::Json`].
    History,
    /// What a new copy of this node's table takes on disk, as [`Answer::Json`].
    TreeBytes { table: TableId },
}

/// Version of the bytes of a call.
const CALL_VERSION: u8 = 2;
const CALL_NAME: &str = "call";

impl Call {
    /// Requests to the sequencer are decided in the order in which they were sent; all others need not wait behind
    /// large writes.
    pub(crate) fn order(&self) -> Order {
        match self {
            Self::Write { .. } | Self::Lock { .. } | Self::Unlock { .. } => Order::Kept,
            _ => Order::Any,
        }
    }

    pub fn encode(&self) -> Result<Bytes, PeerError> {
        let bytes = confirmed::encode(CALL_VERSION, CALL_NAME, self);
        bytes.map(Bytes::from).map_err(|error| PeerError::Message(error.to_string()))
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, PeerError> {
        confirmed::decode(CALL_VERSION, |_| CALL_NAME, bytes)
            .map_err(|error| PeerError::Message(error.to_string()))
    }
}

/// The answer to a [`Call`].
#[derive(Debug, Serialize, Deserialize)]
pub enum Answer {
    /// One outcome per request, in the batch's order. Requests whose outcomes are missing at the end did not fit,
    /// were not decided, or are not known to be: they are sent to the leader again, under the same ids.
    Write(Vec<RequestOutcome>),
    ReadIndex(Position),
    JoinCheck(Box<CheckAnswer>),
    /// The node's id, and an index at which every member knows it.
    Admitted {
        node: NodeId,
        at: LogIndex,
        /// The name belonged to a member, which the node has replaced.
        replaces: bool,
    },
    Done,
    Presence(Presence),
    Describe(Box<Description>),
    Digests(Vec<(TableId, Option<TableDigest>)>),
    Admin(Bytes),
    /// Only the leader can do this; `leader` is its presumed id and address.
    NotLeader {
        leader: Option<(NodeId, String)>,
    },
    /// The node has understood the request, which did not happen for this reason.
    Failed(String),
    /// Of [`Call::Indexes`]; nothing while the table is being loaded, or is not held.
    Indexes(Vec<IndexReport>),
    Lock(LockAnswer),
    MayRejoin(bool),
    /// Of [`Call::IsGone`]: whether the node's process is gone, and the last log position of the answering node,
    /// since it votes for no node with a less up-to-date log.
    IsGone {
        gone: bool,
        last: Option<Position>,
    },
    Addresses(Vec<NodeAddress>),
    Incarnation(IncarnationStatus),
    FindCluster(Box<NodeProbe>),
    Probe(Matrix),
    /// The node's `NodeDetails` in JSON, so that fields can be added. A node that is
    /// between two incarnations has none.
    Details {
        of: Option<Incarnation>,
        json: String,
    },
    RecordTypes(Vec<Arc<Layout>>),
    /// A document to which fields can be added.
    Json(String),
    Time {
        node: NodeId,
        unix_ms: u64,
    },
    /// Of [`Call::TryChange`]: what is in its way.
    Obstacle(Option<String>),
    Remote(Bytes),
    /// A change of the members was proposed, and may still happen.
    Unknown(String),
    /// The node cannot decode the call, as if the sender ran a later release.
    NotUnderstood(String),
}

/// Requests of one incarnation, in order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WriteBatch {
    pub incarnation: Incarnation,
    /// Every lower sequence number has been answered to its caller.
    pub(crate) completed_below: u64,
    /// The term of the leader that it was sent to: a leader of another term does not decide it.
    pub(crate) term: u64,
    pub(crate) requests: Vec<Sending>,
}

/// One sending of a request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Sending {
    pub(crate) sequence: u64,
    /// How often it was sent before, perhaps without reaching a leader.
    pub(crate) attempt: u32,
    pub(crate) request: Request,
}

/// The size of an answer to a batch: another outcome is added as long as there are fewer bytes of results.
const RESULTS_BYTES: usize = 4 << 20;

/// The outcomes that fit into one answer, but always the first one: otherwise its request would be sent again for
/// ever.
pub fn that_fit(mut outcomes: Vec<RequestOutcome>) -> Vec<RequestOutcome> {
    let mut bytes = 0;
    let fits = |outcome: &&RequestOutcome| {
        let before = bytes;
        bytes += outcome.bytes();
        before < RESULTS_BYTES
    };
    let fitting = outcomes.iter().take_while(fits).count();
    outcomes.truncate(fitting);
    outcomes
}

impl RequestOutcome {
    fn bytes(&self) -> usize {
        let Self::Committed(Committed { results, .. }) = self else { return 0 };
        let values = results.iter().filter_map(|result| match result {
            OpResult::Value(value) => Some(value.len()),
            _ => None,
        });
        values.sum()
    }
}

/// The outcome of one request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum RequestOutcome {
    Committed(Committed),
    Rejected(Rejection),
    /// The exactly-once window no longer contains this request, so it is unknown whether it happened.
    Forgotten,
}

/// Whether a node participates in Raft, for crash rejoin.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Presence {
    pub node: NodeId,
    /// True while the node holds back its vote because its machine crashed.
    pub crash_recovering: bool,
    /// True while the log may lack entries because the machine crashed, whether or not the node votes again.
    pub crashed: bool,
    /// True when it is about to stop permanently.
    pub stopping: bool,
    /// True if it has no data directory.
    pub diskless: bool,
    pub leader: Option<(NodeId, String)>,
    /// True while the node leads, and a majority follows it.
    pub leads: bool,
    /// The last position in its log.
    pub last: Option<Position>,
    /// The voters, as far as this node knows them.
    pub electorate: Electorate,
}

impl Presence {
    pub fn can_vote(&self) -> bool {
        !self.crash_recovering && !self.stopping
    }
}

/// The voters, as far as one node knows them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Electorate {
    /// The last position in its log.
    pub last: Option<Position>,
    /// The voters of the newest membership in it, with their addresses. A joint configuration has two sets, and
    /// needs a majority of each.
    pub sets: Vec<BTreeMap<NodeId, String>>,
    /// Members that will not rejoin under these ids: other nodes run at their addresses.
    pub gone: BTreeSet<NodeId>,
}

impl Electorate {
    pub fn has(&self, node: NodeId) -> bool {
        self.sets.iter().any(|voters| voters.contains_key(&node))
    }
}

/// A node's description of itself.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Description {
    pub name: NodeName,
    pub incarnation: Incarnation,
    pub applied: LogIndex,
    pub tables: Vec<DescribedTable>,
}

/// One table copy of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DescribedTable {
    pub id: TableId,
    pub name: String,
    pub mode: CopyMode,
    pub loading: bool,
    pub records: u64,
    pub bytes: u64,
    /// While it is being loaded.
    pub progress: Option<Progress>,
    /// While a loaded copy moves between memory and disk. A move to the disk has no figures.
    pub mode_change: Option<Progress>,
    /// The indexes that cannot be used yet, by their names.
    pub index_builds: Vec<(String, Progress)>,
}

impl DescribedTable {
    /// About the bytes of its keys and values. A copy in memory reports its heap, whose pages may be half empty.
    pub(crate) fn payload_bytes(&self) -> u64 {
        if self.mode == CopyMode::DiscOnly { self.bytes } else { self.bytes / 2 }
    }
}

/// What a member knows about the incarnation that asks. The greatest of several answers counts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum IncarnationStatus {
    /// Nothing contradicts it.
    Current,
    /// Its data is older than data that the node once had.
    Outdated {
        /// The newest incarnation of the node that the member knows of.
        newest: u64,
        /// The member's current term: the node may have voted in terms up to it.
        term: u64,
    },
    /// Another node is running under its id.
    Duplicate {
        /// The address of that node.
        at: String,
    },
}

/// What a digest covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DigestOf {
    /// Records with their versions: copies of one cluster must be equal in both.
    Copies,
    /// The content of the records alone, which can be compared with a backup or another cluster.
    Content,
}

/// A message that is encoded as its content alone. A [`Call`] is not: see [`Call::encode`].
pub trait Plain: serde::Serialize + serde::de::DeserializeOwned {}

impl Plain for Answer {}

pub(crate) fn encode<T: Plain>(message: &T) -> Result<Bytes, PeerError> {
    postcard::to_io(message, Vec::new())
        .map(Bytes::from)
        .map_err(|error| PeerError::Message(error.to_string()))
}

pub fn decode<T: Plain>(bytes: &[u8]) -> Result<T, PeerError> {
    postcard::from_bytes(bytes).map_err(|error| PeerError::Message(error.to_string()))
}

/// One index of a node. Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexReport {
    pub name: String,
    pub state: ReportedState,
}

/// Whether the node can read through it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportedState {
    Ready,
    Building(Progress),
    Unavailable { why: String },
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::fixtures::check_fixtures;

    #[test]
    fn each_call_and_answer_is_encoded_as_in_its_fixture() {
        check_fixtures::<Call>("rpc-v2", "calls");
        check_fixtures::<Answer>("rpc-v2", "answers");
    }

    #[test]
    fn an_answer_holds_at_least_one_outcome_and_no_more_than_fit() {
        let outcome = |bytes: usize| {
            let results = [OpResult::Value(vec![7; bytes].into())].as_slice().into();
            RequestOutcome::Committed(Committed { index: LogIndex(1), results })
        };
        let count = |sizes: &[usize]| that_fit(sizes.iter().map(|b| outcome(*b)).collect()).len();
        assert_eq!(count(&[1; 100]), 100);
        assert_eq!(count(&[2 * RESULTS_BYTES, 1]), 1);
        assert_eq!(count(&[1, RESULTS_BYTES, 1, 1]), 2);
        assert_eq!(count(&[]), 0);
    }
}
