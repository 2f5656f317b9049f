//! Confirms for a linearizable read that this node still leads.
//!
//! openraft has one heartbeat to each follower in flight, so a read may wait for one round trip before its own heartbeat
//! leaves. If the voters are distant, the leader therefore sends further heartbeats itself, and the first confirmation counts.
//! Both ways follow Raft's rule, and neither relies on a clock: take the commit index, and *then* hear from a majority that it
//! has not voted in a later term.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use futures::future::{BoxFuture, Shared, WeakShared};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use openraft::Raft;
use openraft::raft::ReadPolicy;
use parking_lot::Mutex;
use tabularaft_store::Position;

use super::network::Network;
use super::state_machine::StateMachine;
use super::types::{TypeConfig, Vote, position};
use crate::base::quickest::QuickestAnswer;
use crate::base::send_window::SPACING_MIN;
use crate::base::{logging, runtime, simulation};
use crate::voters::Voters;

type Round = BoxFuture<'static, Option<Position>>;

pub(super) struct ReadConfirmations {
    raft: Raft<TypeConfig, StateMachine>,
    network: Network,
    quickest: Mutex<QuickestAnswer>,
    rounds: Mutex<Rounds>,
}

#[derive(Default)]
struct Rounds {
    /// The round that has not begun, as long as a read waits for it.
    next: Option<WeakShared<Round>>,
    began_at: Option<Instant>,
}

impl ReadConfirmations {
    pub(super) fn new(raft: Raft<TypeConfig, StateMachine>, network: Network) -> Arc<Self> {
        Arc::new(Self { raft, network, quickest: Mutex::default(), rounds: Mutex::default() })
    }

    pub(super) async fn read_index(self: &Arc<Self>) -> Option<Position> {
        let began = runtime::now();
        let is_distant = self.quickest.lock().get() > SPACING_MIN;
        let index = tokio::select! {
            // Both arms only ask.
            biased;
            index = self.index_of_openraft(ReadPolicy::ReadIndex) => index?,
            Some(index) = async { self.next_round().await }, if is_distant => {
                simulation::mark!("read confirmed by a further heartbeat");
                index
            }
        };

        self.quickest.lock().note(began, runtime::now());
        Some(index)
    }

    async fn index_of_openraft(&self, policy: ReadPolicy) -> Option<Position> {
        let linearizer = self.raft.get_read_linearizer(policy).await;
        let linearizer = linearizer.inspect_err(|error| logging::debug!(%error, "no read index")).ok()?;
        Some(position(linearizer.read_log_id().log_id()))
    }

    fn next_round(self: &Arc<Self>) -> Shared<Round> {
        let mut rounds = self.rounds.lock();
        if let Some(round) = rounds.next.as_ref().and_then(WeakShared::upgrade) {
            return round;
        }

        let due = rounds.began_at.map(|at| at + SPACING_MIN);
        let round = Arc::clone(self).run_round(due).boxed().shared();
        rounds.next = round.downgrade();
        round
    }

    async fn run_round(self: Arc<Self>, due: Option<Instant>) -> Option<Position> {
        if due.is_some_and(|due| due > runtime::now()) {
            runtime::sleep_until(due).await;
        }
        // The round is closed before it takes its index: a later read may need a later index.
        *self.rounds.lock() = Rounds { next: None, began_at: Some(runtime::now()) };

        // The lease only makes openraft tell the index at once. The answers below confirm the index.
        let index = self.index_of_openraft(ReadPolicy::LeaseRead).await?;
        self.confirm_term(index.term).await.then_some(index)
    }

    async fn confirm_term(&self, term: u64) -> bool {
        // Not from the metrics, whose voters may be outdated.
        let state = self.raft.with_raft_state(|state| {
            (
                *state.vote_ref(),
                state.local_committed().copied(),
                Arc::clone(state.membership_state.effective()),
            )
        });
        let Ok((vote, committed, membership)) = state.await else { return false };
        let own = *self.raft.node_id();
        if vote != Vote::new_committed(term, own) {
            return false;
        }

        let membership = membership.membership();
        let mut asking = FuturesUnordered::new();
        for voter in membership.voter_ids().filter(|voter| *voter != own) {
            let Some(peer) = membership.get_node(&voter) else { continue };
            let link = self.network.link(voter, peer.address.clone());
            asking.push(async move { link.follows(vote, committed).await.then_some(voter) });
        }

        let voters = Voters::of_membership(membership);
        let mut following = BTreeSet::from([own]);
        while !voters.has_majority(|voter| following.contains(&voter)) {
            let Some(voter) = asking.next().await else { return false };
            following.extend(voter);
        }
        true
    }
}
