//! `node …`

use std::path::PathBuf;

use clap::{Args, Subcommand};
use tabularaft::schema::NodeName;

use super::LocalDataChoice;
use super::values::{address, listen_address};

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Runs a node until SIGTERM or SIGINT; prints one line `ready name=… listen=… incarnation=…` when it
    /// serves
    Run(Box<RunArgs>),
    /// Sets the application's roles of the node at --node; for its vote see `cluster promote` and `demote`
    #[command(group(clap::ArgGroup::new("new").required(true).args(["roles", "none", "reset"])))]
    SetRole {
        /// The complete list of its roles
        #[arg(value_name = "ROLE", value_delimiter = ',')]
        roles: Vec<String>,
        /// Remove all its roles
        #[arg(long)]
        none: bool,
        /// Return to the roles in its configuration
        #[arg(long)]
        reset: bool,
    },
    /// Sets the zone of the node at --node
    #[command(group(clap::ArgGroup::new("new").required(true).args(["zone", "reset"])))]
    SetZone {
        /// Its failure domain
        zone: Option<String>,
        /// Return to the zone in its configuration
        #[arg(long)]
        reset: bool,
    },
    /// The node at --node advertises another address, as a new incarnation with the same id and data
    SetAddress {
        /// Where the members reach it
        #[arg(value_name = "HOST:PORT", value_parser = address)]
        address: String,
    },
    /// The node at --node returns the free space in its database file to the file system, and restarts as a
    /// new incarnation with the same data
    Compact,
    /// The node at --node takes no new work and hands over its leadership, until `undrain` or its next start
    Drain,
    /// Ends the drain
    Undrain,
    /// Waits, at most for --timeout, until the cluster keeps its quorum without the node at --node
    AwaitSafeToStop,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("storage").required(true).args(["data_dir", "diskless"])))]
pub(crate) struct RunArgs {
    /// Name of the node, unique in its cluster
    #[arg(long, value_name = "NAME@HOST")]
    pub(crate) name: NodeName,
    /// Address to listen on; port 0 takes a free one
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address)]
    pub(crate) listen: String,
    /// Address under which other nodes reach this one, if it is not the listen address
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) advertise: Option<String>,
    /// Directory of the node's data; created if it does not exist
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Keep everything in memory; after a restart the node joins again
    #[arg(long)]
    pub(crate) diskless: bool,
    /// Join the cluster of this member, and wait for it; a node that is a member already looks for the others there
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) join: Option<String>,
    /// How to find the others: `static:HOST:PORT,…`, `dns:NAME[:PORT]`, `dns-srv:NAME`, `etcd:URL,…`,
    /// `kubernetes:[NAMESPACE/]SERVICE`, `multicast[:GROUP:PORT]`, `file:PATH`, `command:LINE`, `singleton`, `manual`
    #[arg(long, value_name = "KIND[:ARG]")]
    pub(crate) discovery: Option<String>,
    /// When a new node forms a cluster: `alone` (the default without a discovery), `never` (the default with one),
    /// `first-seed`, `ordinal`, `expect(N)`
    #[arg(long, value_name = "RULE", conflicts_with = "join")]
    pub(crate) form: Option<tabularaft::discovery::Form>,
    /// What happens to the node's own records when it joins
    #[arg(long, value_enum, default_value_t = LocalDataChoice::Refuse)]
    pub(crate) on_local_data: LocalDataChoice,
    /// More settings
    #[arg(long, value_name = "FILE.toml")]
    pub(crate) config: Option<PathBuf>,
}
