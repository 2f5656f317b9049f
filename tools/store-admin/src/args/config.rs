//! `config …`

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::JsonFlag;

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
}
