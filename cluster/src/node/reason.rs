//! Why hooks run, and why a node has stopped.

/// Why a node runs the hooks of the application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// It joins a cluster.
    Join,
    /// It leaves its cluster, or was removed from it.
    Leave,
    /// It rejoins its cluster under a new node id, as after a crash of its machine.
    Rejoin,
    /// The process ends.
    Shutdown,
    /// It begins a new incarnation with the same id and data, as for a new address.
    Restart,
    /// It is drained; for reboot hooks, its drain has ended.
    Drain,
    /// It is down; for reboot hooks, it no longer is.
    Down,
}

/// Why a node has stopped.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StopCause {
    /// The application called [`Node::shutdown`](crate::Node::shutdown).
    #[error("the node was shut down")]
    Shutdown,
    /// It was downed, and has `on_down = "exit"`.
    #[error("the node is down: {0}")]
    Down(String),
    /// A deadline of the discovery settings has passed.
    #[error("the node gave up: {0}")]
    GaveUp(String),
}

/// Why a node founds a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FoundingCause {
    /// Its start or its discovery has found no cluster.
    Unasked,
    /// `cluster form`, with or without a backup.
    Command,
    /// It keeps the feature level of the cluster that it has left, so that the release which ran there can open its data.
    Leave { feature_level: u8 },
}
