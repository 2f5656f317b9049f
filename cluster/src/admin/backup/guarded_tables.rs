//! The tables that a restore does not simply overwrite. Both the restoring client and the node guard them.

use std::collections::BTreeSet;

use tabularaft_engine::base::text::joined;
use tabularaft_schema::TableName;

use crate::admin::AdminError;

/// The tables in which sharding records who owns each slot.
pub(crate) const SHARD_TABLES: [&str; 5] =
    ["shards.catalog", "shards.directory", "shards.holding", "shards.import", "shards.report"];

/// Adds the reason and the ways out to what a restore would do to a group.
pub(crate) fn group_refusal(problem: &str, group: &BTreeSet<TableName>) -> AdminError {
    AdminError::refused(format!(
        "{problem}: a running program lets the tables {} be restored only together; replace all of them with --replace, \
         choose other tables with --table, or restore beside them with --into T=NEW",
        joined(group, ", ")
    ))
}
