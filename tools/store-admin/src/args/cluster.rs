//! `cluster …`

use clap::{Args, Subcommand, ValueEnum};
use tabularaft::LocalData;
use tabularaft::schema::NodeName;

use super::JsonFlag;
use super::backup::{CredentialsFlag, NumberFlags};
use super::values::{join_peer, seconds, until};

/// Shows and changes who belongs to the cluster
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Prints members, leader, log positions and table states; and if the node is not ready, the reason and
    /// the nodes it is waiting for
    Status(StatusArgs),
    /// The node at --node joins the cluster of PEER
    Join(JoinArgs),
    /// The node at --node leaves its cluster and serves alone
    Leave,
    /// Removes a node from the cluster permanently; by default only one that does not answer
    Remove(RemoveArgs),
    /// Allows a member to vote: it becomes a voter when its log is up to date and the number of voters stays
    /// odd
    Promote(MemberArgs),
    /// Makes a voter a learner; it stays a member, and an eligible learner replaces it as a voter
    Demote(MemberArgs),
    /// Prints the members with their status, zone, roles and version
    Members {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Prints the last events of the node, and the administrative changes on all members
    Events {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Prints which members answer the probes of each member, and which members this node cannot reach
    Reachability {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// The node at --node, which waits for a cluster, forms one now; two clusters never merge
    Form(FormArgs),
    /// Hands the leadership to another voter; with `leader_zone` or `leader_role` it returns to a preferred one
    TransferLeader {
        /// The next leader; by default the best other voter
        #[arg(value_name = "NAME@HOST")]
        name: Option<NodeName>,
    },
    /// Prepares the stop of all nodes; afterwards any majority can serve immediately after a restart, even
    /// after a loss of power
    PrepareShutdown,
    /// Raises the feature level, once all members run the new release; afterwards there is no way back to the old one
    Upgrade,
}

#[derive(Debug, Args)]
pub struct MemberArgs {
    /// The member
    #[arg(value_name = "NAME@HOST")]
    pub name: NodeName,
}

#[derive(Debug, Args)]
pub struct StatusArgs {
    /// One JSON document
    #[arg(long)]
    pub(crate) json: bool,
    /// Exit with 1 and print the reason if the node is not ready; without this flag, any answer of the node
    /// counts as success
    #[arg(long)]
    pub(crate) require_ready: bool,
    /// Repeat until interrupted, by default every 2 seconds; with --json, one line each time
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", value_parser = seconds)]
    #[arg(conflicts_with = "require_ready")]
    pub(crate) watch: Option<std::time::Duration>,
}

#[derive(Debug, Args)]
pub struct JoinArgs {
    /// Any member of the cluster to join; with NAME, a node of another name is refused
    #[arg(value_name = "[NAME@]HOST:PORT", value_parser = join_peer)]
    pub(crate) peer: String,
    /// What happens to the records the node has now, except those of owned tables
    #[arg(long, value_enum, default_value_t = LocalDataChoice::Refuse)]
    pub(crate) on_local_data: LocalDataChoice,
}

/// The arguments of `cluster remove`
#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// The node to remove
    #[arg(value_name = "NAME@HOST")]
    pub name: NodeName,
    /// Remove the node even if it is running; `cluster leave` at that node is the better way
    #[arg(long)]
    pub live: bool,
    /// Remove the node even if too few of the other voters answer, or it has the last copy of a table; the voters
    /// that do not answer become learners
    #[arg(long)]
    pub force: bool,
}

/// `--on-local-data`
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LocalDataChoice {
    /// Refuse to join, and list the tables that hold records
    Refuse,
    /// Write them to files that `load` reads back
    Export,
    /// Discard them
    Discard,
}

impl From<LocalDataChoice> for LocalData {
    fn from(choice: LocalDataChoice) -> Self {
        match choice {
            LocalDataChoice::Refuse => Self::Refuse,
            LocalDataChoice::Export => Self::Export,
            LocalDataChoice::Discard => Self::Discard,
        }
    }
}

#[derive(Debug, Args)]
pub struct FormArgs {
    /// Restore a backup before the cluster serves: a file, a folder with scheduled backups, or `s3://BUCKET/PREFIX`. The node
    /// reads the backup, with its own files and credentials
    #[arg(long, value_name = "LOCATION")]
    pub(crate) from: Option<String>,
    /// Of scheduled backups, those of this cluster: its name, or the beginning of its id
    #[arg(long, value_name = "NAME|ID", requires = "from")]
    pub(crate) cluster: Option<String>,
    /// Of scheduled backups, the newest up to this time or day, such as `2026-03-01T12:00:00Z` [default: the newest]
    #[arg(long, value_name = "TIME", value_parser = until, requires = "from")]
    pub(crate) at: Option<u64>,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
    #[command(flatten)]
    pub(crate) numbers: NumberFlags,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
