//! The first step of a join: checks whether a node may become a member. Neither side changes its data.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft_engine::error::Mismatch;
use tabularaft_engine::raft::Hearing;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::join_check::{CheckAnswer, CheckReply, CheckRequest};
use tabularaft_engine::rpc::message::Answer;
use tabularaft_schema::__private::{Declaration, Property};
use tabularaft_schema::{Fingerprint, Layout, TableDef};
use tabularaft_store::View;

use crate::data::ddl::wanted;
use crate::membership::changes::join_checks::{FEATURE_LEVEL, reaches_level};
use crate::membership::changes::presence::{is_alive, namesake_answers, reach};
use crate::node::shared::NodeShared;

/// How long a joiner's address is tried.
const REACH_MS: u64 = 5_000;
/// The beginning of the key of a record type.
const DECLARATION: &str = "declaration of ";

/// Checks a joiner against this node's cluster.
pub(crate) async fn check_joiner(node: &NodeShared, replica: &Replica, request: &CheckRequest) -> Answer {
    let reply = if node.config.is_singleton() {
        CheckReply::Singleton
    } else if node.storage.identity().is_some_and(|identity| identity.founding) {
        CheckReply::NotReady("it is still founding its cluster".to_owned())
    } else {
        reply(replica, request).await
    };
    let (settings, rejected) =
        (node.membership.join_checks.values(), node.membership.join_checks.rejected(&request.settings));
    Answer::JoinCheck(Box::new(CheckAnswer { reply, settings, rejected }))
}

async fn reply(replica: &Replica, request: &CheckRequest) -> CheckReply {
    let view = replica.store.view();
    let system = view.system();
    let Some(cluster) = system.cluster.as_ref() else {
        return CheckReply::NotReady("it has not founded or joined a cluster yet".to_owned());
    };
    if request.name == replica.name && request.address == replica.advertise {
        return CheckReply::Yourself;
    }
    let own_id = request.member_of.filter(|(id, _)| *id == cluster.id).map(|(_, node)| node);
    // A node that was removed may not know it yet.
    if !request.rejoins && own_id.is_some_and(|node| system.removal(node).is_none()) {
        return CheckReply::AlreadyMember { members: system.members.len() };
    }
    let namesake = system.member_named(&request.name).filter(|(id, _)| Some(*id) != own_id);
    // A joiner at this member's address without the member's id has lost that id, which may still be a voter's.
    if let Some((lost, _)) = namesake.filter(|(_, member)| member.address == request.address) {
        replica.lost_members.lock().insert(lost);
    }
    let ours = Fingerprint::of_tables(view.schema().tables().map(|table| table.def.as_ref()));
    let mut differences = mismatches(ours.pairs().collect(), &request.tables);
    compare_record_types(&view, &request.tables, &mut differences);
    let understood = request.settings.get(FEATURE_LEVEL);
    if !reaches_level(understood.map(String::as_str), system.feature_level()) {
        let theirs = Some(format!("{} (upgrade the joining node)", system.feature_level()));
        differences.push(Mismatch { key: FEATURE_LEVEL.to_owned(), ours: understood.cloned(), theirs });
    }
    if !differences.is_empty() {
        return CheckReply::Incompatible(differences);
    }
    if let Some((id, member)) = namesake
        && let address = replica.peers.address_of(id).unwrap_or_else(|| member.address.clone())
        && is_alive(replica, id, &address).await
    {
        return CheckReply::NameTaken { by: address };
    }
    if replica.is_shutting_down() && !request.rejoins && namesake.is_none() {
        return CheckReply::NotReady("it is prepared for a shutdown; restart its nodes".to_owned());
    }
    let leader = if replica.proves_leadership().await {
        Some((replica.node(), replica.advertise.clone()))
    } else {
        // A follower remembers a leader that has fallen silent.
        let is_heard = !matches!(replica.hearing(), Hearing::Silence);
        replica.leadership.borrow().leader().filter(|_| is_heard)
    };
    let Some((_, leader)) = leader else {
        return CheckReply::NotReady("it knows no leader with a majority at the moment; `store-admin cluster status` there names the way out".to_owned());
    };
    match reach(replica, &request.name, &request.address, replica.config.patience_ms(REACH_MS)).await {
        Err(why) => CheckReply::Unreachable { why },
        Ok(Some(found)) if request.member_of.is_none_or(|(_, id)| id != found) => {
            CheckReply::Unreachable { why: namesake_answers(&request.name) }
        }
        Ok(_) => CheckReply::Welcome { cluster_id: cluster.id, leader },
    }
}

/// A record type as a pair beside the fingerprint.
pub(super) fn record_type_pair(own: &Declaration) -> (String, String) {
    (format!("{DECLARATION}{}", own.def.name), serde_json::json!([own.def, own.declared]).to_string())
}

/// The joiner may have other records than a table, if the table can be expanded or migrated for them.
fn compare_record_types(view: &View, joiner: &[(String, String)], differences: &mut Vec<Mismatch>) {
    for (_, json) in joiner.iter().filter(|(key, _)| key.starts_with(DECLARATION)) {
        let Ok((def, layout)) = serde_json::from_str::<(TableDef, Arc<Layout>)>(json) else { continue };
        let present = view.schema().table(def.name.as_str()).map(|table| view.schema().layout(table));
        let of_table = format!("table {}: ", def.name);
        match wanted::missing(view, &def, Some(&layout)) {
            Err(why) if !present.is_some_and(|present| present.awaits_migration(&layout)) => {
                let ours = Some(format!("version {}", layout.version()));
                differences.push(Mismatch { key: format!("{of_table}record type"), ours, theirs: Some(why) });
            }
            _ => differences.retain(|difference| {
                difference
                    .key
                    .strip_prefix(&of_table)
                    .and_then(Property::named)
                    .is_none_or(|it| it == Property::Kind)
            }),
        }
    }
}

/// The tables that both sides know and define differently, from the joiner's point of view.
fn mismatches(cluster: BTreeMap<&str, &str>, joiner: &[(String, String)]) -> Vec<Mismatch> {
    let differing = joiner.iter().filter_map(|(key, value)| {
        let theirs = cluster.get(key.as_str()).filter(|theirs| **theirs != value)?;
        Some(Mismatch { key: key.clone(), ours: Some(value.clone()), theirs: Some(theirs.to_string()) })
    });
    differing.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_that_differs_is_named_with_both_values_and_one_that_only_one_side_has_is_not() {
        let joiner =
            [("a", "1"), ("b", "3"), ("d", "1")].map(|(key, value)| (key.to_owned(), value.to_owned()));
        let found = mismatches(BTreeMap::from([("a", "1"), ("b", "2"), ("c", "1")]), &joiner);
        assert_eq!(found, [Mismatch { key: "b".into(), ours: Some("3".into()), theirs: Some("2".into()) }]);
    }
}
