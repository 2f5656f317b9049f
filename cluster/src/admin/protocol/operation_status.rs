//! The id, the progress and the result of an operation.

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::progress::Progress;
use tabularaft_schema::NodeName;
use tabularaft_store::ContentDigest;

use super::document::VerifyReport;
use super::error::AdminError;

/// An operation on the answering node. Ids are not reused while the node runs; a finished operation is kept for a
/// while.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OperationId(pub u64);

/// The progress of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationStatus {
    /// What is being done, in a few words for a human.
    pub phase: String,
    /// How much of this phase is done.
    pub progress: Progress,
    /// Present when the operation has ended.
    pub finished: Option<Result<Outcome, AdminError>>,
}

impl OperationStatus {
    pub(crate) fn running(phase: &str, progress: Progress) -> Self {
        Self { phase: phase.to_owned(), progress, finished: None }
    }
}

/// The result of an operation that succeeded.
///
/// Persistent: add, never change or reuse.
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The operation has no result.
    Done,
    /// Of a join.
    Joined {
        /// False when the peer was the node itself, so that nothing changed.
        changed: bool,
        /// Files on the joined node's machine to which its former records were exported.
        exported: Vec<String>,
    },
    /// Of a table copy.
    Copied {
        /// Records of the copy.
        records: u64,
        /// Bytes of its encoded records and keys.
        bytes: u64,
        /// The digest both copies had at one log index, in hexadecimal.
        digest: String,
        /// The node it was copied from, if records were sent.
        from: Option<NodeName>,
    },
    /// Of a comparison of all copies.
    Verified(VerifyReport),
    /// Of a removal.
    Removed {
        /// False when it was the answering node itself, so that nothing changed.
        changed: bool,
    },
    /// Of a founding from a backup: the [`RestoreOutcome`](crate::backup::RestoreOutcome), as JSON.
    Restored(String),
    /// Of reading a restored table back.
    ContentDigest(ContentDigest),
    /// As [`Outcome::Copied`], in JSON and with the compared holders.
    CopyMade(String),
    /// Of a change of a table.
    Changed {
        /// A log index at which the table has the change.
        log_index: u64,
    },
}
