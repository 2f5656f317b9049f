//! `token …`

use clap::Subcommand;
use tabularaft::TableName;
use tabularaft::admin::TokenRole;

use super::JsonFlag;
use super::values::end;

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Creates an access token and prints it once.
    ///
    /// Save the output: the cluster keeps only a hash, and cannot show the token again. An HTTP client sends
    /// the token as `Authorization: Bearer TOKEN`, and `store-admin` reads it with --token-file.
    ///
    /// Backups do not include tokens, so create new tokens after a restore into another cluster.
    Create {
        /// The token's name, of letters, digits, `-` and `_`.
        ///
        /// Audit events show this name, and `token revoke` takes it.
        name: String,
        /// What the token may do: metrics, read, write or admin.
        ///
        /// `metrics` may read only /metrics. `read` may also read the status and all records. `write` may
        /// also write and delete records. `admin` may also change tables, members and tokens, take backups,
        /// and call services.
        #[arg(long)]
        role: TokenRole,
        /// Limit the token to this table; repeat for several tables.
        ///
        /// The role must be `read` or `write`. A limited token cannot read the status or the metrics, or open
        /// the console. By default a token covers all tables.
        #[arg(long = "table", value_name = "T")]
        tables: Vec<TableName>,
        /// When the token expires [default: never].
        ///
        /// Give a duration such as `30days`, or a time such as `2026-03-01T12:00:00Z`. An expiring token
        /// cannot create a token that outlives it.
        #[arg(long, value_name = "WHEN", value_parser = end)]
        expires: Option<u64>,
    },
    /// Lists the tokens with their roles, expiry and tables.
    ///
    /// The tokens themselves are not shown. An expired token stays in the list until it is revoked.
    List(JsonFlag),
    /// Revokes an access token.
    ///
    /// The nodes refuse the token from now on, and end the watches that use it. A node that is cut off from
    /// the cluster accepts the token for reads until that node is connected again.
    Revoke {
        /// The token's name, as `token list` shows it
        name: String,
    },
}
