//! `node …`

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use tabularaft::TableName;
use tabularaft::schema::NodeName;

use super::values::{address, http_address, join_peer, listen_address, seconds};
use super::{LocalDataChoice, SettingsArgs};
use crate::log_output::LogFormat;

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Runs a node until SIGTERM or SIGINT; prints one line `ready name=… listen=… incarnation=…` when it
    /// serves. SIGHUP reads the secret file again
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
    /// Run as a learner that holds only these tables, separated by commas; without a name, none
    #[arg(long, value_name = "TABLES", value_delimiter = ',', num_args = 0..)]
    pub(crate) hold_only: Option<Vec<TableName>>,
    /// Join the cluster of this member, and wait for it; a node that is a member already looks for the others there
    #[arg(long, value_name = "[NAME@]HOST:PORT", value_parser = join_peer, conflicts_with = "form")]
    pub(crate) join: Option<String>,
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
    /// What happens to the node's own records when it joins
    #[arg(long, value_enum, default_value_t = LocalDataChoice::Refuse)]
    pub(crate) on_local_data: LocalDataChoice,
    /// More settings
    #[arg(long, value_name = "FILE.toml")]
    pub(crate) config: Option<PathBuf>,
    /// The format of the log on stderr
    #[arg(long, value_enum, default_value_t)]
    pub(crate) log_format: LogFormat,
    #[command(flatten)]
    pub(crate) http: HttpArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "HTTP")]
pub(crate) struct HttpArgs {
    /// Serve the console, the API, metrics and health checks; by default on 127.0.0.1:7180. Beyond loopback it needs tokens,
    /// and --http-certificate or --http-behind-proxy
    #[arg(long, value_name = "[IP:]PORT", num_args = 0..=1, default_missing_value = "7180", value_parser = http_address)]
    pub(crate) http: Option<SocketAddr>,
    /// The certificate chain for TLS, as PEM; it is read again every 15 s, and at SIGHUP
    #[arg(long, value_name = "FILE", requires_all = ["http", "http_key"])]
    pub(crate) http_certificate: Option<PathBuf>,
    /// Its private key, as PEM
    #[arg(long, value_name = "FILE", requires = "http_certificate")]
    pub(crate) http_key: Option<PathBuf>,
    /// A proxy provides TLS; reads need a token then
    #[arg(long, requires = "http")]
    pub(crate) http_behind_proxy: bool,
    /// Reads need a token also on loopback
    #[arg(long, requires = "http")]
    pub(crate) http_require_token: bool,
    /// End a connection without a request after this time; keep it above that of a proxy [default: 120]
    #[arg(long, value_name = "SECONDS", requires = "http", value_parser = seconds)]
    pub(crate) http_idle_timeout: Option<Duration>,
}
