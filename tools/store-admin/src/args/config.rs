//! `config …`

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::JsonFlag;
use super::backup::CredentialsFlag;
use super::values::span;

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Checks a settings file as `node run` would, with the same flags
    Check {
        /// The file of `node run --config`
        #[arg(value_name = "FILE.toml")]
        file: PathBuf,
        #[command(flatten)]
        settings: SettingsArgs,
    },
    /// Prints each setting with its effective value, and whether that is from a flag, the file or the defaults
    Show {
        /// The file of `node run --config`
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
    /// How to find the others: `static:HOST:PORT,…`, `dns:NAME[:PORT]`, `dns-srv:NAME`, `etcd:URL,…`,
    /// `kubernetes:[NAMESPACE/]SERVICE`, `multicast[:GROUP:PORT]`, `file:PATH`, `command:LINE`, `singleton`, `manual`
    #[arg(long, value_name = "KIND[:ARG]")]
    pub(crate) discovery: Option<String>,
    /// When a new node forms a cluster: `alone` (the default without a discovery), `never` (the default with one),
    /// `first-seed`, `ordinal`, `expect(N)`
    #[arg(long, value_name = "RULE")]
    pub(crate) form: Option<tabularaft::discovery::Form>,
    /// Let one member take backups to this folder or `s3://BUCKET/PREFIX`
    #[arg(long, value_name = "LOCATION")]
    pub(crate) backup_to: Option<String>,
    /// How often [default: 1h]
    #[arg(long, value_name = "TIME", value_parser = span)]
    pub(crate) backup_every: Option<Duration>,
    /// How many of the newest backups are kept [default: 24]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep: Option<u32>,
    /// Also keep the last backup of each of this many days [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep_daily: Option<u32>,
    /// Also keep the last backup of each of this many weeks [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep_weekly: Option<u32>,
    /// Also keep up to this many backups from before a table became empty [default: 10]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep_emptied: Option<u32>,
    /// Form no cluster automatically while the location has backups of this cluster's name, or cannot be listed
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
