//! Why a subscription fails.

use tabularaft_engine::error::ReadError;
use tabularaft_engine::error::fate::{Classified, Fate};
use tabularaft_schema::TableName;
use tabularaft_store::{HistoryError, LogIndex};

use super::position::ClusterPosition;

/// Why a subscription did not begin, or cannot continue.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SubscribeError {
    /// Some of the wanted changes are no longer kept: the subscriber was too slow or away for too long, the node was
    /// killed, or the node got its copy only later. Take a new view with [`Subscription::resync`](super::Subscription::resync).
    #[error(
        "the changes after log index {wanted} are no longer kept, and the history now begins after log \
         index {oldest}: take a new view (resync). The history is limited by history_bytes, and begins again \
         when the node was killed, has begun a new incarnation, or has copied the table"
    )]
    Compacted {
        /// The index after which changes were wanted.
        wanted: LogIndex,
        /// The lowest index after which all changes are still there.
        oldest: LogIndex,
    },
    /// The position is of another cluster.
    #[error("position {0} belongs to another cluster: take a new view (resync)")]
    OtherCluster(ClusterPosition),
    /// Since the position was returned, the cluster was recovered from the loss of its majority.
    #[error(
        "position {0} dates from before this cluster was recovered from the loss of its majority, and \
         changes up to it may be lost: take a new view (resync)"
    )]
    BeforeRecovery(ClusterPosition),
    /// All nodes that had synced the entry at the position have lost it, and the log has another entry there now.
    #[error(
        "the change at position {0} was lost when all voters lost power, and a different change now has \
         that position: take a new view (resync)"
    )]
    Lost(ClusterPosition),
    /// The position is ahead of the cluster's log.
    #[error(
        "position {position} is ahead of the cluster, which has only reached log index {newest}: take a new \
         view (resync)"
    )]
    Ahead {
        /// The position.
        position: ClusterPosition,
        /// The newest committed log index of the cluster.
        newest: LogIndex,
    },
    /// The node keeps no history.
    #[error("this node keeps no history of changes: set history_bytes to more than 0")]
    Off,
    /// The table's content is private to each node and not in the log.
    #[error("table {0} has local content, whose changes are not in the log and cannot be followed")]
    LocalContent(TableName),
    /// The table cannot be read here, a record cannot be read as the record type, or the node is restarting:
    /// subscribe again when it has started.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The position may belong to another table, since the name has changed hands: by a restore, by a rename, or by a drop and a create. Subscribe
    /// again, and read its records.
    #[error(
        "table {table} was replaced or renamed, so position {position} may belong to another table: \
         take a new view (resync)"
    )]
    OtherTable {
        /// The name of the table.
        table: TableName,
        /// The position.
        position: ClusterPosition,
    },
}

impl Classified for SubscribeError {
    fn fate(&self) -> Fate {
        if let Self::Read(error) = self { error.fate() } else { Fate::REFUSED }
    }
}

impl SubscribeError {
    pub(super) fn of(error: HistoryError, wanted: ClusterPosition) -> Self {
        match error {
            HistoryError::Compacted { oldest } => Self::Compacted { wanted: wanted.index(), oldest },
            HistoryError::Lost { .. } => Self::Lost(wanted),
            _ => Self::Off,
        }
    }
}
