//! `support …`

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum SupportCommand {
    /// Writes the cluster's diagnostics to one JSON file.
    ///
    /// The file has the cluster's status, the table definitions, and the health, metrics, settings and events
    /// of each member. It contains names and addresses, but no record, secret or access token. If a part
    /// cannot be collected, the file has the error in that part's place.
    Gather {
        /// The file to write, or `-` for stdout
        file: PathBuf,
        /// Replace the file if it exists
        #[arg(long)]
        overwrite: bool,
    },
}
