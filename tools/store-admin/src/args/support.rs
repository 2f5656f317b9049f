//! `support …`

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum SupportCommand {
    /// Writes one JSON document with the status, the tables' definitions, and the health, metrics, settings and events of
    /// each member; it has no record, secret or token
    Gather {
        /// The file to make, or - for stdout
        file: PathBuf,
        /// Overwrite the file if it exists
        #[arg(long)]
        overwrite: bool,
    },
}
