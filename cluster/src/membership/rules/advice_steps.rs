//! The advice of the status, as values.

use tabularaft_schema::{CopyMode, NodeId, TableId};

use super::cluster_facts::MemberFault;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Situation {
    MemberFault(MemberFault),
    NoQuorum,
    OldFiles,
    TableWaits,
    LacksRoom,
    MemberMissing,
}

/// What an advised restore does with the records that a table has by then.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LiveRecords {
    /// They stay, so clients may write meanwhile.
    Kept,
    /// The clients must be stopped.
    Replaced,
    /// They make the restore fail. For a read-only table, and for a node whose report is missing.
    Refused,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Read the status at this member, which knows more.
    AskAt(NodeId),
    RemoveCause(NodeId),
    FreeSpace(NodeId),
    /// Give the member the secret and the other settings of the majority.
    AdoptSettings(NodeId),
    /// Stop the writes of the clients, until the restores through this member have ended.
    StopClients(NodeId),
    StartClients(NodeId),
    /// Save every table that the member has loaded.
    BackUp(NodeId),
    /// The same at a member that does not answer here, if it runs.
    BackUpIfRunning(NodeId),
    Start(NodeId),
    Stop(NodeId),
    Recover(NodeId),
    /// Start the node without its data, as a new cluster.
    Found(NodeId),
    /// Restore the tables from the backup of `from`, through the member `at`.
    Restore {
        from: NodeId,
        at: NodeId,
        tables: Vec<TableId>,
        only_if_empty: bool,
        live_records: LiveRecords,
    },
    Rebuild {
        node: NodeId,
        peer: NodeId,
    },
    PutOnDisk {
        node: NodeId,
        table: TableId,
        mode: CopyMode,
    },
    /// Start a diskless node with `--join`.
    StartJoining {
        node: NodeId,
        peer: NodeId,
    },
    Join {
        node: NodeId,
        peer: NodeId,
    },
    /// A join that keeps the node's old files, and exports their records.
    JoinFromOldFiles {
        node: NodeId,
        /// `None`: the peer that has proved the other history. The old files may not know that peer.
        peer: Option<NodeId>,
    },
    Remove {
        node: NodeId,
        force: bool,
    },
    /// Let another node with a disk vote, in place of this member.
    AddDisk(NodeId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Advice {
    pub(crate) situation: Situation,
    /// The members whose fault or absence is the cause.
    pub(crate) members: Vec<NodeId>,
    /// These steps lose nothing.
    pub(crate) steps: Vec<Step>,
    /// What to do instead if the `members` cannot return. Only the operator knows that.
    pub(crate) last_resort: Vec<Step>,
    /// The tables of which the last resort may give up the newest copy, or the last copy on a disk.
    pub(crate) tables_at_risk: Vec<TableId>,
}

impl Step {
    /// The member that the step concerns.
    pub(crate) fn node(&self) -> NodeId {
        let (Self::AskAt(node)
        | Self::RemoveCause(node)
        | Self::FreeSpace(node)
        | Self::AdoptSettings(node)
        | Self::StopClients(node)
        | Self::StartClients(node)
        | Self::BackUp(node)
        | Self::BackUpIfRunning(node)
        | Self::Start(node)
        | Self::Stop(node)
        | Self::Recover(node)
        | Self::Found(node)
        | Self::Restore { from: node, .. }
        | Self::Rebuild { node, .. }
        | Self::StartJoining { node, .. }
        | Self::Join { node, .. }
        | Self::JoinFromOldFiles { node, .. }
        | Self::Remove { node, .. }
        | Self::PutOnDisk { node, .. }
        | Self::AddDisk(node)) = self;
        *node
    }
}

impl Advice {
    pub(super) fn new(situation: Situation, members: Vec<NodeId>, steps: Vec<Step>) -> Self {
        Self { situation, members, steps, last_resort: Vec::new(), tables_at_risk: Vec::new() }
    }
}
