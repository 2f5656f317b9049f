//! Why a name was not registered, or a lock not acquired.

use tabularaft_engine::error::fate::{Classified, Fate};
use tabularaft_engine::write::Rejection;
use tabularaft_schema::NodeName;

/// Why a service, an offer, a component or a singleton is not registered.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RegisterError {
    /// The name is unique and has a holder, which may be this node; or it is a group, and was wanted as a unique name.
    #[error(
        "the name {name} is taken by {holder}; choose another name, or unregister it there and wait until \
         it is free"
    )]
    NameTaken {
        /// The name.
        name: String,
        /// The node that has it.
        holder: NodeName,
        /// Since when, in milliseconds since 1970.
        since_unix_ms: u64,
    },
    /// No leader has answered within `write_timeout_ms`. If the request arrives later, the node undoes it.
    #[error(
        "no leader with a quorum has answered; `store-admin cluster status` lists the nodes that this node \
         is waiting for"
    )]
    NoQuorum,
    /// A name or a setting is outside its limits, or the leader has refused the record.
    #[error("{0}")]
    Invalid(String),
    /// The node has too many registrations.
    #[error("this node has {limit} registrations; drop some, or raise registrations_max")]
    TooMany {
        /// The value of `registrations_max`.
        limit: usize,
    },
    /// The name was unregistered before the leader had answered.
    #[error("the name was unregistered meanwhile")]
    Unregistered,
    /// The node has stopped.
    #[error("this node has stopped")]
    Stopped,
    /// The node was removed from its cluster.
    #[error("this node was removed from its cluster; `store-admin cluster join` makes it a member again")]
    NotMember,
}

impl From<Rejection> for RegisterError {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::NameTaken { name, holder, since_unix_ms } => {
                Self::NameTaken { name, holder, since_unix_ms }
            }
            other => Self::Invalid(other.to_string()),
        }
    }
}

/// Why a lock was not acquired. The caller does not hold it, and leaves nothing in its queue.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LockError {
    /// Another caller holds it, or its delay has not passed.
    #[error("lock {name} is held by {holder}; wait longer, or see `store-admin locks info`")]
    Held {
        /// The lock.
        name: String,
        /// The node of the holder.
        holder: NodeName,
        /// Since when, in milliseconds since 1970.
        since_unix_ms: u64,
    },
    /// This node has no contact with a leader that has a quorum.
    #[error(
        "no leader with a quorum has answered in time; `store-admin cluster status` lists the nodes that \
         this node is waiting for"
    )]
    NoQuorum,
    /// The name or the delay is outside its limits.
    #[error("{0}")]
    Invalid(String),
    /// The leader has refused the request, as with [`Rejection::LockQueueFull`].
    #[error(transparent)]
    Rejected(Rejection),
    /// The node has stopped.
    #[error("this node has stopped")]
    Stopped,
    /// The node was removed, or has left and is still alone. A lock of its own would not exclude its former cluster.
    #[error(
        "this node has left its cluster or was removed, so it cannot acquire locks; `store-admin cluster \
         join` makes it a member again"
    )]
    NotMember,
    /// The lock is free and there is a quorum, but the grant has not arrived in time.
    #[error(
        "lock {name} is free, but was not granted in time; a grant takes a write with fsync, so allow more time"
    )]
    TimedOut {
        /// The lock.
        name: String,
    },
}

impl Classified for LockError {
    fn fate(&self) -> Fate {
        match self {
            Self::Rejected(rejection) => rejection.fate(),
            other => {
                Fate::later_if(matches!(other, Self::Held { .. } | Self::NoQuorum | Self::TimedOut { .. }))
            }
        }
    }
}
