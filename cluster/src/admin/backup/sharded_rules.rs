//! The rules of a restore, for `tabularaft-shards`, which writes the records itself. Not public API.

use std::collections::BTreeMap;

use tabularaft_schema::TableName;

use super::expiry_rules::ExpiryRules;
pub use super::expiry_rules::{DroppedRules, FullDefinition};
use super::new_table::NewTable;
use super::warnings;
pub use super::warnings::ABSENT_ARE_UNCOUNTED;
pub use crate::admin::protocol::restore_request::TableFacts;
use crate::admin::protocol::{AdminRequest, RestoreRequest};
use crate::admin::{AdminClient, AdminError};

/// Which expiry rules a table gets that a restore creates.
#[derive(Debug, Clone)]
pub enum RestoredExpiry {
    /// The rules of the backup.
    AsSaved,
    /// No rule.
    None,
    /// The backup's table was dropped.
    AfterDrop(DroppedRules),
}

/// The definition in which a missing table is created, with the warnings about its expiry.
#[must_use]
pub fn created_table(saved: FullDefinition, expiry: RestoredExpiry) -> (FullDefinition, Vec<String>) {
    let rules = match expiry {
        RestoredExpiry::AsSaved => None,
        RestoredExpiry::None => Some(ExpiryRules::none(&saved)),
        RestoredExpiry::AfterDrop(dropped) => Some(ExpiryRules::without_table(&saved, &[], &dropped)),
    };
    let table = NewTable::new(saved, rules, &[]);
    let warnings = warnings::of_created_table(&table);
    (table.result, warnings)
}

/// The warnings about the expiry of records that are written to an existing table. Fails if that expiry is not wanted.
pub fn existing_table(live: &FullDefinition, no_expiry: bool) -> Result<Vec<String>, AdminError> {
    if no_expiry {
        live.require_no_expiry()?;
    }
    Ok(warnings::rules_in_force(live, "table's"))
}

/// What the cluster knows about tables of these names, beyond their definitions.
///
/// # Cancel safety
/// Safe: dropping the future changes nothing.
pub async fn table_facts(
    client: &AdminClient,
    tables: Vec<TableName>,
) -> Result<BTreeMap<TableName, TableFacts>, AdminError> {
    client.ask_for_json(&AdminRequest::Restore(RestoreRequest::Facts(tables))).await
}
