//! Why a chunk of a table copy is rejected.

use tabularaft_schema::TableId;

use crate::os::checksummed::SealError;

/// Why a chunk cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChunkError {
    /// The bytes are no chunk that this build reads.
    #[error("{0}")]
    Unreadable(SealError),
    /// The chunk is of another table.
    #[error("it belongs to table {found:?}")]
    OtherTable {
        /// The table that it belongs to.
        found: TableId,
    },
    /// The chunk does not follow the one before it: one was lost, or arrived twice.
    #[error("it does not follow the chunk before it: resume from the builder's cursor")]
    OutOfOrder,
    /// The last chunk has been taken already, or has not arrived yet.
    #[error("the copy is {}complete", if *.complete { "already " } else { "not " })]
    Completeness {
        /// Whether the last chunk had been taken.
        complete: bool,
    },
}
