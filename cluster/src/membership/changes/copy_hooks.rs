//! How a joining node holds its tables. The admission sets that for the tables that exist, and the node itself for those
//! that its boot hooks create afterwards.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft_engine::error::JoinError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, SchemaChange, TableName};

use super::last_copy::ask;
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

/// What a node asks the leader for about its copies.
#[derive(Default)]
pub(super) struct WantedCopies {
    /// For the tables that the cluster has.
    pub(super) at_admission: Copies,
    /// For the tables that the cluster lacks, for which the leader would refuse the admission.
    pub(super) later: Copies,
}

impl WantedCopies {
    /// Compares what the hooks have `declared` with the tables of the leader, or else with those of the peer of the join,
    /// which may still name a leader that has just stopped.
    pub(super) async fn at(node: &NodeShared, leader: &str, peer: &str, declared: Copies) -> Self {
        if declared.is_empty() {
            return Self::default();
        }
        for member in std::iter::once(leader).chain((peer != leader).then_some(peer)) {
            let Ok(Answer::Describe(theirs)) = ask(node, member, &Call::Describe).await else { continue };
            let names: BTreeSet<_> =
                theirs.tables.iter().filter_map(|table| TableName::new(&table.name).ok()).lean_collect();
            let (at_admission, later) = declared.into_iter().partition(|(name, _)| names.contains(name));
            return Self { at_admission, later };
        }
        Self { at_admission: declared, ..Self::default() }
    }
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
