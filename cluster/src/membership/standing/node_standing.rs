//! The one type that says whether a node may vote. The folder's header has the table of the cases.

use tabularaft_engine::replica::Replica;
use tabularaft_store::Identity;

use super::ending::{Ending, EndingCause};
use crate::node::health::RESTARTING;
use crate::node::shared::NodeShared;

/// A node's standing at one moment, from its identity file and its replica.
///
/// These combinations occur:
///
/// ```text
/// ending   files          may_lack_entries   raft
/// -        Current        no                 Running       a sound member
/// -        Current        no                 NotStarted    the node starts or joins
/// -        Current        yes                NotStarted    after a crash of the machine
/// -        Outdated       yes                NotStarted    on an older copy of the files
/// -        any            yes                Running       in a joint start or behind a stalled leader, until caught up
/// -        Contradicted   no                 Running       the node takes no entries, and is about to rejoin
/// some     any            any                any           the node is about to restart as no member
/// some     any            no                 NoMember      the node only serves reads
/// ```
///
/// A disk may fail in each combination, and Raft may stop wherever Raft runs.
pub(crate) struct NodeStanding {
    /// Set once the node is no member of its cluster.
    pub(crate) ending: Option<Ending>,
    pub(crate) files: FileState,
    /// Whether the log may lack entries that the node has acknowledged.
    pub(crate) may_lack_entries: bool,
    pub(crate) raft: RaftState,
    /// Why the replica cannot write.
    pub(crate) disk_failure: Option<String>,
    /// Why the node cannot open its data again after a failure of its disk.
    pub(crate) reopening_failure: Option<String>,
}

/// What the peers have shown about the node's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileState {
    /// Nothing speaks against the files.
    Current,
    /// The files are an older copy. The node may have voted in the terms up to this term, and has lost those votes.
    Outdated { term: u64 },
    /// The node has applied entries that the leader does not have.
    Contradicted,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RaftState {
    /// The node is between two replicas, or in no cluster yet.
    NoReplica,
    /// The replica has begun as no member, and never starts Raft.
    NoMember,
    NotStarted,
    Running,
    Stopped {
        why: String,
    },
}

impl NodeStanding {
    /// With the node's current replica.
    pub(crate) fn of(node: &NodeShared) -> Self {
        Self::with(node, node.replica().as_deref())
    }

    /// With a replica that the caller holds. Asks no other node, and reads no file.
    pub(crate) fn with(node: &NodeShared, replica: Option<&Replica>) -> Self {
        let identity = node.storage.identity();

        Self {
            ending: identity.as_ref().and_then(Ending::stored_in),
            files: FileState::of(identity.as_ref(), replica),
            may_lack_entries: replica.is_some_and(|replica| replica.findings.may_lack_entries()),
            raft: replica.map_or(RaftState::NoReplica, RaftState::of),
            disk_failure: replica.and_then(Replica::disk_failure).map(|failure| failure.why),
            reopening_failure: node.reopening_failure.lock().clone(),
        }
    }

    pub(crate) fn has_started_raft(&self) -> bool {
        matches!(self.raft, RaftState::Running | RaftState::Stopped { .. })
    }

    /// The text names both sides, and the commands.
    pub(crate) fn why_stopped_for_old_files(&self) -> Option<&str> {
        let ending = self.ending.as_ref().filter(|ending| ending.cause == EndingCause::OldFiles)?;
        Some(&ending.reason)
    }

    pub(crate) fn is_stopped_for_old_files(&self) -> bool {
        self.why_stopped_for_old_files().is_some()
    }

    /// Whether a peer has shown that the node's files are restored, or contradict the leader's log.
    pub(crate) fn has_old_files(&self) -> bool {
        self.is_stopped_for_old_files() || self.files != FileState::Current
    }

    /// Why the node does not take part in Raft, in words for its health.
    pub(crate) fn why_excluded(&self) -> Option<String> {
        if let Some(ending) = &self.ending {
            // The restart closes all connections, also that of an operator who would follow the advice to join.
            let has_restarted = self.raft == RaftState::NoMember;
            return Some(if has_restarted { ending.to_string() } else { RESTARTING.to_owned() });
        }
        if let Some(why) = &self.disk_failure {
            return Some(format!("{why}; the node rejoins when it can write again"));
        }

        let why = match &self.raft {
            RaftState::Running => return None,
            RaftState::Stopped { why } => return Some(format!("raft stopped: {why}")),
            _ if matches!(self.files, FileState::Outdated { .. }) => {
                "the data directory of this node was restored from an older copy, or its machine has returned to a \
                 snapshot, and the node does not vote until it has copied its tables again"
            }
            _ if self.may_lack_entries => {
                "this machine crashed or its disk failed, and the node does not vote until it has reached its peers"
            }
            _ => "this node is starting, and does not vote yet",
        };
        Some(why.to_owned())
    }
}

impl FileState {
    fn of(identity: Option<&Identity>, replica: Option<&Replica>) -> Self {
        if let Some(term) = identity.and_then(|identity| identity.outdated) {
            Self::Outdated { term }
        } else if replica.is_some_and(|replica| replica.findings.contradicted_by.borrow().is_some()) {
            Self::Contradicted
        } else {
            Self::Current
        }
    }
}

impl RaftState {
    fn of(replica: &Replica) -> Self {
        match replica.raft() {
            Some(raft) => raft.status().fatal.map_or(Self::Running, |why| Self::Stopped { why }),
            None if replica.removal().is_some() => Self::NoMember,
            None => Self::NotStarted,
        }
    }
}
