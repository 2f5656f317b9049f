//! The member that a table waits for, and why.

/// `M` is the member's name or its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AwaitedHolder<M> {
    /// The member has the table on disk, and does not answer.
    Absent(M),
    /// The same, and the member may have returned to former data under its former id.
    HalfJoined(M),
    /// Of the members that answer, only members that are behind have the records. This member has the newest copy.
    Outdated(M),
}

impl<M> AwaitedHolder<M> {
    pub fn member(&self) -> &M {
        let (Self::Absent(member) | Self::HalfJoined(member) | Self::Outdated(member)) = self;
        member
    }

    pub fn with_member<N>(&self, member: N) -> AwaitedHolder<N> {
        match self {
            Self::Absent(_) => AwaitedHolder::Absent(member),
            Self::HalfJoined(_) => AwaitedHolder::HalfJoined(member),
            Self::Outdated(_) => AwaitedHolder::Outdated(member),
        }
    }
}
