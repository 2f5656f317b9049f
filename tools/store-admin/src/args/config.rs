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
    /// How many of them are kept [default: 24]
    #[arg(long, value_name = "N")]
    pub(crate) backup_keep: Option<u32>,
    #[command(flatten)]
    pub(crate) s3: CredentialsFlag,
}
