//! `token …`

use clap::Subcommand;
use tabularaft::admin::TokenRole;

use super::JsonFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Makes a token and prints it, this once: the cluster keeps only its hash
    Create {
        /// Its name in audit events: letters, digits, `-` and `_`
        name: String,
        /// `read`: the status and all records; `write`: also changes records; `admin`: everything
        #[arg(long)]
        role: TokenRole,
    },
    /// Prints the name, role and age of each token
    List(JsonFlag),
    /// Deletes a token; its open watches end
    Revoke {
        /// Its name
        name: String,
    },
}
