//! How a joining node holds its tables. The admission sets that for the tables that exist, and the node itself for those
//! that its boot hooks create afterwards.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft_engine::error::JoinError;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{CopyMode, SchemaChange, TableName};
use tabularaft_store::feature_level;

use super::join_request::unreachable;
use super::last_copy::ask;
use crate::membership::roster::details::Reported;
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
    /// The node's `hold_only` list, if the cluster stores such lists.
    pub(super) hold_only: Option<BTreeSet<TableName>>,
}

impl WantedCopies {
    /// Compares what the hooks have `declared`, and the node's list, with the tables of the leader.
    pub(super) async fn at(node: &NodeShared, leader: &str, declared: Copies) -> Result<Self, JoinError> {
        let list = node.membership.held_tables.as_ref();
        if declared.is_empty() && list.is_none() {
            return Ok(Self::default());
        }
        let asking_level =
            async { if list.is_some() { stores_lists(node, leader).await } else { Ok(false) } };
        let (description, stores_lists) = tokio::join!(ask(node, leader, &Call::Describe), asking_level);
        let Ok(Answer::Describe(theirs)) = description else {
            return match list {
                // The node would load every table.
                Some(_) => Err(JoinError::NotReady(format!("{leader} does not say which tables it has"))),
                None => Ok(Self { at_admission: declared, ..Self::default() }),
            };
        };

        let names: BTreeSet<_> =
            theirs.tables.iter().filter_map(|table| TableName::new(&table.name).ok()).lean_collect();
        let (at_admission, later) = declared.into_iter().partition(|(name, _)| names.contains(name));
        let mut wanted = Self { at_admission, later, hold_only: None };

        let Some(list) = list else { return Ok(wanted) };
        if stores_lists? {
            wanted.hold_only = Some(list.clone());
        } else {
            let unlisted =
                names.into_iter().filter(|name| !list.contains(name) && name.check_not_reserved().is_ok());
            wanted.at_admission.extend(unlisted.map(|name| (name, None)));
        }
        Ok(wanted)
    }
}

async fn stores_lists(node: &NodeShared, leader: &str) -> Result<bool, JoinError> {
    let answer = ask(node, leader, &Call::Details).await.map_err(|error| unreachable(leader, error))?;
    says_it_stores_lists(answer)
        .ok_or_else(|| JoinError::NotReady(format!("{leader} is stopping or starting")))
}

/// `None` from a node that runs no replica at the moment, and so does not know its cluster's feature level. Taking that
/// node for an older release would admit the joiner without its list, and the joiner would load every table.
fn says_it_stores_lists(answer: Answer) -> Option<bool> {
    let Answer::Details { of, json } = answer else { return Some(false) };
    let reported = serde_json::from_str::<Reported>(&json);

    of.map(|_| reported.is_ok_and(|its| its.cluster_level >= Some(feature_level::HOLD_ONLY)))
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

#[cfg(test)]
mod tests {
    use tabularaft_store::Incarnation;

    use super::*;

    #[test]
    fn a_node_without_a_replica_is_not_taken_for_an_older_release() {
        let without_level = |of| Answer::Details { of, json: "{}".to_owned() };

        assert_eq!(says_it_stores_lists(without_level(None)), None);
        assert_eq!(says_it_stores_lists(without_level(Some(Incarnation { node: 1, start: 1 }))), Some(false));
        assert_eq!(says_it_stores_lists(Answer::Failed("unknown call".to_owned())), Some(false));
    }
}
