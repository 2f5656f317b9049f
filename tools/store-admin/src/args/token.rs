//! `token …`

use clap::Subcommand;
use tabularaft::TableName;
use tabularaft::admin::TokenRole;

use super::JsonFlag;
use super::values::end;

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Makes a token and prints it, this once: the cluster keeps only its hash
    Create {
        /// Its name in audit events: letters, digits, `-` and `_`
        name: String,
        /// `metrics`: only /metrics; `read`: the status and all records; `write`: also changes records; `admin`: everything
        #[arg(long)]
        role: TokenRole,
        /// Only for this table, with the role `read` or `write`; repeat for several tables
        #[arg(long = "table", value_name = "T")]
        tables: Vec<TableName>,
        /// When it ends: after a duration such as `30days`, or at a time such as `2026-03-01T12:00:00Z`
        #[arg(long, value_name = "WHEN", value_parser = end)]
        expires: Option<u64>,
    },
    /// Prints the name, role, age and limits of each token
    List(JsonFlag),
    /// Deletes a token; its open watches end
    Revoke {
        /// Its name
        name: String,
    },
}
