//! Why a recovery did not happen.

use std::path::PathBuf;

use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::{ReadError, StartError};
use tabularaft_schema::NodeName;
use tabularaft_store::{DataDirError, IdentityError, MemberError};

/// Why a recovery did not happen. The data is as it was unless the variant says otherwise.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecoverError {
    /// The directory cannot be used, for example because the node runs.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The identity file cannot be read or written.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The node's log or checkpoint cannot be opened.
    #[error("the data of this node cannot be used: {0}")]
    Open(#[from] StartError),
    /// There is no node in this directory.
    #[error("{} holds no node's data: give the data directory of a node that was a member", path.display())]
    NoNode {
        /// The directory.
        path: PathBuf,
    },
    /// A node has run in the directory since the recovery was planned.
    #[error("a node has run in {} since the data was read: stop that node, and try again", path.display())]
    Changed {
        /// The directory.
        path: PathBuf,
    },
    /// The name of the damaged node is not known.
    #[error("{} does not record which node owns the data: give the node's name with --name", path.display())]
    NoName {
        /// The directory.
        path: PathBuf,
    },
    /// The node was removed from its cluster, so the cluster cannot be recovered from its data.
    #[error(
        "this node was {reason}: the cluster cannot be recovered from it; `store-admin backup FILE --data-dir DIR` saves its tables"
    )]
    Removed {
        /// When and why.
        reason: String,
    },
    /// The node whose data is used must be among those that are kept.
    #[error("the data belongs to {node}, which --keep does not name: run this on a node that is kept")]
    NotKept {
        /// Whose data it is.
        node: NodeName,
    },
    /// There is no such member.
    #[error("{name} is not a member of the cluster; its members are {}", joined(.members, ", "))]
    NoSuchMember {
        /// The name.
        name: NodeName,
        /// All members.
        members: Vec<NodeName>,
    },
    /// The kept nodes have a majority, so the cluster needs no recovery.
    #[error(
        "the {kept} kept of {voters} voters are a majority: start them, and remove the others with `store-admin cluster \
         remove`. If they elect no leader, or all volumes were rolled back, name only this node, and rebuild the others from it"
    )]
    HasMajority {
        /// Voters that are kept.
        kept: usize,
        /// All voters.
        voters: usize,
    },
    /// The cluster has sequences, and no gap was chosen for them.
    #[error(
        "the cluster has sequences, and the lost members may have handed out ids that this node has not seen; give \
         --skip-ids N (`Survivor::skip_ids` in a program) with more ids than the application can have used, or 0"
    )]
    Sequences,
    /// The node holds no copy of the counters, so no gap can be added to them.
    #[error(
        "this node holds no copy of the sequences, which would begin at 1 again; recover from a voter, or give --skip-ids 0, \
     and restore the counters from a backup before the application starts"
    )]
    NoCounters,
    /// The cluster's state does not allow a recovery.
    #[error("the cluster cannot be recovered from this node: {0}")]
    State(MemberError),
    /// The access tokens of the node cannot be read, so the recovery could not report them.
    #[error(
        "the access tokens of this node cannot be read: {0}; recover another survivor, or restore a backup"
    )]
    Tokens(ReadError),
    /// The log could not be read, or written: what is written is durable, so the recovery may be tried again.
    #[error("the log of this node cannot be used: {0}")]
    Log(std::io::Error),
    /// The recovery is done, but its last step failed.
    #[error("the cluster is recovered with this node, but {what} failed: {why}")]
    AfterTheFact {
        /// Which step.
        what: &'static str,
        /// Why.
        why: String,
    },
}
