//! How a node rejoins after a crash of its machine.
//!
//! A crash of the machine may lose entries of ram tables that the node acknowledged before they were on disk. If
//! the node then voted as before, it could help to elect a leader that lacks them:
//!
//! ```text
//! unsafe: n1, n2 hold entry 7 (n3 not yet) -> n1's machine crashes, forgets 7 -> n1 votes for n3 -> 7 is lost
//! safe:   ... -> n1 does not vote, rejoins under a new id -> only n2 can be elected -> 7 is there
//! ```
//!
//! The nodes start again together only if no majority without such a loss is left (`crash_rejoin_decision`), and
//! only once all voters are present: the most up-to-date log has everything that was synced, and everything that
//! any other log has. So nodes with shorter logs vote, but do not campaign until there has been a leader.
//!
//! If the leader of the other voters commits nothing, this node follows that leader under its old id (`stalled_leader`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Instant;

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::client::Callee;
use tabularaft_engine::rpc::message::{Answer, Call, Electorate, Presence};
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::Position;

use super::crash_rejoin_decision::{Heard, Verdict, as_voter, lagging_majority, verdict};
use super::history::other_leader::allows_election;
use super::incarnation_check::passes_before_rejoin;
use super::rejoin_attempt::rejoin_later;
use super::stalled_leader::{self, MajorityProgress, MajorityState};
use crate::node::shared::NodeShared;

pub(super) const ASK_EVERY_MS: u64 = 300;
const ANSWER_MS: u64 = 1_000;
/// How long a rejoining node waits for other nodes to begin copying the tables that they lack.
const COPY_BEGINS_MS: u64 = 5_000;

/// Asks the other voters until it is clear how this node may rejoin.
pub(crate) async fn resolve(node: Weak<NodeShared>, replica: Weak<Replica>) {
    let mut copying = Copying::default();
    let mut progress = MajorityProgress::default();
    loop {
        let (Some(node), Some(now)) = (node.upgrade(), replica.upgrade()) else { return };
        let heard = ask(&now).await;
        let majority = progress.observe(&now, lagging_majority(now.node(), &heard));
        if let MajorityState::Stalled(stalled) = &majority
            && passes_before_rejoin(&node, &now, &stalled.leader).await
        {
            return stalled_leader::follow(node, now, stalled.others_last).await;
        }

        match verdict(now.node(), &heard) {
            Verdict::StartTogether { .. } if !passes_longer_logs(&node, &now, &heard).await => {}
            Verdict::StartTogether { others_last } => {
                node.storage.clear_crash();
                start_together(node, &now, others_last).await;
                return;
            }
            // A rejoin needs a commit. A failed attempt would restart the replica, and with it the watch on the majority.
            Verdict::Rejoin(_) if !matches!(majority, MajorityState::Working) => {}
            // The rejoin discards the ram tables of this replica, so nodes that have just started copy them first.
            Verdict::Rejoin(peer) if copying.is_awaited(&now, &peer).await => {}
            Verdict::Rejoin(peer) if !passes_before_rejoin(&node, &now, &peer).await => {}
            Verdict::Rejoin(peer) => {
                // The rejoin stops this replica and with it this task, so it runs in a task of its own. It may be
                // rejected before it has changed anything, so this task continues until it is stopped.
                rejoin_later(&node, peer);
            }
            Verdict::Wait => {}
        }
        drop((node, now));
        runtime::sleep(runtime::ms(ASK_EVERY_MS)).await;
    }
}

/// Tracks what other nodes have yet to copy from this one before it rejoins.
#[derive(Default)]
struct Copying {
    /// If no copy has begun by this time, the node rejoins without waiting for one.
    begins_by: Option<Instant>,
}

impl Copying {
    /// Whether the leader is still loading a table that this node holds, perhaps as the only one.
    async fn is_awaited(&mut self, replica: &Replica, leader: &str) -> bool {
        let begins_by = *self.begins_by.get_or_insert_with(|| runtime::now() + runtime::ms(COPY_BEGINS_MS));
        if runtime::now() >= begins_by && !replica.sources.are_in_use() {
            return false;
        }
        let described =
            replica.peers.call_within(leader, &Call::Describe, replica.config.patience_ms(ANSWER_MS)).await;
        let Ok(Answer::Describe(described)) = described else { return false };
        let view = replica.store.view();
        let is_here = |table: TableId| view.table(table).is_some_and(|copy| copy.is_ready());
        described.tables.iter().any(|table| table.loading && is_here(table.id))
    }
}

/// False if a peer's longer log proves that this node is a sole voter on old files, or if such a peer does not answer.
async fn passes_longer_logs(node: &Arc<NodeShared>, replica: &Replica, heard: &Heard) -> bool {
    for (address, presence) in heard.present.values() {
        if presence.last > replica.last_position() && !allows_election(node, address).await {
            return false;
        }
    }
    true
}

async fn start_together(node: Arc<NodeShared>, replica: &Arc<Replica>, others_last: Option<Position>) {
    let own_last = replica.last_position();
    // A sole voter has synced each committed entry itself, and gives no other node a vote.
    let is_most_up_to_date = own_last >= others_last || replica.is_sole_voter();
    tracing::info!(
        is_most_up_to_date,
        "all voters are present after a crash of the machines, they start again together"
    );
    let started = node.start_raft(replica, is_most_up_to_date).await;
    // An election may take long: this task must not keep a node alive that is no longer used.
    drop(node);
    if let Err(error) = started {
        tracing::error!(%error, "raft did not start");
        return;
    }
    replica.announce();
    // A leader named on disk proves nothing. An applied entry beyond this node's own log comes from a new leader.
    let mut applied = replica.applied.clone();
    let has_leader =
        applied.wait_for(|applied| *applied > own_last.map_or(0, |last| last.index)).await.is_ok();
    let Some(raft) = replica.raft().filter(|_| has_leader) else { return };
    raft.campaigns(true);

    // If this node still counted as crashed, the next crash of a single voter would pass for the crash of a majority.
    while replica.last_position() < others_last {
        if applied.changed().await.is_err() {
            return;
        }
    }
    if !simulation::has(Mutation::CrashedVoterTrusted) {
        replica.findings.note_recovery();
    }
}

/// Asks the voters that this node knows, and then all other nodes whose addresses it has.
pub(super) async fn ask(replica: &Replica) -> Heard {
    let mut heard = Heard { electorates: vec![replica.electorate()], ..Heard::default() };
    let mut asked = BTreeSet::from([replica.node()]);
    let voters = replica.stored_voters.get().map(|remembered| remembered.voters.clone()).unwrap_or_default();
    ask_voters(replica, voters, &mut asked, &mut heard).await;

    // A voter that has lost its data may have asked any member for a new id, also one without a vote.
    let others = replica.peers.addresses().into_iter().filter(|known| !asked.contains(&known.node));
    let asking = others.map(|known| account(replica, known.node, known.address));
    let mut leaders = BTreeMap::new();
    for Account { presence, .. } in join_all(asking).await.into_iter().flatten() {
        leaders.extend(presence.leader);
        heard.electorates.push(Electorate { gone: presence.electorate.gone, ..Electorate::default() });
    }

    // The voters that this node knows may all have been replaced. If they suffice for a decision, no other node has a
    // say: a sole voter must not give up its writes for the leader of another history.
    if verdict(replica.node(), &heard) == Verdict::Wait {
        ask_voters(replica, leaders, &mut asked, &mut heard).await;
    }
    heard
}

/// Asks these voters, then those that their answers name: other nodes may have become voters, or the leader, since
/// this node's last contact with the cluster.
async fn ask_voters(
    replica: &Replica,
    mut to_ask: BTreeMap<NodeId, String>,
    asked: &mut BTreeSet<NodeId>,
    heard: &mut Heard,
) {
    loop {
        to_ask.retain(|id, _| asked.insert(*id));
        if to_ask.is_empty() {
            return;
        }
        let asking = to_ask.into_iter().map(|(id, address)| account(replica, id, address));
        let accounts = join_all(asking).await;
        to_ask = BTreeMap::new();
        for Account { id, address, presence, is_of_member } in accounts.into_iter().flatten() {
            let electorate = presence.electorate.clone();
            to_ask.extend(presence.leader.clone());
            to_ask.extend(electorate.sets.iter().flatten().map(|(id, address)| (*id, address.clone())));
            if !presence.crashed {
                heard.sound.push(electorate.clone());
            }
            if is_of_member {
                heard.present.insert(id, (address, as_voter(id, presence)));
            }
            heard.electorates.push(electorate);
        }
    }
}

/// What a node at the member's address reports about itself.
struct Account {
    id: NodeId,
    address: String,
    presence: Presence,
    /// The node has the member's id or name. Any other node may only have taken over the address.
    is_of_member: bool,
}

/// `None` if the node knows no voters: it is still starting.
async fn account(replica: &Replica, id: NodeId, address: String) -> Option<Account> {
    let member = replica.peers.member(id);
    let address = replica.peers.address_of(id).unwrap_or(address);
    let callee = member.as_ref().map_or((&address).into(), |member| Callee::member(&member.name, &address));

    let presence = replica.peers.presence_at(callee, replica.config.patience_ms(ANSWER_MS)).await?;
    let is_of_member = member.is_some() || presence.node == id;
    (!presence.electorate.sets.is_empty()).then_some(Account { id, address, presence, is_of_member })
}
