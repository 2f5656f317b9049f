//! Decides whether a member may give up its copy of a table. A pure core.
//!
//! A table leaves its last disk only if the operator has asked for that, and its last copy goes only by force. A silent
//! member may have the last copy, but never counts as the copy that remains.

use tabularaft_schema::{CopyMode, NodeId};

use crate::voters::Voters;

/// What a member has of a table's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyContent {
    Current,
    /// The copy is loaded, but may lack writes, so that other members cannot load it.
    Outdated,
    Unloaded,
    /// The member does not answer.
    Unknown,
}

/// One member's part in the placement of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemberCopy {
    pub node: NodeId,
    /// `None`: the member is not to hold the table.
    pub mode: Option<CopyMode>,
    /// `None`: the member has never told this node.
    pub has_disk: Option<bool>,
    pub votes: bool,
    pub content: CopyContent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CopyCommand {
    /// A leave, a removal or an autoclean.
    Depart(NodeId),
    ForceOut(NodeId),
    /// A mode that the operator has named; `None` for `del-copy`.
    SetNamedMode(NodeId, Option<CopyMode>),
    /// `copy-table` without `--copy`.
    SetDefaultMode(NodeId, CopyMode),
    Move {
        from: NodeId,
        to: NodeId,
    },
}

/// What a command does to a table, from harmless to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CopyRisk {
    Safe,
    /// The table leaves a disk, and stays on the disks of no majority of the voters.
    OnFewDisks,
    /// The table leaves a disk, and no member that answers has the table on disk.
    OnNoDisk,
    /// The same, and no member keeps a disk to which the table could be copied.
    NoDiskLeft,
    LastCopy,
}

impl MemberCopy {
    pub fn is_loaded(&self) -> bool {
        matches!(self.content, CopyContent::Current | CopyContent::Outdated)
    }

    pub fn may_be_on_disk(&self) -> bool {
        self.mode.is_some_and(CopyMode::is_on_disk) && self.has_disk != Some(false)
    }

    fn is_current_on_disk(&self) -> bool {
        self.may_be_on_disk() && self.has_disk == Some(true) && self.content == CopyContent::Current
    }

    fn may_have_records(&self) -> bool {
        self.is_loaded() || (self.content == CopyContent::Unknown && self.may_be_on_disk())
    }
}

impl CopyCommand {
    /// A command that is not refused warns of each risk.
    pub fn is_refused_at(self, risk: CopyRisk) -> bool {
        match self {
            Self::ForceOut(_) => false,
            Self::SetNamedMode(..) => risk == CopyRisk::LastCopy,
            Self::Depart(_) => risk >= CopyRisk::NoDiskLeft,
            Self::SetDefaultMode(..) | Self::Move { .. } => risk >= CopyRisk::OnNoDisk,
        }
    }

    /// Judges the placement after this command. `before` has an entry for every member.
    pub fn risk(self, before: &[MemberCopy]) -> CopyRisk {
        let after: Vec<_> = before.iter().map(|copy| self.applied_to(*copy, before)).collect();
        let changes = before.iter().zip(&after);

        let gives_up_records = changes.clone().any(|(old, new)| {
            old.may_have_records() && (new.mode.is_none() || leaves_disk(old, new)) && old != new
        });
        if gives_up_records
            && !after.iter().any(|copy| copy.mode.is_some() && copy.content == CopyContent::Current)
        {
            return CopyRisk::LastCopy;
        }
        if !changes.clone().any(|(old, new)| leaves_disk(old, new)) {
            return CopyRisk::Safe;
        }

        let voters = Voters::new(after.iter().filter(|copy| copy.votes).map(|copy| copy.node));
        let is_on_disk_of = |node| after.iter().any(|copy| copy.node == node && copy.may_be_on_disk());
        if has_known_disk(before) && !has_known_disk(&after) {
            CopyRisk::NoDiskLeft
        } else if !after.iter().any(MemberCopy::is_current_on_disk) {
            CopyRisk::OnNoDisk
        } else if !voters.has_majority(is_on_disk_of) {
            CopyRisk::OnFewDisks
        } else {
            CopyRisk::Safe
        }
    }

    fn applied_to(self, copy: MemberCopy, all: &[MemberCopy]) -> MemberCopy {
        match self {
            Self::Depart(node) | Self::ForceOut(node) if node == copy.node => {
                MemberCopy { mode: None, has_disk: Some(false), votes: false, ..copy }
            }
            Self::SetNamedMode(node, mode) if node == copy.node => MemberCopy { mode, ..copy },
            Self::SetDefaultMode(node, mode) if node == copy.node => MemberCopy { mode: Some(mode), ..copy },
            Self::Move { from, .. } if from == copy.node => MemberCopy { mode: None, ..copy },
            // The source keeps its copy until the target has loaded the records.
            Self::Move { from, to } if to == copy.node => {
                let source = all.iter().find(|source| source.node == from);
                source.map_or(copy, |source| MemberCopy {
                    mode: source.mode,
                    content: source.content,
                    ..copy
                })
            }
            _ => copy,
        }
    }
}

fn leaves_disk(old: &MemberCopy, new: &MemberCopy) -> bool {
    old.may_be_on_disk() && !new.may_be_on_disk()
}

fn has_known_disk(members: &[MemberCopy]) -> bool {
    members.iter().any(|member| member.has_disk == Some(true))
}
