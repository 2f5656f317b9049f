//! `recover`

use std::path::PathBuf;

use clap::Args;
use tabularaft::schema::{NodeName, TableName};

use super::JsonFlag;
use super::values::{address, listen_address};

/// One of two recoveries, both of a node that is stopped.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("way").required(true).args(["keep", "from_cluster"])))]
pub(crate) struct RecoverArgs {
    /// The data directory of the stopped node
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: PathBuf,
    /// Continue with this node's data after the quorum is lost for good.
    ///
    /// List every surviving member, including this node; all other members are removed. Without --yes, the
    /// command changes nothing: it reports what may be lost, and exits with 1. Get that report on each
    /// survivor. Prefer the survivor with the fewest empty tables, then the highest term, then the highest
    /// log index.
    ///
    /// Also use --keep after the volumes of all nodes were rolled back to snapshots. List only this node
    /// then, and rebuild the other nodes with --from-cluster.
    #[arg(long, value_name = "NAME@HOST", num_args = 1..)]
    pub(crate) keep: Vec<NodeName>,
    /// Carry out the recovery of --keep, instead of only reporting it
    #[arg(long, requires = "keep")]
    pub(crate) yes: bool,
    /// Advance each sequence by N ids; required if there is a sequence.
    ///
    /// The lost members may have handed out ids that this node has not seen. Choose more than the application can
    /// have used since this node's last contact with them. 0 is allowed.
    #[arg(long, value_name = "N", requires = "keep")]
    pub(crate) skip_ids: Option<u64>,
    /// Recover although the other members still have a leader and a majority.
    ///
    /// Without this flag, --keep asks the members, and refuses --yes if they work or if one of them refuses the
    /// connection, for example for lack of --secret-file. With this flag, those members
    /// count as removed once they meet this node, and the writes that this node lacks are lost.
    #[arg(long, requires = "keep")]
    pub(crate) ignore_live_majority: bool,
    /// Rebuild this node from the cluster of the member at this address.
    ///
    /// The damaged data is moved aside, not deleted, and the output says where it is. When the command has
    /// ended, start the node as before.
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) from_cluster: Option<String>,
    /// The name of the damaged node, if its identity file is damaged too
    #[arg(long, value_name = "NAME@HOST", conflicts_with = "keep")]
    pub(crate) name: Option<NodeName>,
    /// The address to listen on during the rebuild.
    ///
    /// The default is the address at which the other members knew the node. If that address has a host name,
    /// this flag is required.
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address, conflicts_with = "keep")]
    pub(crate) listen: Option<String>,
    /// The address at which other nodes reach this node during the rebuild.
    ///
    /// The default is the --advertise of the node's last start. A node that had none keeps its former address
    /// if that still leads here, and takes the --listen address otherwise.
    #[arg(long, value_name = "HOST:PORT", value_parser = address, conflicts_with = "keep")]
    pub(crate) advertise: Option<String>,
    /// The node's settings file, as for `node run --config`
    #[arg(long, value_name = "FILE.toml", conflicts_with = "keep")]
    pub(crate) config: Option<PathBuf>,
    /// Rebuild a learner that holds only these tables.
    ///
    /// The default is the list that the cluster has for this member.
    #[arg(long, value_name = "TABLES", value_delimiter = ',', num_args = 0.., conflicts_with = "keep")]
    pub(crate) hold_only: Option<Vec<TableName>>,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
