//! `config …`

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::backup::CredentialsFlag;
use super::values::span;
use super::{JsonFlag, PodArgs};

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Checks a settings file without starting a node.
    ///
    /// The command reports invalid syntax, unknown keys and values that are out of range, and then exits with
    /// 1. Give the same flags as to `node run`, because flags override the file.
    Check {
        /// The settings file, as for `node run --config`
        #[arg(value_name = "FILE.toml")]
        file: PathBuf,
        #[command(flatten)]
        settings: SettingsArgs,
    },
    /// Prints the effective value and the source of each setting.
    ///
    /// The source is `flag`, `file` or `default`. Without a file and flags, the command lists the defaults.
    /// The command does not ask a running node for its settings.
    Show {
        /// The settings file, as for `node run --config`
        #[arg(value_name = "FILE.toml")]
        file: Option<PathBuf>,
        #[command(flatten)]
        settings: SettingsArgs,
        #[command(flatten)]
        output: JsonFlag,
    },
}

/// The flags that override the settings file.
#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    /// How the node discovers the addresses of the other nodes.
    ///
    /// A fixed list is `static:HOST:PORT,…`. The other sources are `dns:NAME[:PORT]`, `dns-srv:NAME`,
    /// `etcd:URL,…`, `kubernetes:[NAMESPACE/]SERVICE`, `multicast[:GROUP:PORT]`, `file:PATH` and
    /// `command:LINE`. With a discovery, also choose --form.
    ///
    /// The default is `manual`: the node joins a cluster only through --join or `cluster join`. `singleton`
    /// keeps the node alone, and refuses all joins.
    #[arg(long, value_name = "KIND[:ARG]")]
    pub(crate) discovery: Option<String>,
    /// When a new node that finds no cluster forms one (bootstrap).
    ///
    /// With `expect(N)`, the node with the lowest name forms the cluster once N new nodes have found each
    /// other. Choose N above half of all nodes, to prevent split brain. With `first-seed`, the first node of
    /// the list forms the cluster, and with `ordinal` the node whose name or host ends in the number 0.
    ///
    /// `alone` forms a cluster immediately, and is the default without a discovery. `never` waits for an
    /// existing cluster or for `cluster form`, and is the default with a discovery.
    #[arg(long, value_name = "RULE")]
    pub(crate) form: Option<tabularaft::discovery::Form>,
    #[command(flatten)]
    pub(crate) pod: PodArgs,
    /// How many clients the node serves at once [default: 10000].
    ///
    /// The limit counts the connections of typed clients and of service clients. Members and administrative
    /// requests do not count, so a full node still lets them connect.
    #[arg(long, value_name = "N")]
    pub(crate) clients_max: Option<u32>,
    /// For how many days the files of discarded records are kept [default: 7].
    ///
    /// `backup --data-dir` reads these files. With 0, the join deletes the files.
    #[arg(long, value_name = "DAYS")]
    pub(crate) keep_discarded_days: Option<u32>,
    /// Take scheduled backups to this folder or `s3://BUCKET/PREFIX`.
    ///
    /// Give every node the same backup flags. One member takes each backup, and that member can change, so
    /// all machines must share the folder.
    #[arg(long, value_name = "LOCATION")]
    pub(crate) backup_to: Option<String>,
    /// The backup interval, such as 30min or 6h [default: 1h]
    #[arg(long, value_name = "TIME", value_parser = span)]
    pub(crate) backup_every: Option<Duration>,
    /// Retention: keep this many of the newest backups [default: 24]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep: Option<u32>,
    /// Also keep the last backup of each of N days [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep_daily: Option<u32>,
    /// Also keep the last backup of each of N weeks [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep_weekly: Option<u32>,
    /// Also keep up to N backups from before a table emptied [default: 10].
    ///
    /// This protects the last backup with a table's records after the table was cleared or dropped by
    /// mistake.
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep_emptied: Option<u32>,
    /// Form no cluster while the backup folder is missing.
    ///
    /// A new node never forms a cluster by itself while the backup location has backups of this cluster's name, or
    /// cannot be listed. Give this flag if a missing folder may be a volume that is not mounted yet.
    #[arg(long)]
    pub(crate) backup_guard_forming: bool,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
}

impl SettingsArgs {
    /// Whether a flag is given that means nothing without a location for the backups.
    pub(crate) fn needs_backup_location(&self) -> bool {
        let counts =
            [self.backup_keep, self.backup_keep_daily, self.backup_keep_weekly, self.backup_keep_emptied];
        counts.iter().any(Option::is_some)
            || self.backup_every.is_some()
            || self.backup_guard_forming
            || self.s3.instance_credentials
    }
}
