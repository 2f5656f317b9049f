//! How a joining node holds its tables. The admission sets that for the tables that exist, and the node itself for those
//! that its boot hooks create afterwards.

use std::collections::BTreeMap;

use tabularaft_schema::{CopyMode, SchemaChange, TableName};

use super::last_copy::ask;
use crate::engine::error::JoinError;
use crate::engine::rpc::message::{Answer, Call};
use crate::node::shared::NodeShared;

/// `None`: no copy.
pub(super) type Copies = BTreeMap<TableName, Option<CopyMode>>;

/// What the modules' copy hooks say about this node.
pub(super) fn declared(node: &NodeShared) -> Result<Copies, JoinError> {
    let copies = tabularaft_schema::copy_modules()
        .map_err(|error| JoinError::Hook { hook: "copy".to_owned(), why: error.to_string() })?;
    let skipped = copies.iter().find(|(_, mode)| mode.is_none());
    if let (Some((table, _)), true) = (skipped, node.config.voter) {
        let why =
            format!("a voter holds every table, and the hook skips {table}; set voter = false for this node");
        return Err(JoinError::Hook { hook: "copy".to_owned(), why });
    }
    Ok(copies)
}

/// Takes out the tables that the leader lacks, for which it would refuse the admission. Adds those of the leader's that this
/// node is not to hold.
pub(super) async fn take_unknown(node: &NodeShared, leader: &str, copies: &mut Copies) -> Copies {
    let only = node.membership.held_tables.as_ref();
    if copies.is_empty() && only.is_none() {
        return Copies::new();
    }
    let Ok(Answer::Describe(held)) = ask(node, leader, &Call::Describe).await else {
        return Copies::new();
    };
    let is_held = |name: &TableName| held.tables.iter().any(|table| table.name == name.as_str());
    let (known, unknown) = std::mem::take(copies).into_iter().partition(|(name, _)| is_held(name));
    *copies = known;
    for name in held.tables.iter().filter_map(|table| TableName::new(&table.name).ok()) {
        if only.is_some_and(|only| !super::held_tables::is_held(only, &name)) {
            copies.entry(name).or_insert(None);
        }
    }
    unknown
}

/// The node is a member by now, so a failure does not undo the join.
pub(super) async fn apply(node: &NodeShared, copies: &Copies) {
    for (table, mode) in copies {
        let change = match *mode {
            Some(mode) => SchemaChange::SetCopy { table: table.clone(), node: node.name.clone(), mode },
            None => SchemaChange::DeleteCopy { table: table.clone(), node: node.name.clone() },
        };
        if let Err(error) = node.change_schema(change).await {
            tracing::warn!(%table, %error, "a copy hook had no effect; `store-admin copy-table` changes the copy");
        }
    }
}
