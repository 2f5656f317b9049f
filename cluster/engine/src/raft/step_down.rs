//! A leader's timer: the leader sends heartbeats, and steps down when no majority answers them.
//!
//! This module sends the heartbeats in place of openraft, because the pacing of learners has to tell periodic
//! heartbeats from those of linearizable reads.
//!
//! Followers that hear from a leader do not start an election, whether it can commit or not. One of them may be
//! the only node that could commit:
//!
//! ```text
//! links are left from n2 to each other node, and n1 leads
//! unsafe: n1 -> n2 heartbeats continue -> n2 does not stand, n3, n4 and n5 reach no majority -> no write while the cut lasts
//! safe:   n1 hears one of four      -> n1 steps down, n2 hears no leader                  -> n2 is elected
//! ```
//!
//! openraft lets such a leader keep its term, and only rejects its proposals. So the leader acts as if another
//! node had asked for its vote in the next term: it votes for the voter that it heard from last. No other node can
//! get that vote, so it does no harm if that voter never becomes a candidate; and this node becomes a candidate
//! again when it can reach a majority.

use std::time::{Duration, Instant};

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::impls::leader_id_std::LeaderId;
use openraft::raft::VoteRequest;
use tabularaft_store::Position;

use super::handle::{RaftError, RaftHandle};
use super::role_watch::RoleWatch;
use super::types::{TypeConfig, Vote, log_id};
use crate::base::runtime::Boxed;
use crate::base::{logging, runtime, simulation};
use crate::config::node::NodeConfig;
use crate::voters::Voters;

/// Runs until openraft stops. A leader without other nodes sends no heartbeats.
pub fn run(raft: RaftHandle, config: NodeConfig) -> Boxed<'static, ()> {
    runtime::boxed(async move {
        let (timeout, look_every) = (runtime::ms(config.election_ms), runtime::ms(config.heartbeat_ms));
        let mut role = RoleWatch::new(&raft.raft);
        loop {
            let led_term = role.look(|role| {
                let has_others = role.membership_config.membership().nodes().count() > 1;
                (role.state.is_leader() && has_others).then_some(role.vote.leader_id.term)
            });
            let continues = match led_term {
                Some(term) => tokio::select! {
                    // Both arms may be dropped. Asking the voters must not delay a heartbeat.
                    biased;
                    led = lead(&raft, term, timeout, look_every) => led.is_ok(),
                    never = raft.give_way_when_stalled(&config) => match never {},
                },
                None => role.changed().await.is_ok(),
            };
            if !continues {
                return;
            }
        }
    })
}

/// Returns once this node no longer leads other nodes in the term, or openraft has stopped.
async fn lead(
    raft: &RaftHandle,
    term: u64,
    timeout: Duration,
    look_every: Duration,
) -> Result<(), Fatal<TypeConfig>> {
    let began = runtime::now();
    // A process that was paused hears from its followers at the next heartbeat, so one missed check is not enough.
    let mut missed_before = false;
    loop {
        raft.pacing.beat();
        raft.log.around(raft.raft.trigger().heartbeat()).await?;
        runtime::sleep(look_every).await;
        let Some(ago) = raft.majority_heard_ago(term, began) else { return Ok(()) };
        let misses = ago >= timeout;
        if misses && std::mem::replace(&mut missed_before, true) {
            match raft.step_down(term).await {
                Ok(()) => {
                    simulation::mark!("leader that stepped down without a majority");
                    logging::warn!(
                        term,
                        unheard_ms = ago.as_millis() as u64,
                        "no majority answers this leader, it steps down"
                    );
                }
                Err(error) => logging::warn!(%error, "the leader cannot step down"),
            }
        }
        missed_before = misses;
    }
}

impl RaftHandle {
    /// How long ago a majority last answered this leader of the term, at most since it `began`; `None` if it does
    /// not lead other nodes in it.
    fn majority_heard_ago(&self, term: u64, began: Instant) -> Option<Duration> {
        let metrics = self.metrics.borrow_watched();
        if !metrics.state.is_leader() || metrics.vote.leader_id.term != term {
            return None;
        }
        let membership = metrics.membership_config.membership();
        if Voters::of_membership(membership).is_only(metrics.id) {
            return (membership.nodes().count() > 1).then_some(Duration::ZERO);
        }
        let leading = runtime::now().saturating_duration_since(began);
        Some(metrics.last_quorum_acked.as_ref().map_or(leading, |at| at.elapsed().min(leading)))
    }

    /// Votes for another voter in the next term. openraft refuses if a majority answers after all.
    async fn step_down(&self, term: u64) -> Result<(), RaftError> {
        let heard = self.last_contacts();
        let others = self.membership().voters.into_iter().filter(|id| *id != self.node());
        let Some(successor) = others.max_by_key(|id| heard.get(id).copied().flatten()) else { return Ok(()) };
        let vote = Vote { leader_id: LeaderId { term: term + 1, voted_for: successor }, committed: false };
        // A vote requires an up-to-date log, so the request claims the last possible position of this node's term;
        // this node has no newer entry.
        let last = log_id(Position::new(term, u64::MAX));
        let request = VoteRequest::<TypeConfig>::new(vote, Some(last));
        self.log.around(self.raft.vote(request)).await.map(|_| ()).map_err(super::handle::failed)
    }
}
