//! `recover`

use std::path::PathBuf;

use clap::Args;
use tabularaft::schema::NodeName;

use super::JsonFlag;
use super::values::{address, listen_address};

/// One of two recoveries, both of a node that is stopped.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("way").required(true).args(["keep", "from_cluster"])))]
pub(crate) struct RecoverArgs {
    /// Directory of the stopped node's data
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: PathBuf,
    /// Continue with this node's data after the majority is permanently lost; list every surviving member,
    /// including this node. After all volumes were rolled back, list only this node. Without --yes, only shows what may be lost
    #[arg(long, value_name = "NAME@HOST", num_args = 1..)]
    pub(crate) keep: Vec<NodeName>,
    /// Make the change, instead of only showing it
    #[arg(long, requires = "keep")]
    pub(crate) yes: bool,
    /// This node's data is damaged: retire it, and copy everything again from the cluster of this member
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) from_cluster: Option<String>,
    /// Name of the damaged node, if its identity file is damaged too
    #[arg(long, value_name = "NAME@HOST", conflicts_with = "keep")]
    pub(crate) name: Option<NodeName>,
    /// Address to listen on while the node is rebuilt; by default the address under which its peers knew it
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address, conflicts_with = "keep")]
    pub(crate) listen: Option<String>,
    /// Address under which other nodes reach this one, if it is not the listen address
    #[arg(long, value_name = "HOST:PORT", value_parser = address, conflicts_with = "keep")]
    pub(crate) advertise: Option<String>,
    /// The node's settings
    #[arg(long, value_name = "FILE.toml", conflicts_with = "keep")]
    pub(crate) config: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}
