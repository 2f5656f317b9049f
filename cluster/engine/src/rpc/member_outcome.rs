//! Options and outcomes of membership changes.

/// The outcome of a join.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Joined {
    /// The node is a member now; local records were exported to these files, if that was requested.
    Joined {
        /// Files of NDJSON, one per table, which `store-admin load` reads back.
        exported: Vec<std::path::PathBuf>,
    },
    /// The peer was this node itself; nothing changed.
    Ignored,
}

/// What [`Node::remove`](../struct.Node.html#method.remove) may remove. By default only a member that does not answer, and only
/// if the remaining voters that answer are a majority.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RemoveOptions {
    /// Also a running member, which then stops serving. Prefer [`Node::leave`](../struct.Node.html#method.leave) at that node.
    pub live: bool,
    /// Also if too few of the other voters answer. Those that do not answer lose their votes too, and stay members.
    pub force: bool,
}

/// The outcome of a removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Removed {
    /// The node is no member any more.
    Removed,
    /// It was the calling node itself, for which there is [`Node::leave`](../struct.Node.html#method.leave); nothing changed.
    Ignored,
}
