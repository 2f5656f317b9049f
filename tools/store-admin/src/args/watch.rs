//! `watch`

use clap::Args;
use tabularaft::ClusterPosition;
use tabularaft::schema::TableName;

/// What to watch, and from where on.
#[derive(Debug, Args)]
pub(crate) struct WatchArgs {
    /// The table to watch
    #[arg(required_unless_present = "members", conflicts_with = "members")]
    pub(crate) table: Option<TableName>,
    /// Watch members join, start and leave, instead of a table
    #[arg(long)]
    pub(crate) members: bool,
    /// Start after this position, instead of now.
    ///
    /// To resume a watch, find its last line with `"more":false`, discard the lines after that line, and give
    /// that line's "position". You then see every change exactly once. To start with the table's present
    /// content, take the "position" of `cluster status --json`, dump the table, and watch from that position.
    ///
    /// Nodes keep a limited history (`history_bytes`). If the position is too old, the command fails, and you
    /// have to read the table again.
    #[arg(long, value_name = "POSITION")]
    pub(crate) from: Option<ClusterPosition>,
    /// Watch only the records with this key, written as for `get`
    #[arg(long, value_name = "KEY", conflicts_with = "members", allow_negative_numbers = true)]
    pub(crate) key: Option<String>,
    /// Watch only keys that begin with this prefix
    #[arg(long, conflicts_with_all = ["key", "members"], allow_negative_numbers = true)]
    pub(crate) prefix: Option<String>,
}
