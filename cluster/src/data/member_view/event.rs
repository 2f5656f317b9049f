//! A change of one member.

use tabularaft_store::{MemberChange, MemberStatus, RemovalReason};

use super::snapshot::MemberInfo;

/// A change of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberEvent {
    /// What happened.
    pub kind: MemberEventKind,
    /// The member after the change.
    pub member: MemberInfo,
    /// Its status before the change; `None` if it is new.
    pub previous: Option<MemberStatus>,
}

/// What happened to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum MemberEventKind {
    /// The node became a member.
    Admitted,
    /// It began a new incarnation, perhaps with another address and other labels. The one before has ended.
    Started,
    /// Its status has changed.
    Status,
    /// It began or ended to drain.
    Draining,
    /// An operator has changed its roles or its zone.
    Labels,
    /// An operator has allowed it to be a voter, or forbidden it.
    MayVote,
    /// The leader had no contact with it for `owner_grace_ms`, and has deleted records that it owns.
    Purged,
    /// It was removed.
    Removed(RemovalReason),
}

impl MemberEvent {
    /// `None`: the change is not about a member.
    pub(crate) fn of(change: &tabularaft_store::Change) -> Option<Self> {
        let tabularaft_store::Change::Member(changed) = change else { return None };
        let kind = match changed.change {
            MemberChange::Admit { .. } => MemberEventKind::Admitted,
            MemberChange::Started { .. } => MemberEventKind::Started,
            MemberChange::Status { .. } => MemberEventKind::Status,
            MemberChange::Draining { .. } => MemberEventKind::Draining,
            MemberChange::Override { .. } => MemberEventKind::Labels,
            MemberChange::MayVote { .. } => MemberEventKind::MayVote,
            MemberChange::Purged { .. } => MemberEventKind::Purged,
            MemberChange::Remove { reason, .. } => MemberEventKind::Removed(reason),
            _ => return None,
        };
        let member = MemberInfo::of(changed.change.member()?, changed.member.as_ref()?);
        Some(Self { kind, member, previous: changed.previous })
    }
}
