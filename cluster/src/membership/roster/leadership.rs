//! Hands the leadership to another voter.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use litemap::LiteMap;
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::config::membership::MembershipConfig;
use tabularaft_engine::error::MembershipError;
use tabularaft_engine::raft::Leadership;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::NodeId;
use tabularaft_store::Member;

use super::details;
use crate::membership::changes::leader_answer::not_leader;
use crate::membership::changes::presence::presence_of;
use crate::membership::standing::removal_watch::other_members;

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the choice of a successor waits for the voters' reports. A leader that stops has one second in all.
const REPORT_MS: u64 = 250;
const HEARING_PAUSE: Duration = Duration::from_millis(10);

/// Whether a member may lead, is in `leader_zone`, and has `leader_role`.
pub(super) type Rank = (bool, bool, bool);

/// Whether a voter is fit to lead, and the score of its functions.
type Ability = (bool, (Reverse<usize>, usize));

/// Returns once `to` leads; without it, once there was an election.
pub(crate) fn request(replica: &Replica, to: Option<NodeId>) -> BoxFuture<'_, Result<(), MembershipError>> {
    Box::pin(async move {
        replica
            .catch_up()
            .await
            .ok_or_else(|| MembershipError::Refused("this node has no contact with a quorum".to_owned()))?;
        let term = replica.term();
        let call = Call::TransferLeader { term, to };
        replica
            .leader()
            .call(&call, &other_members(replica), replica.config.patience(TRANSFER_TIMEOUT))
            .await?;

        // The successor's answer can overtake its first report of a majority. Until that report, the status and
        // `Node::leader` name the former leader, or none. The transfer has happened also if no report arrives.
        let deadline = runtime::after(runtime::ms(replica.config.election_ms));
        while !hears_successor(replica, term, to) && runtime::now() < deadline {
            runtime::sleep(HEARING_PAUSE).await;
        }
        Ok(())
    })
}

/// Whether the leader that this node names is `to`, or was elected after `asked_term`.
fn hears_successor(replica: &Replica, asked_term: u64, to: Option<NodeId>) -> bool {
    let (leader, term) = match *replica.leadership.borrow() {
        Leadership::Leading { term } => (replica.node(), term),
        Leadership::Following { leader: Some((leader, _)), term } => (leader, term),
        Leadership::Following { leader: None, .. } => return false,
    };
    (term > asked_term || to == Some(leader)) && replica.hearing().leader(replica.node()) == Some(leader)
}

/// The leader's side of [`request`]. The caller repeats it at the next leader, which confirms it. Only the
/// leader of `term` hands over, or two requests could pass the leadership back and forth.
pub(crate) async fn answer(replica: &Replica, term: u64, to: Option<NodeId>) -> Answer {
    if !replica.is_leading() {
        return not_leader(replica);
    }
    let is_later = replica.term() > term;
    if to.map_or(is_later, |to| to == replica.node()) {
        return Answer::Done;
    }
    if is_later {
        return Answer::Failed(format!("{} was elected meanwhile; try again", replica.name));
    }
    if hand_over(replica, |node, _| to.is_none_or(|to| to == node)).await {
        return not_leader(replica);
    }
    let who = if to.is_some() { "that node cannot" } else { "no other node can" };
    Answer::Failed(format!(
        "{who} lead: the leader must be a running voter that has an up-to-date log and is not draining; see \
         `store-admin cluster status`"
    ))
}

/// How well a member suits as the leader; more is better.
pub(super) fn rank(config: &MembershipConfig, member: &Member) -> Rank {
    let is_in_zone = config.leader_zone.is_some() && member.zone() == config.leader_zone.as_deref();
    let has_role = config.leader_role.as_ref().is_some_and(|role| member.roles().contains(role));
    (is_eligible(member), is_in_zone, has_role)
}

pub(super) fn is_eligible(member: &Member) -> bool {
    member.status.is_active() && !member.draining
}

/// Hands over to the best of the wanted voters: a ready one, then by its functions, then by its rank. False: none of
/// them can lead.
pub(crate) async fn hand_over(replica: &Replica, is_wanted: impl Fn(NodeId, &Member) -> bool) -> bool {
    let Some(raft) = replica.raft() else { return false };
    let (system, voters) = (Arc::clone(replica.store.view().system()), raft.membership().voters);
    let mut others: Vec<_> = system.members.iter().filter(|(node, _)| **node != replica.node()).collect();
    others.retain(|(node, member)| voters.contains(node) && is_eligible(member) && is_wanted(**node, member));

    let candidates: Vec<NodeId> = others.iter().map(|(node, _)| **node).collect();
    let abilities = if candidates.len() > 1 { abilities(replica, &candidates).await } else { LiteMap::new() };
    others.lean_sort_by_key(|(node, member)| {
        (
            abilities.get(*node).copied(),
            rank(&replica.config.membership, member),
            raft.acknowledged_by(**node),
        )
    });

    while let Some((&node, member)) = others.pop() {
        let presence = presence_of(replica, node, &member.address).await;
        if presence.is_some_and(|presence| presence.can_vote())
            && raft.has_newest_log(node, &replica.config).await
        {
            let _no_change_of_voters = replica.membership.lock().await;
            // It may have lost its vote since. The only voter would then wait forever for it, and refuse all writes.
            if !raft.membership().voters.contains(&node) {
                simulation::mark!("successor that has lost its vote");
                continue;
            }
            replica.hand_over_to(raft, node).await;
            return true;
        }
    }
    false
}

/// The abilities of those voters that answer in time.
async fn abilities(replica: &Replica, voters: &[NodeId]) -> LiteMap<NodeId, Ability> {
    let within_ms = replica.config.patience_ms(REPORT_MS);
    let members = replica.peers.members().into_iter().filter(|member| voters.contains(&member.id));
    let asked = members.map(|member| {
        runtime::within(runtime::ms(within_ms), async move {
            let node = member.id;
            let reported = details::of_other(replica, member, within_ms).await;
            let functions = reported.functions.as_ref()?;
            Some((node, (reported.is_fit_to_lead(), functions.score())))
        })
    });
    join_all(asked).await.into_iter().flatten().flatten().lean_collect()
}
