//! Why a node did not start, join, leave or become ready.

use std::path::PathBuf;
use std::time::Duration;

use tabularaft_schema::{NodeName, TableName};
use tabularaft_store::{DataDirError, IdentityError, StoreError};

use crate::base::text::{duration_text, joined};
use crate::transport::{ConnectError, Refusal, SecretError, TransportError};

/// What an error advises in place of a command that needs a quorum.
pub const WITHOUT_QUORUM: &str = "if a majority of the voters is missing, start those nodes; if they are lost, \
     `store-admin cluster status` says how to recover";

/// Why a node did not start. Nothing was changed on disk unless the variant says so.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// An option is missing or contradicts another.
    #[error("{0}")]
    Configuration(String),
    /// The node's name is not `name@host`.
    #[error(transparent)]
    Name(#[from] tabularaft_schema::InvalidName),
    /// The data directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    /// The data directory belongs to another node, cluster or version.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The log cannot be opened.
    #[error(transparent)]
    Log(#[from] tabularaft_store::log::LogError),
    /// The checkpoint cannot be opened.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The listening address cannot be used.
    #[error(transparent)]
    Listen(#[from] TransportError),
    /// The secret file cannot be used.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// A module's boot hook failed, or a table it creates exists with another definition.
    #[error("{}: {why}", failed_boot(module))]
    Boot {
        /// The module's name, or `table NAME`.
        module: String,
        /// What went wrong.
        why: String,
    },
    /// The requested join did not succeed.
    #[error("joining through {peer} failed: {source}")]
    Join {
        /// The peer that was asked.
        peer: String,
        /// Why.
        #[source]
        source: Box<JoinError>,
    },
    /// Raft refused to start; its message says why.
    #[error("raft did not start: {0}")]
    Raft(String),
}

/// Why a node did not join. Unless the variant says otherwise nothing was changed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The peer cannot be reached.
    #[error("{source}")]
    NodeDown {
        /// The peer that was asked.
        peer: String,
        /// Why.
        #[source]
        source: ConnectError,
    },
    /// The peer rejected this node.
    #[error("{peer} refused: {refusal}")]
    Refused {
        /// The peer that was asked.
        peer: String,
        /// Why.
        refusal: Refusal,
    },
    /// The peer was given as `NAME@HOST:PORT`, and the node at that address has another name.
    #[error("the node at {address} is {found}, and not {expected}; correct the name or the address")]
    WrongPeer {
        /// The address that was dialed.
        address: String,
        /// The name that was given, without the host.
        expected: String,
        /// The name of the node that answered.
        found: NodeName,
    },
    /// This node is in that cluster, or in another.
    #[error("this node is already a member of cluster {cluster} with {members} nodes; leave it first")]
    AlreadyInCluster {
        /// The cluster's name.
        cluster: String,
        /// How many members it has.
        members: usize,
    },
    /// The configurations differ where they must agree.
    #[error("the configurations differ: {}", mismatches(.differences))]
    Incompatible {
        /// Every differing key with the value here and there.
        differences: Vec<Mismatch>,
    },
    /// This node holds records that joining would discard.
    #[error("joining would discard local data: {}; --on-local-data export or discard allows it, as does `Node::join_with`", counts(.tables))]
    WouldDiscardData {
        /// The tables with their record counts.
        tables: Vec<(TableName, u64)>,
    },
    /// The members could not reach this node at the address that it advertises.
    #[error(
        "{peer} does not reach this node at {advertise}, the address that it advertises: {why}; set --advertise to an address at which the members reach it"
    )]
    Unreachable {
        /// The member that tried.
        peer: String,
        /// The address that this node advertises.
        advertise: String,
        /// What happened.
        why: String,
    },
    /// The cluster cannot take a member at the moment.
    #[error("the cluster is not ready: {0}")]
    NotReady(String),
    /// The name belongs to a running member.
    #[error("the name {name} is taken by the node at {by}")]
    NameTaken {
        /// The name.
        name: NodeName,
        /// The address of its owner.
        by: String,
    },
    /// A prepare hook stopped the change.
    #[error("hook {hook} stopped the join: {why}")]
    Hook {
        /// The hook's name.
        hook: String,
        /// The reason that it gave.
        why: String,
    },
    /// The export of local records failed.
    #[error("exporting local data to {path} failed: {why}")]
    Export {
        /// The file.
        path: PathBuf,
        /// Why.
        why: String,
    },
    /// A step after the check failed; the node continues with the data that it had.
    #[error("the join failed while {step}: {why}; this node runs with what it had before")]
    RolledBack {
        /// What was being done.
        step: &'static str,
        /// Why it failed.
        why: String,
    },
    /// Another membership change of this node is under way.
    #[error("another membership change of this node is under way")]
    Busy,
    /// The node was stopped.
    #[error("this node was stopped")]
    Stopped,
    /// This node, or the peer, has the discovery strategy `singleton`.
    #[error(
        "{0} uses singleton discovery, so it forms no cluster with other nodes; change its discovery \
         strategy"
    )]
    Singleton(String),
}

impl JoinError {
    /// Whether the same join may succeed a little later: the peer is not ready yet, or has no leader.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::NodeDown { source, .. } => source.is_retryable(),
            Self::Refused { refusal, .. } => {
                matches!(refusal, Refusal::Busy { .. } | Refusal::NotReady { .. })
            }
            Self::NotReady(_) | Self::Busy => true,
            _ => false,
        }
    }
}

/// A key of the configuration on which the joiner and the cluster do not agree.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Mismatch {
    /// What differs.
    pub key: String,
    /// The value here; `None`: absent.
    pub ours: Option<String>,
    /// The value at the peer; `None`: absent.
    pub theirs: Option<String>,
}

fn mismatches(differences: &[Mismatch]) -> String {
    let value = |value: &Option<String>| value.as_deref().unwrap_or("absent").to_owned();
    let one = |m: &Mismatch| format!("{}: {} here, {} there", m.key, value(&m.ours), value(&m.theirs));
    joined(differences.iter().map(one), "; ")
}

fn counts(tables: &[(TableName, u64)]) -> String {
    tables.iter().map(|(name, records)| format!("{name} ({records} records)")).collect::<Vec<_>>().join(", ")
}

/// Why a change of the members, or of this node among them, did not succeed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum MembershipError {
    /// The node is alone already.
    #[error("this node is in no cluster with other nodes")]
    NotInCluster,
    /// No member has this name.
    #[error("{0} is not a member of the cluster; `store-admin cluster status` lists them")]
    NoSuchMember(NodeName),
    /// It is refused for this reason, and nothing has changed.
    #[error("refused: {0}")]
    Refused(String),
    /// A prepare hook stopped the change.
    #[error("prepare hook {hook} stopped the change: {why}")]
    Hook {
        /// The hook's name.
        hook: String,
        /// The reason that it gave.
        why: String,
    },
    /// No leader completed the request in time. The change may still take effect.
    #[error("the change is not complete: {0}")]
    NotDone(String),
    /// Another membership change of this node is under way.
    #[error("another membership change of this node is under way")]
    Busy,
    /// The cluster would lose its quorum without this node.
    #[error("not safe to stop: {0}")]
    NotSafeToStop(String),
}

/// Tables that were not ready in time, and what they wait for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not ready after {}: {why} (have {have} of {need} voters needed, missing: {}; tables not ready: {})", duration_text(*.waited), list(.missing), list(.tables))]
pub struct NotReady {
    /// How long was waited.
    pub waited: Duration,
    /// One sentence.
    pub why: String,
    /// Voters that must be present for a majority.
    pub need: usize,
    /// Voters present, this node included.
    pub have: usize,
    /// Voters that are not present.
    pub missing: Vec<NodeName>,
    /// Tables that are not served yet.
    pub tables: Vec<TableName>,
}

fn list(items: &[impl std::fmt::Display]) -> String {
    if items.is_empty() { "none".to_owned() } else { joined(items, ", ") }
}

fn failed_boot(module: &str) -> String {
    match module.strip_prefix("table ") {
        Some(table) => format!("the program cannot start with its declaration of table {table}"),
        None => format!("the boot hook of module {module} has failed"),
    }
}
