//! The first step of a join: checks whether a node may become a member. Neither side changes its data.

use tabularaft_schema::Fingerprint;

use crate::error::Mismatch;
use crate::membership::reachability::{is_alive, reach};
use crate::replica::Replica;
use crate::rpc::join_check::{CheckReply, CheckRequest};

/// How long a joiner's address is tried.
const REACH_MS: u64 = 5_000;

/// Checks a joiner against this node's cluster.
pub(crate) async fn check_joiner(replica: &Replica, request: &CheckRequest) -> CheckReply {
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
        replica.crash_state.note_gone(lost);
    }
    let mut differences = mismatches(&replica.config.shared(), &request.settings, true);
    let ours = Fingerprint::of_tables(view.schema().tables().map(|table| table.def.as_ref()));
    let ours: Vec<(String, String)> =
        ours.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    differences.extend(mismatches(&ours, &request.tables, false));
    if !differences.is_empty() {
        return CheckReply::Incompatible(differences);
    }
    if let Some((id, member)) = namesake
        && let address = replica.peers.address_of(id).unwrap_or_else(|| member.address.clone())
        && is_alive(replica, id, &address).await
    {
        return CheckReply::NameTaken { by: address };
    }
    let leader = if replica.proves_leadership().await {
        Some((replica.node(), replica.advertise.clone()))
    } else {
        replica.leadership.borrow().leader()
    };
    let Some((_, leader)) = leader else {
        return CheckReply::NotReady("it knows no leader with a majority at the moment".to_owned());
    };
    if let Err(why) = reach(replica, &request.name, &request.address, REACH_MS).await {
        return CheckReply::Unreachable { why };
    }
    CheckReply::Welcome { cluster_id: cluster.id, leader }
}

/// The keys whose values differ between `ours` and `theirs` (the joiner's), from the joiner's point of view. A
/// table that only one side knows is no mismatch; a setting that only one side has is one.
fn mismatches(ours: &[(String, String)], theirs: &[(String, String)], both_must_have: bool) -> Vec<Mismatch> {
    let find = |side: &[(String, String)], key: &str| {
        side.iter().find(|(k, _)| k == key).map(|(_, value)| value.clone())
    };
    let keys: std::collections::BTreeSet<&String> = ours.iter().chain(theirs).map(|(key, _)| key).collect();
    let differing = keys.into_iter().filter_map(|key| {
        let (our, their) = (find(ours, key), find(theirs, key));
        let contradicts = our != their && (both_must_have || (our.is_some() && their.is_some()));
        contradicts.then(|| Mismatch { key: key.clone(), ours: their, theirs: our })
    });
    differing.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn every_differing_setting_is_named_with_both_values() {
        let found = mismatches(&pairs(&[("a", "1"), ("b", "2")]), &pairs(&[("a", "1"), ("b", "3")]), true);
        let expected =
            Mismatch { key: "b".to_owned(), ours: Some("3".to_owned()), theirs: Some("2".to_owned()) };
        assert_eq!(found, vec![expected]);
    }

    #[test]
    fn a_table_that_only_one_side_declares_is_no_contradiction() {
        assert!(mismatches(&pairs(&[("t", "1")]), &[], false).is_empty());
        assert_eq!(mismatches(&pairs(&[("t", "1")]), &[], true).len(), 1);
    }
}
