//! `node …`

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use tabularaft::TableName;
use tabularaft::schema::NodeName;

use super::values::{address, http_address, join_peer, listen_address, seconds, seconds_or_zero};
use super::{LocalDataChoice, SettingsArgs};
use crate::log_output::LogFormat;

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Runs a node in the foreground, until SIGTERM or SIGINT.
    ///
    /// The first node forms a cluster of one. Start each further node with --join and the address of a
    /// member, or give all nodes the same --discovery and --form. To restart a node, run the same command
    /// again.
    ///
    /// When the node is ready, it prints one line `ready name=… listen=… incarnation=…` on stdout. Until then
    /// it prints what it is waiting for. The log goes to stderr.
    ///
    /// Without a secret (--secret-file), a node listens on and connects to loopback addresses only, and admits only
    /// the programs of your user.
    ///
    /// SIGTERM or SIGINT stops the node gracefully, and a second signal ends the process immediately. SIGHUP
    /// reloads the secret file and the HTTP certificate.
    Run(Box<RunArgs>),
    /// Sets the application roles of a node.
    ///
    /// Roles are labels that tell the application what a node is for. For example, a singleton can require a
    /// role. The new roles override `roles` in the node's settings until --reset.
    ///
    /// Roles do not decide whether a node votes; for that, see `cluster promote` and `cluster demote`.
    #[command(group(clap::ArgGroup::new("new").required(true).args(["roles", "none", "reset"])))]
    SetRole {
        /// The complete list of roles, which replaces the present roles
        #[arg(value_name = "ROLE", value_delimiter = ',')]
        roles: Vec<String>,
        /// Remove all roles of the node
        #[arg(long)]
        none: bool,
        /// Return to the roles in the node's settings
        #[arg(long)]
        reset: bool,
    },
    /// Sets the zone (failure domain) of a node.
    ///
    /// The leader spreads the voters over the zones. The new zone overrides `zone` in the node's settings
    /// until --reset.
    #[command(group(clap::ArgGroup::new("new").required(true).args(["zone", "reset"])))]
    SetZone {
        /// The new zone, such as the name of a rack or an availability zone
        zone: Option<String>,
        /// Return to the zone in the node's settings
        #[arg(long)]
        reset: bool,
    },
    /// Changes the address that a running node advertises.
    ///
    /// A member first checks that the new address leads to this node. The change lasts until the process
    /// ends, so also give the address to --advertise for the next start.
    ///
    /// The node keeps its id and its data, but begins a new incarnation, as after a restart: its
    /// subscriptions resync, and its records in owned tables are deleted.
    SetAddress {
        /// The address at which the other members reach the node
        #[arg(value_name = "HOST:PORT", value_parser = address)]
        address: String,
    },
    /// Returns unused database space to the file system.
    ///
    /// The database reuses the space of deleted records by itself, so compact only if you need that space for
    /// something else. Compaction works inside the file, and needs no room for a second copy.
    ///
    /// The node restarts its store, and accepts no writes meanwhile. It keeps its data, but begins a new
    /// incarnation: its subscriptions resync, and its records in owned tables are deleted. In a cluster of three
    /// or more voters, the command is refused unless the other voters form a quorum.
    Compact,
    /// Moves work away from a node before you stop it.
    ///
    /// The node takes no new work, and hands over its leadership and its singletons. It still serves reads
    /// and writes, and still votes. The drain lasts until `node undrain` or the node's next start.
    ///
    /// For a rolling restart, take one node at a time: run `node drain`, run `node await-safe-to-stop`, and
    /// then restart the node.
    Drain,
    /// Ends a drain, so that the node takes work again
    Undrain,
    /// Waits until the quorum can do without a node.
    ///
    /// The command succeeds when enough other voters to form a quorum are running and up to date. If that
    /// does not happen within --timeout, the exit code is 1, and the error names the missing voters. The
    /// command changes nothing.
    ///
    /// The only member of a cluster may always stop. One of two voters is never safe to stop if it keeps its
    /// vote while it is down; run `cluster demote` first.
    AwaitSafeToStop,
    /// Prepares a planned stop, as a pod's preStop hook.
    ///
    /// First the node reports that it is not ready, and serves on while load balancers learn of that. Then
    /// the node drains. Finally the command waits as long as the node's stop would end a working quorum.
    ///
    /// So the command does not wait for a node without a vote, or for a node that has had no quorum for 10
    /// seconds. Once all voters that run have got this command, none of them waits. After --wait-at-most, the
    /// exit code is 1, and the error names the missing voters.
    PrepareStop {
        /// For how long the node serves on while it is not ready
        #[arg(long, value_name = "SECONDS", default_value = "5", value_parser = seconds_or_zero)]
        serve_for: Duration,
        /// For how long the command waits at most for the other voters
        #[arg(long, value_name = "SECONDS", default_value = "3600", value_parser = seconds_or_zero)]
        wait_at_most: Duration,
    },
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("storage").args(["data_dir", "diskless"])))]
pub(crate) struct RunArgs {
    /// The node's name, such as n1@10.0.0.1.
    ///
    /// The name must be unique in the cluster, and the same at every start.
    #[arg(long, value_name = "NAME@HOST", env = "STORE_NODE_NAME")]
    pub(crate) name: NodeName,
    /// The address to listen on, for other nodes and for `store-admin`.
    ///
    /// Port 0 chooses a free port.
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address)]
    pub(crate) listen: String,
    /// The address at which other nodes reach this node.
    ///
    /// Set it behind NAT or a container's port mapping. The default is the --listen address. A node that
    /// listens on all interfaces, as with 0.0.0.0, advertises the host in its --name.
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub(crate) advertise: Option<String>,
    /// The node's data directory, which is created if it is missing
    #[arg(long, value_name = "DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// Run without a data directory, and keep everything in memory.
    ///
    /// The node loses its data when it stops. After a restart it has to join again, and copies the tables
    /// from the other members.
    #[arg(long)]
    pub(crate) diskless: bool,
    /// Run as a learner that holds only these tables.
    ///
    /// Separate the names with commas. Without a name, the node holds no replicated table. By default a node
    /// holds every table.
    #[arg(long, value_name = "TABLES", value_delimiter = ',', num_args = 0..)]
    pub(crate) hold_only: Option<Vec<TableName>>,
    /// Join the cluster of the member at this address.
    ///
    /// The node waits until that member is reachable, so the nodes may start in any order. With NAME@, the
    /// join is refused if a node of another name answers.
    ///
    /// A node that is already a member uses the address only to find the other members, so the flag can stay
    /// for restarts.
    #[arg(long, value_name = "[NAME@]HOST:PORT", value_parser = join_peer, conflicts_with = "form")]
    pub(crate) join: Option<String>,
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
    /// What to do with this node's own records when it joins.
    ///
    /// A joining node replaces its tables with the cluster's tables. `export` writes the files to the folder
    /// `exports` in the data directory.
    #[arg(long, value_enum, default_value_t = LocalDataChoice::Refuse)]
    pub(crate) on_local_data: LocalDataChoice,
    /// A TOML file with further settings.
    ///
    /// Flags override the file. `config show` lists every setting with its default.
    #[arg(long, value_name = "FILE.toml")]
    pub(crate) config: Option<PathBuf>,
    /// The format of the log on stderr.
    ///
    /// The variable `RUST_LOG` chooses the log level.
    #[arg(long, value_enum, default_value_t)]
    pub(crate) log_format: LogFormat,
    #[command(flatten)]
    pub(crate) http: HttpArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "HTTP")]
pub(crate) struct HttpArgs {
    /// Serve the web console, the HTTP API, metrics and health checks.
    ///
    /// HTTP is off by default. Without a value, the flag listens on 127.0.0.1:7180, and a port alone also
    /// means 127.0.0.1.
    ///
    /// Callers need a token, except for the health checks, and on loopback for the metrics. On any other
    /// address, the node needs --http-certificate or --http-behind-proxy.
    #[arg(long, value_name = "[IP:]PORT", num_args = 0..=1, default_missing_value = "7180", value_parser = http_address)]
    pub(crate) http: Option<SocketAddr>,
    /// The TLS certificate chain, as a PEM file.
    ///
    /// The file is reloaded every 15 seconds and at SIGHUP, so a renewal needs no restart.
    #[arg(long, value_name = "FILE", requires_all = ["http", "http_key"])]
    pub(crate) http_certificate: Option<PathBuf>,
    /// The private key of the TLS certificate, as a PEM file
    #[arg(long, value_name = "FILE", requires = "http_certificate")]
    pub(crate) http_key: Option<PathBuf>,
    /// Declare that a reverse proxy terminates TLS.
    ///
    /// The metrics then need a token, also on loopback.
    #[arg(long, requires = "http")]
    pub(crate) http_behind_proxy: bool,
    /// Require a token for the metrics on loopback too
    #[arg(long, requires = "http")]
    pub(crate) http_require_token: bool,
    /// Close an idle HTTP connection after this time [default: 120].
    ///
    /// Behind a proxy, keep this value above the proxy's own idle timeout.
    #[arg(long, value_name = "SECONDS", requires = "http", value_parser = seconds)]
    pub(crate) http_idle_timeout: Option<Duration>,
}
