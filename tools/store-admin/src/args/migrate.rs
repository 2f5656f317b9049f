//! `migrate`

use std::path::PathBuf;

use clap::Args;

/// Converts what a build before release 0.1.0 has stored.
#[derive(Debug, Args)]
pub(crate) struct MigrateArgs {
    /// The data directories of the stopped nodes of one cluster, or one backup; they are only read
    #[arg(value_name = "SOURCE", required = true)]
    pub(crate) sources: Vec<PathBuf>,
    /// The store-admin of commit bfaa1c0, which reads the old data
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) old_program: PathBuf,
    /// The new backup, or a new folder that gets one data directory for each source
    #[arg(long, value_name = "PATH")]
    pub(crate) into: PathBuf,
}
