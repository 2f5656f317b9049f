//! `secret …`

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum SecretCommand {
    /// Makes a new cluster secret in a file that only its owner may read; an existing file is never
    /// overwritten
    New {
        /// The file to make
        file: PathBuf,
    },
    /// Adds a new secret to the file, before the present one; give the file to each node, and send it SIGHUP
    BeginRotation {
        /// The secret file
        file: PathBuf,
    },
    /// Removes the former secret from the file, once all nodes have both; give the file to each node, and send it SIGHUP
    EndRotation {
        /// The secret file
        file: PathBuf,
    },
}
