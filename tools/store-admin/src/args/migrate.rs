//! `migrate`

use std::path::PathBuf;

use clap::Args;

/// Converts what a build before release 0.1.0 has stored.
#[derive(Debug, Args)]
pub(crate) struct MigrateArgs {
    /// The data directories of one stopped cluster, or one backup file.
    ///
    /// Give the directories of at least a majority of the voters. A member whose directory is missing has to
    /// join again.
    #[arg(value_name = "SOURCE", required = true)]
    pub(crate) sources: Vec<PathBuf>,
    /// The `store-admin` program of commit bfaa1c0, to read the old data
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) old_program: PathBuf,
    /// The path of the result, which must not exist yet.
    ///
    /// A backup becomes a new backup file. Data directories become a folder with one new data directory for
    /// each source. The migration needs free space beside this path for about five times the data.
    #[arg(long, value_name = "PATH")]
    pub(crate) into: PathBuf,
}
