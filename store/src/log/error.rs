//! What can go wrong with the log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::data_dir::REBUILD;
use crate::entry::position::Position;
use crate::os::checksummed::SealError;

/// Why an operation on the Raft log did not happen.
///
/// Cloneable, since one failed group of writes is reported to every caller that waits for it.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum LogError {
    /// The operating system refused a read, write, sync or rename.
    #[error("could not {doing} {}: {source}", file.display())]
    Io {
        /// The file or directory concerned.
        file: PathBuf,
        /// What was tried, as a verb.
        doing: &'static str,
        /// What the operating system said.
        source: Arc<io::Error>,
    },
    /// There is no space left for the log. The node resumes once there is space; nothing acknowledged is lost.
    #[error("no space left for {} ({bytes} bytes wanted): free some space", file.display())]
    DiskFull {
        /// The file that should have grown.
        file: PathBuf,
        /// How many bytes it needed.
        bytes: u64,
        /// What the operating system said.
        source: Arc<io::Error>,
    },
    /// Bytes that were once durable are damaged. They are never skipped: this node must discard its log and rejoin
    /// with a copy from its peers.
    #[error("{} is damaged at byte {offset}: {reason}; {REBUILD}", file.display())]
    Corrupt {
        /// The damaged segment.
        file: PathBuf,
        /// The first byte of the frame or record concerned.
        offset: u64,
        /// What is wrong there.
        reason: String,
    },
    /// The file was written by a newer release.
    #[error("{} has log format {found}, this build reads up to {newest}: start the newer release again", file.display())]
    NewerFormat {
        /// The segment concerned.
        file: PathBuf,
        /// The version found in it.
        found: u32,
        /// The newest version that this build reads.
        newest: u32,
    },
    /// A segment that should be there is not.
    #[error("segment {number} of the log in {} is missing. Put it back if you can; otherwise {REBUILD}", dir.display())]
    MissingSegment {
        /// The log's directory.
        dir: PathBuf,
        /// The number of a segment that is missing.
        number: u64,
    },
    /// An earlier I/O error stopped the log: what the disk holds is not known any more until the node restarts.
    #[error("the log stopped after an earlier error, restart the node: {cause}")]
    Poisoned {
        /// The error that stopped it.
        cause: Arc<LogError>,
    },
    /// The log was closed.
    #[error("the log is closed")]
    Closed,
    /// A callback of the caller panicked.
    #[error("a completion callback of the log panicked")]
    CallbackPanicked,
    /// Entries must follow each other without gaps.
    #[error("entry {found} is out of sequence: the next one must have index {expected}")]
    NotContiguous {
        /// The index the next entry must have.
        expected: u64,
        /// The entry given.
        found: Position,
    },
    /// Writing panicked: a bug of this crate.
    #[error("writing the log panicked, which is a bug: restart the node and report it")]
    WriterPanicked,
    /// One entry or vote is larger than a frame can carry.
    #[error("{bytes} bytes are too many for one entry: the limit is {bytes_max}")]
    TooLarge {
        /// Its size.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// A truncation would reach into entries that are purged, hence applied and final.
    #[error("cannot truncate after index {kept:?}: the log is purged up to {purged}")]
    TruncatesPurged {
        /// The last index that was to be kept.
        kept: Option<u64>,
        /// The purge position.
        purged: Position,
    },
}

/// The names of the steps that make something durable; none of them needs space.
const SYNCS: [&str; 2] = ["sync", "finish"];
const NO_BYTES: u64 = 0;

impl LogError {
    /// Wraps an I/O error; a full disk has a variant of its own.
    pub(super) fn io(file: &Path, doing: &'static str, bytes: u64, source: io::Error) -> Self {
        let (file, full) = (file.to_owned(), is_full(&source));
        let source = Arc::new(source);
        if full { Self::DiskFull { file, bytes, source } } else { Self::Io { file, doing, source } }
    }

    pub(super) fn corrupt(file: &Path, offset: u64, reason: impl Into<String>) -> Self {
        Self::Corrupt { file: file.to_owned(), offset, reason: reason.into() }
    }

    /// What is wrong with the header of a file.
    pub(super) fn header(file: &Path, error: SealError) -> Self {
        match error {
            SealError::NewerFormat { found, newest } => {
                Self::NewerFormat { file: file.to_owned(), found, newest }
            }
            error => Self::corrupt(file, 0, error.to_string()),
        }
    }

    /// Whether data that was reported as durable may be lost: a sync failed, and the system may have dropped what
    /// it could not write. The node must recover as after a crash of its machine.
    #[must_use]
    pub fn may_have_forgotten(&self) -> bool {
        match self {
            Self::Io { doing, .. } => SYNCS.contains(doing),
            Self::DiskFull { bytes, .. } => *bytes == NO_BYTES,
            Self::Poisoned { cause } => cause.may_have_forgotten(),
            _ => false,
        }
    }

    /// Whether the cause, directly or through an earlier error, is a full disk.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::DiskFull { .. } => true,
            Self::Poisoned { cause } => cause.is_disk_full(),
            _ => false,
        }
    }
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}
