//! Decides whether a start obeys its `--join`. A leftover `--join` never replaces the last member of a cluster.
//!
//! ```text
//! unsafe: n2 starts with --join n1 -> n1 leaves -> n2 restarts, and joins the empty n1 -> no copy is left
//! safe:   ...                                   -> n2 restarts, and resumes with a warning
//! ```

/// What the stored data says about the node's place in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoredRole {
    Removed,
    WithOtherMembers,
    /// The node is alone in a cluster that was recovered.
    Recovered,
    /// The cluster has never had another member.
    AlwaysAlone,
    LastMember,
}

/// The `--join` of this start, compared with the `--join` of the last start that succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JoinFlag {
    Unchanged,
    Changed,
    /// The data directory has no note of a flag.
    Unnoted,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct StartFacts {
    pub(crate) role: StoredRole,
    pub(crate) flag: JoinFlag,
    /// Whether the peer answers under a name that the node's cluster has certainly never had.
    pub(crate) is_peer_stranger: bool,
    /// Whether `--on-local-data` is `export` or `discard`.
    pub(crate) gives_up_records: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StartAction {
    /// The join obeys `--on-local-data`.
    Join,
    Resume,
    ResumeWithWarning,
    /// The flags ask for a join, but the node may have the only copy that a recovery has saved.
    Refuse,
}

/// For a node with an identity and a `--join`. A node without an identity has nothing to lose, and joins.
pub(crate) fn start_action(facts: StartFacts) -> StartAction {
    match (facts.role, facts.flag) {
        (StoredRole::Removed | StoredRole::AlwaysAlone, _) => StartAction::Join,
        (StoredRole::WithOtherMembers, _) => StartAction::Resume,

        (_, JoinFlag::Unchanged) => StartAction::ResumeWithWarning,
        (StoredRole::Recovered, _) if facts.is_peer_stranger && facts.gives_up_records => StartAction::Refuse,
        (StoredRole::LastMember, JoinFlag::Changed) => StartAction::Join,
        (StoredRole::LastMember, _) if facts.is_peer_stranger => StartAction::Join,
        (StoredRole::Recovered | StoredRole::LastMember, _) => StartAction::ResumeWithWarning,
    }
}
