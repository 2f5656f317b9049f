//! Detects by its broken connection that a leader's process is gone, and starts the election then, not after a
//! timeout.
//!
//! Such an election overrides the leader's lease, so it begins only when a majority of the voters finds the leader
//! gone: a node that cannot reach a leader which others reach must not depose it. And a node becomes a candidate
//! only if none of that majority has a more up-to-date log: each candidacy uses up a term, and takes the votes of
//! that term from a node that could win it.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tabularaft_schema::NodeId;

use super::Replica;
use crate::base::runtime::Boxed;
use crate::base::{logging, runtime};
use crate::raft::{Leadership, RaftHandle};
use crate::rpc::message::{Answer, Call};
use crate::transport::{ConnectError, Lane};
use crate::voters::Voters;

/// How long to try a second connection to the leader: if only the process is dead, its machine refuses at once; a
/// dead machine does not answer.
const REDIAL: Duration = Duration::from_millis(300);
/// How long to wait before checking again a leader that may be running.
const LOOK_AGAIN_MIN: Duration = Duration::from_millis(5);
const LOOK_AGAIN_MAX: Duration = Duration::from_millis(200);
/// Voters start their elections this far apart, in the order of their ids, so that they do not split the vote.
const STAGGER_MS: u64 = 60;
/// The pause before the next candidacy, plus a random time of up to the same length.
const CANDIDACY_MS: u64 = 150;
/// After this many candidacies no majority can be expected, and the election timeout takes over.
const CANDIDACIES_MAX: usize = 8;

pub fn run(replica: Weak<Replica>) -> Boxed<'static, ()> {
    runtime::boxed(async move {
        let parts = replica.upgrade().and_then(|now| Some((now.leadership.clone(), now.raft()?.clone())));
        let Some((mut leadership, raft)) = parts else { return };
        loop {
            let leader = leadership.borrow_and_update().leader();
            let watched = async {
                match &leader {
                    Some((id, address)) => gone(&replica, *id, address).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                // Both arms are cancel-safe: a watch change, and connections that are only watched.
                biased;
                changed = leadership.changed() => if changed.is_err() { return },
                () = watched => {
                    if let Some((id, _)) = leader {
                        elect(&replica, &raft, id).await;
                    }
                    // Success shows as a change of leadership; otherwise the leader is checked again after this pause.
                    runtime::sleep(runtime::ms(100)).await;
                }
            }
        }
    })
}

/// Resolves once the leader's process is known to be gone.
async fn gone(replica: &Weak<Replica>, leader: u64, address: &str) {
    loop {
        let Some(peers) = replica.upgrade().map(|replica| std::sync::Arc::clone(&replica.peers)) else {
            return std::future::pending().await;
        };
        match runtime::within(REDIAL, peers.connect(address, Lane::Raft, Some(leader))).await {
            Some(Ok(connection)) => {
                let _ = connection.closed().await;
            }
            Some(Err(error)) if error.says_process_is_gone() => return,
            // A process that is exiting still accepts connections for a moment, and then breaks them.
            Some(Err(error)) => runtime::sleep(pause_after(&error)).await,
            // It hangs, or is cut off: the election timeout handles that.
            None => runtime::sleep(LOOK_AGAIN_MAX).await,
        }
    }
}

/// How soon to check the leader again after an error that proves neither that it is running nor that it is gone.
fn pause_after(error: &ConnectError) -> Duration {
    match error {
        ConnectError::BackingOff { retry_in, .. } => (*retry_in).clamp(LOOK_AGAIN_MIN, LOOK_AGAIN_MAX),
        _ => LOOK_AGAIN_MIN,
    }
}

async fn elect(replica: &Weak<Replica>, raft: &RaftHandle, gone: u64) {
    let Some(node) = replica.upgrade().map(|replica| replica.node()) else { return };
    let voters = raft.voters();
    if !voters.has(node) {
        return;
    }
    let rank = voters.all().iter().filter(|id| **id != gone).position(|id| *id == node).unwrap_or(0) as u64;
    let mut pause = rank * STAGGER_MS;
    let mut voted = raft.voted();
    for _ in 0..CANDIDACIES_MAX {
        runtime::sleep(runtime::ms(pause)).await;
        if !is_without_leader(replica, gone) {
            return;
        }
        // After a split vote, or one lost to a more up-to-date log, the next candidacy does not wait for the
        // election timeout.
        pause = CANDIDACY_MS + rank * STAGGER_MS + runtime::random_u64() % CANDIDACY_MS;
        let now = raft.voted();
        if std::mem::replace(&mut voted, now) != now && now.1 != node {
            // This node has just voted for another candidate, from which a candidacy of its own would only take
            // votes.
            continue;
        }
        if raft.times.is_electing() || !raft.may_campaign() {
            continue;
        }
        if !can_win(replica, &voters, gone).await {
            logging::debug!(leader = gone, "others do not find the leader gone, or have more of the log");
        } else if !is_without_leader(replica, gone) {
            return;
        } else if let Err(error) = raft.elect_in_place_of_dead_leader().await {
            logging::warn!(%error, "the election did not start");
        } else {
            logging::info!(leader = gone, "the leader's process is gone, an election starts");
        }
    }
}

/// Whether a majority of the voters, this node included, finds the leader's process gone and has no more
/// up-to-date log than this node.
async fn can_win(replica: &Weak<Replica>, voters: &Voters, leader: NodeId) -> bool {
    let Some(replica) = replica.upgrade() else { return false };
    let replica = &*replica;
    let others = voters.all().into_iter().filter(|id| *id != leader && *id != replica.node());
    let mut asked: FuturesUnordered<_> =
        others.map(|id| async move { would_elect(replica, id, leader).await.then_some(id) }).collect();

    let mut agreeing = BTreeSet::from([replica.node()]);
    while !voters.has_majority(|voter| agreeing.contains(&voter)) {
        let Some(answer) = asked.next().await else { return false };
        agreeing.extend(answer);
    }
    true
}

/// Whether this voter would elect this node in place of the leader.
async fn would_elect(replica: &Replica, voter: NodeId, leader: NodeId) -> bool {
    let Some(voter) = replica.peers.member(voter) else { return false };
    let call = Call::IsGone { node: leader };
    let asked = replica.peers.call_until((&voter).into(), &call, runtime::now() + REDIAL * 2);
    match asked.await {
        Ok(Answer::IsGone { gone, last }) => gone && last <= replica.last_position(),
        _ => false,
    }
}

/// Whether the process of this member is known to be gone, and no election to replace it is under way. Answers
/// within `REDIAL`.
pub fn is_gone(replica: &Arc<Replica>, node: NodeId) -> Boxed<'_, bool> {
    runtime::boxed(async move {
        let Some(address) = replica.peers.address_of(node) else { return false };
        let weak = Arc::downgrade(replica);
        let is_gone = runtime::within(REDIAL, gone(&weak, node, &address)).await.is_some();
        is_gone && !replica.raft().is_some_and(|raft| raft.times.is_electing())
    })
}

/// Whether no other node has replaced the leader that is gone.
fn is_without_leader(replica: &Weak<Replica>, gone: u64) -> bool {
    let leadership = replica.upgrade().map(|replica| replica.leadership.borrow().clone());
    match leadership {
        Some(Leadership::Following { leader, .. }) => leader.is_none_or(|(id, _)| id == gone),
        Some(Leadership::Leading { .. }) | None => false,
    }
}
