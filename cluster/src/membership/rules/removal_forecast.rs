//! Gives the rule for removals the facts that the status has gathered, so that the advice names no refused command.

use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::RemovalReason;

use super::cluster_facts::{ClusterFacts, MemberFacts};
use super::removal::{self, Decision, Departure, RemovalFacts, Seat, TableCopies, VoteFacts};

/// What the leader would decide, as far as the asked node can tell.
pub(super) fn predict(facts: &ClusterFacts, going: NodeId, departure: Departure) -> Decision {
    removal::decide(&removal_facts(facts, going, departure))
}

/// The tables that a forced removal may leave on no disk, or without a copy.
pub(super) fn tables_given_up_with(facts: &ClusterFacts, going: NodeId) -> Vec<TableId> {
    let forced = Departure::Removal(RemovalReason::Operator, RemoveOptions { live: true, force: true });

    // The tables do not depend on the votes, which may be refused for the moment.
    match removal::decide(&RemovalFacts { seat: Some(Seat::Learner), ..removal_facts(facts, going, forced) })
    {
        Decision::Granted(grant) => grant.tables_at_risk,
        Decision::Ask(_) | Decision::Refused(_) => Vec::new(),
    }
}

fn removal_facts(facts: &ClusterFacts, going: NodeId, departure: Departure) -> RemovalFacts {
    let ids = |counts: &dyn Fn(&MemberFacts) -> bool| {
        facts.members.iter().filter(|it| counts(it)).map(|it| it.node).lean_collect()
    };
    let votes = || VoteFacts {
        voters: facts.voters.clone(),
        candidates: facts.candidates(),
        voters_max: facts.voters_max,
        agreeing: ids(&|it| it.takes_entries() || it.may_answer_leader),
        running: ids(&MemberFacts::runs),
        disc_holders: ids(&|it| facts.votes(it.node) && facts.may_have_disk_copy(it.node)),
    };
    let tables = facts.restorable_tables().map(|(table, its)| TableCopies {
        table,
        is_system: false,
        copies: its.copies.clone(),
    });

    RemovalFacts {
        runs: Some(facts.members.iter().any(|it| it.node == going && it.may_answer_leader)),
        tables: Some(tables.collect()),
        seat: Some(if facts.votes(going) { Seat::Voter(votes()) } else { Seat::Learner }),
        ..RemovalFacts::new(going, departure)
    }
}
