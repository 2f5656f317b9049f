//! `cluster …`

use clap::{Args, Subcommand, ValueEnum};
use tabularaft::LocalData;
use tabularaft::schema::NodeName;

use super::backup::{CredentialsFlag, NoExpiryFlag, NumberFlags};
use super::values::{join_peer, seconds, until};
use super::{JsonFlag, YesFlag};

/// Shows and changes who belongs to the cluster
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Shows the leader, the members and the tables' state.
    ///
    /// Start here when something is wrong. The output shows how many more voters may fail, the replication
    /// lag of each member, the state of each table, and warnings. If the node is not ready, the output gives
    /// the reason and the nodes that it is waiting for.
    ///
    /// The exit code is 0 whenever the node answers. In a script or a readiness probe, add --require-ready.
    Status(StatusArgs),
    /// Makes a running node join another node's cluster.
    ///
    /// The node at --node joins, and the argument names a member of the cluster to join. The joining node
    /// must not be in a cluster with other nodes. It replaces its own tables with the cluster's tables, so by
    /// default the join is refused if the node has records.
    ///
    /// The command returns when the node has copied the tables. The leader then gives the node a vote if the
    /// cluster needs another voter.
    Join(JoinArgs),
    /// Takes a running node out of its cluster.
    ///
    /// The node at --node leaves, deletes its own data, and continues as an empty cluster of one. The other
    /// members keep the replicated tables. The records of the node's tables with local content are lost. The
    /// node's discovery is paused, so the node does not rejoin by itself. The node fails /readyz until it joins a
    /// cluster, or until you run `cluster form` there.
    ///
    /// A leave is refused if the cluster has disc tables and would lose its last disk. For a node that is
    /// down, use `cluster remove`.
    Leave(YesFlag),
    /// Removes a dead node from the cluster permanently.
    ///
    /// Run the command at another member. A dead voter counts as a failed voter until it is removed or
    /// replaced. The removal needs a quorum; if a majority of the voters is lost, see `store-admin recover`.
    ///
    /// If the removed node starts again, it is no longer a member, and has to join like a new node. A removed
    /// node still knows the cluster secret, so rotate the secret if its machine was compromised.
    Remove(RemoveArgs),
    /// Allows a member to vote again.
    ///
    /// Use this command to undo `cluster demote`; the leader promotes new members by itself. The member
    /// becomes a voter when its log is up to date, the number of voters stays odd, and `voters_max` allows
    /// another voter. Until then the member stays a learner, and the output says why.
    ///
    /// Beside a member with a disk, only this command gives diskless nodes a majority of the votes. They can then
    /// acknowledge writes to disc tables that no disk has.
    Promote(MemberArgs),
    /// Turns a voter into a learner.
    ///
    /// The node stays a member and keeps its data, but does not vote until `cluster promote`. If an eligible
    /// learner exists, that learner becomes a voter instead.
    Demote(MemberArgs),
    /// Lists the members with status, zone, roles and version.
    ///
    /// The status is the one that the cluster has recorded, such as `joining`, `up` or `down`. To see which
    /// members answer right now, use `cluster status` or `cluster reachability`.
    Members {
        /// Print the result as one JSON document, for scripts
        #[arg(long)]
        json: bool,
    },
    /// Prints recent events and the audit log.
    ///
    /// The output has the changes of leader, members and tables that the node at --node has seen, and the
    /// administrative changes on all members that answer. The oldest event comes first.
    ///
    /// A node keeps only its latest events, in memory. For a lasting audit log, keep the log lines with the
    /// target `tabularaft::audit`.
    Events {
        /// Print the result as one JSON document, for scripts
        #[arg(long)]
        json: bool,
    },
    /// Shows which members can reach each other.
    ///
    /// Use this command to diagnose a network partition. Each row shows which members answer the probes of
    /// one observing member. The output also names the members that the node at --node considers unreachable.
    /// The command needs no quorum.
    Reachability {
        /// Print the result as one JSON document, for scripts
        #[arg(long)]
        json: bool,
    },
    /// Bootstraps a new cluster, empty or from a backup.
    ///
    /// Run the command at one node that is waiting for a cluster, for example because it was started with
    /// `--form never`. The other waiting nodes then join through their discovery. After a loss of all data,
    /// add --from: the node restores the backup before the cluster serves any client. At a node that has left its
    /// cluster, the command lets that node serve alone.
    ///
    /// Make sure first that the cluster does not already exist elsewhere. Two clusters never merge, so a
    /// second cluster is a permanent split brain.
    Form(FormArgs),
    /// Hands the leadership to another voter.
    ///
    /// Writes wait for one election. The command is refused if the chosen node has no vote, is draining, or
    /// lags behind. If the setting `leader_zone` or `leader_role` prefers other nodes, the leadership later
    /// returns to a preferred node.
    TransferLeader {
        /// The next leader [default: the best other voter]
        #[arg(value_name = "NAME@HOST", value_parser = super::values::member)]
        name: Option<NodeName>,
    },
    /// Prepares the whole cluster for a planned shutdown.
    ///
    /// From now on every node syncs each write to disk, and the membership is frozen. Then stop the nodes
    /// yourself, in any order; the machines may even lose power. After the restart, any majority of the
    /// voters serves immediately. Ram tables start empty.
    ///
    /// The command is refused if a member does not answer, or if a diskless node votes beside nodes with
    /// disks. To cancel the shutdown, restart one node, wait until it is up, and then do a rolling restart.
    PrepareShutdown,
    /// Finishes a rolling upgrade by raising the feature level.
    ///
    /// The feature level decides which features and storage formats the cluster may use. Run the command when
    /// all members run the new release and you no longer want to go back. It is refused while a member runs
    /// an older release or does not answer.
    ///
    /// This step cannot be undone: afterwards the old release can neither join the cluster nor open the data
    /// directories.
    Upgrade,
}

#[derive(Debug, Args)]
pub struct MemberArgs {
    /// The member's name, as `cluster status` shows it
    #[arg(value_name = "NAME@HOST", value_parser = super::values::member)]
    pub name: NodeName,
}

#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Print the result as one JSON document, for scripts
    #[arg(long)]
    pub(crate) json: bool,
    /// Exit with 1 and print the reason if the node is not ready
    #[arg(long)]
    pub(crate) require_ready: bool,
    /// Print the status repeatedly, until Ctrl-C.
    ///
    /// Without a value, the interval is 2 seconds. With --json, each status is one line.
    #[arg(long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "2", value_parser = seconds)]
    #[arg(conflicts_with = "require_ready")]
    pub(crate) watch: Option<std::time::Duration>,
}

#[derive(Debug, Args)]
pub struct JoinArgs {
    /// The address of any member of the cluster to join.
    ///
    /// With NAME@, the join is refused if a node of another name answers.
    #[arg(value_name = "[NAME@]HOST:PORT", value_parser = join_peer)]
    pub(crate) peer: String,
    /// What to do with the records that the joining node has now.
    ///
    /// Records of owned tables do not count. `export` writes the files to the folder `exports` in the node's
    /// data directory, so a diskless node cannot export.
    #[arg(long, value_enum, default_value_t = LocalDataChoice::Refuse)]
    pub(crate) on_local_data: LocalDataChoice,
}

/// The arguments of `cluster remove`
#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// The name of the node to remove, as `cluster status` shows it
    #[arg(value_name = "NAME@HOST", value_parser = super::values::member)]
    pub name: NodeName,
    /// Remove the node even if it is running.
    ///
    /// Prefer `cluster leave` at that node, which hands over its work first.
    #[arg(long)]
    pub live: bool,
    /// Remove the node even if that loses data or other votes.
    ///
    /// Without this flag, the removal is refused if the node may have the last copy of a table, or if too few
    /// of the other voters answer. With the flag, that copy is given up, and the voters that do not answer
    /// become learners.
    #[arg(long)]
    pub force: bool,
    /// `--yes`
    #[command(flatten)]
    pub confirmed: YesFlag,
}

/// `--on-local-data`
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LocalDataChoice {
    /// Refuse to join, and list the tables that have records
    Refuse,
    /// Save the records in files that `load` reads, then join
    Export,
    /// Delete the records, then join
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
    /// Restore this backup before the cluster serves.
    ///
    /// Give a backup file, or a folder or `s3://BUCKET/PREFIX` with scheduled backups. The node reads the
    /// backup itself, from its own file system and with its own credentials. All other flags of this command
    /// need --from.
    #[arg(long, value_name = "LOCATION")]
    pub(crate) from: Option<String>,
    /// Choose among the scheduled backups of this cluster.
    ///
    /// Give the cluster's name, or the beginning of its id. The flag is needed if the location has backups of
    /// several clusters.
    #[arg(long, value_name = "NAME|ID", requires = "from")]
    pub(crate) cluster: Option<String>,
    /// Choose the newest scheduled backup up to this time.
    ///
    /// Give a time such as `2026-03-01T12:00:00Z`, or a day such as `2026-03-01`. The default is the newest
    /// backup.
    #[arg(long, value_name = "TIME", value_parser = until, requires = "from")]
    pub(crate) at: Option<u64>,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
    #[command(flatten)]
    pub(crate) numbers: NumberFlags,
    #[command(flatten)]
    pub(crate) expiry: NoExpiryFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
