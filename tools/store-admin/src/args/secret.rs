//! `secret …`

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum SecretCommand {
    /// Creates a file with a new random cluster secret.
    ///
    /// Copy the file to every machine over a secure channel, and give it to each node and to `store-admin`
    /// with --secret-file. Only the file's owner may read the file. An existing file is never overwritten.
    New {
        /// The file to create
        file: PathBuf,
    },
    /// Starts a secret rotation: adds a new secret to the file.
    ///
    /// The file then has the new and the old secret, and a node with this file accepts both. Copy the file to
    /// every node and every client, and send each node SIGHUP. When `cluster status` shows both secrets on
    /// all members, run `secret end-rotation`. The cluster keeps serving throughout.
    BeginRotation {
        /// The secret file, which is changed in place
        file: PathBuf,
    },
    /// Finishes a secret rotation: removes the old secret.
    ///
    /// Run this command only when all nodes and clients have both secrets. Then copy the file to every node
    /// again, and send each node SIGHUP. The nodes then refuse the old secret, and close the connections that
    /// were made with it.
    EndRotation {
        /// The secret file, which is changed in place
        file: PathBuf,
    },
}
