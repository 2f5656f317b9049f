//! The tables that a restore does not simply overwrite. Both the restoring client and the node guard them.

use std::collections::BTreeSet;

use tabularaft_engine::base::text::joined;
use tabularaft_schema::TableName;

use crate::admin::AdminError;

/// Adds the reason and the ways out to what a restore would do to a group.
pub(crate) fn group_refusal(problem: &str, group: &BTreeSet<TableName>) -> AdminError {
    AdminError::refused(format!(
        "{problem}: a running program lets the tables {} be restored only together; replace all of them with --replace, \
         choose other tables with --table, or restore beside them with --into T=NEW",
        joined(group, ", ")
    ))
}
