//! Why a node is no member any more. The identity file has only a text, which this file writes and reads.

use std::fmt;

use tabularaft_store::{Identity, LogIndex};

/// Persistent, as the next two: the words with which a stored reason begins tell its cause.
const OLD_FILES: &str = "stopped for its old files";
const LOST_DATA: &str = "stopped, because it has started without its data";
const REFUSED_COPY: &str = "refused, because";

/// The end of a node's membership. The node keeps its data and serves reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ending {
    pub(crate) cause: EndingCause,
    /// Completes "this node was", and names the way out unless the node was removed.
    pub(crate) reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EndingCause {
    /// The cluster has removed the node.
    Removed,
    /// A peer has a newer history than the node's files, which may be empty files.
    OldFiles,
    /// The node runs on a copy of the files of a running node.
    RefusedCopy,
}

/// The peer that has proved another history to a node on old files. Those files may know neither the peer nor its cluster.
pub(crate) struct OtherHistory {
    pub(crate) address: String,
}

impl Ending {
    pub(super) fn removed(at: LogIndex) -> Self {
        Self { cause: EndingCause::Removed, reason: format!("removed from the cluster at log index {at}") }
    }

    pub(super) fn old_files(details: &str) -> Self {
        Self { cause: EndingCause::OldFiles, reason: format!("{OLD_FILES}: {details}") }
    }

    pub(super) fn lost_data(details: &str) -> Self {
        Self { cause: EndingCause::OldFiles, reason: format!("{LOST_DATA}: {details}") }
    }

    pub(super) fn refused_copy(details: &str) -> Self {
        Self { cause: EndingCause::RefusedCopy, reason: format!("{REFUSED_COPY} {details}") }
    }

    pub(crate) fn stored_in(identity: &Identity) -> Option<Self> {
        let reason = identity.removed.as_ref()?.reason.clone();
        Some(Self { cause: EndingCause::told_by(&reason), reason })
    }

    pub(crate) fn is_for_lost_data(&self) -> bool {
        self.reason.starts_with(LOST_DATA)
    }

    /// Persistent: the reason for old files has the command `cluster join ADDRESS`.
    pub(crate) fn other_history(&self) -> Option<OtherHistory> {
        let (_, command) =
            self.reason.split_once(" cluster join ").filter(|_| self.cause == EndingCause::OldFiles)?;
        Some(OtherHistory { address: command.split(' ').next()?.to_owned() })
    }
}

impl EndingCause {
    /// The cause of a stored reason, or of a reason that a member has reported.
    pub(crate) fn told_by(reason: &str) -> Self {
        if reason.starts_with(OLD_FILES) || reason.starts_with(LOST_DATA) {
            Self::OldFiles
        } else if reason.starts_with(REFUSED_COPY) {
            Self::RefusedCopy
        } else {
            Self::Removed
        }
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "this node was {}", self.reason)?;

        match self.cause {
            EndingCause::OldFiles => Ok(()),
            EndingCause::Removed | EndingCause::RefusedCopy => f.write_str(
                "; `store-admin cluster join` makes it a member again, with `--on-local-data` if it has records",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_that_release_0_1_5_has_stored_names_the_peer() {
        let ending = Ending::old_files(
            "n1@host (log index 9) has another history than n2@host at [::1]:7102 (log index 40), and may have acknowledged \
             writes on these files. To keep the history of n2@host, run `store-admin --node [::1]:7101 cluster join \
             [::1]:7102 --on-local-data export`; if that side",
        );
        assert_eq!(ending.other_history().unwrap().address, "[::1]:7102");
    }

    #[test]
    fn the_reasons_that_release_0_1_5_has_stored_keep_their_causes() {
        for (reason, cause) in [
            ("stopped for its old files: n1@host (log index 9) has another history", EndingCause::OldFiles),
            ("refused, because n1@host already runs at 10.0.0.1:7100", EndingCause::RefusedCopy),
            ("removed from the cluster at log index 9", EndingCause::Removed),
        ] {
            assert_eq!(EndingCause::told_by(reason), cause);
        }
    }

    #[test]
    fn each_ending_is_read_back_with_its_cause_whatever_its_details_say() {
        let details = "n1 was stopped for its old files, and refused, because";
        for ending in
            [Ending::removed(LogIndex(7)), Ending::old_files(details), Ending::refused_copy(details)]
        {
            assert_eq!(EndingCause::told_by(&ending.reason), ending.cause, "{}", ending.reason);
        }
    }
}
