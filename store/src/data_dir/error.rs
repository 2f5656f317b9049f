//! What can go wrong with a data directory.

use std::io;
use std::path::{Path, PathBuf};

use crate::os::atomic_file::SmallFileError;
use crate::os::directory_sync::is_failed_sync;

/// What to do about a note that cannot be trusted.
pub(super) const WAY_OUT: &str =
    "nothing was touched, look into the retired-* folders beside it and remove it by hand";

/// What to do about a node whose replicated data is damaged or incomplete.
pub(crate) const REBUILD: &str = "`store-admin recover --from-cluster` rebuilds this node from its peers, if \
    they have a quorum; without a quorum, `store-admin cluster status` at a peer names the first step. A node without \
    peers has to start in an empty data directory, where `store-admin restore` loads a backup; \
    `store-admin backup FILE --data-dir DIR` makes a backup of what is still readable";

/// Why an operation on a data directory failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DataDirError {
    /// Another process, or another handle of this one, has it open.
    #[error("the data directory {} is in use by {by}: stop that node, or give this one a directory of its own", path.display())]
    InUse {
        /// The directory.
        path: PathBuf,
        /// The holder, as recorded in the lock file.
        by: String,
    },
    /// An operation of the file system failed.
    #[error("could not {doing} {}: {source}", path.display())]
    Io {
        /// The file or directory concerned.
        path: PathBuf,
        /// What was tried, as a verb.
        doing: &'static str,
        /// What the operating system said.
        source: io::Error,
    },
    /// The note about a retirement cannot be read or written.
    #[error(transparent)]
    Note(#[from] SmallFileError),
    /// An earlier retirement is neither kept, restored nor discarded.
    #[error(
        "the retired data in {} is still awaiting a decision: restore, keep or discard it first",
        path.display()
    )]
    RetirementPending {
        /// Where the retired data is.
        path: PathBuf,
    },
    /// A node would create a cluster in a directory from which the data of a member was retired.
    #[error(
        "{} holds nothing but retired data, in {}: a rebuild of this node did not finish. Start it with \
         `--join HOST:PORT` to finish that, or delete {} to begin a new cluster",
        path.display(), retired.display(), retired.display()
    )]
    OnlyRetired {
        /// The directory.
        path: PathBuf,
        /// The newest retired data in it.
        retired: PathBuf,
    },
    /// A node would create a cluster in a directory that has only the local tables of a member left.
    #[error(
        "{} has tables with local content, but the identity, the log and the checkpoint of their node are missing. \
         Start the node with `--join HOST:PORT`, or move that folder away to begin a new cluster",
        path.display()
    )]
    OnlyLocalTables {
        /// The folder of the local tables.
        path: PathBuf,
    },
    /// The retired data asked for does not exist.
    #[error("there is no retired data in {}", path.display())]
    NotRetired {
        /// Where it should be.
        path: PathBuf,
    },
    /// A file or folder that the node has had is gone.
    #[error(
        "{} is missing, and with it data that this node has acknowledged. Put it back if you can; otherwise {REBUILD}",
        path.display()
    )]
    Missing {
        /// What is gone.
        path: PathBuf,
    },
    /// The file that says where the log ends is gone.
    #[error(
        "{} is missing, so the log may have lost its newest segments too. Put the file back if you can; otherwise \
         `store-admin recover --from-cluster` rebuilds this node from its peers. If this node is the only voter, \
         create an empty file of that name instead: the node then starts with the segments that are left",
        path.display()
    )]
    MissingLogEnd {
        /// Where the file was.
        path: PathBuf,
    },
}

impl DataDirError {
    pub(super) fn io(path: &Path, doing: &'static str, source: io::Error) -> Self {
        // The step itself has succeeded, and the source names the fsync after the step.
        let doing = if is_failed_sync(&source) { "use" } else { doing };
        Self::Io { path: path.to_owned(), doing, source }
    }
}
