//! What the commands that read or save records have in common: the result is current and complete, or the command fails.

use tabularaft::BackupOptions;
use tabularaft::admin::AdminClient;
use tabularaft::admin::protocol::ReadMode;
use tabularaft::error::BackupFailure;
use tabularaft::schema::__private::shard_tables::{CATALOG, HOLDING};

use crate::args::ExtentFlag;
use crate::failure::{Failure, Outcome};
use crate::node_records::with_way_to_read;

/// Refuses to save all tables of a home or a shard, because the file would look complete. A local read is an emergency save.
pub(super) async fn check_extent(
    client: &AdminClient,
    options: &BackupOptions,
    extent: ExtentFlag,
) -> Outcome {
    if extent.this_cluster_only || !options.tables.is_empty() || options.read == ReadMode::Local {
        return Ok(());
    }
    let tables = client.tables().await?;
    let is_in_use = |name: &str| tables.iter().any(|table| table.name == name && table.records != Some(0));
    let role = match (is_in_use(CATALOG), is_in_use(HOLDING)) {
        (true, _) => "the home of shards",
        (false, true) => "a shard",
        (false, false) => return Ok(()),
    };

    Err(Failure::new(format_args!(
        "this cluster is {role}, so its tables lack the records of the other shards; `store-admin shards backup FOLDER` \
         at the home saves all sharded tables, and --this-cluster-only saves the tables of this cluster alone"
    )))
}

/// The failure of a backup that was taken with this freshness.
pub(super) fn failure_of_backup(failure: BackupFailure, read: ReadMode) -> Failure {
    match failure {
        BackupFailure::Node(error) => with_way_to_read(error, read).into(),
        other => Failure::of(&other),
    }
}
