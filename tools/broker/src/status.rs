//! Whether this broker has a quorum, and whether a change of its node suspends it.

use std::time::Duration;

use tabularaft::NodeConfig;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::config::PartitionPolicy;
use crate::mqtt::reason::Reason;

/// An older observation is not trusted: the process may have been paused, and have missed subscriptions.
pub(crate) const OBSERVATION_LIFETIME: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quorum {
    /// The store has a leader, this node has caught up with it, and the log has this broker's registration.
    Present,
    /// Clients wait, since this may be an election.
    Awaited,
    /// The partition policy applies.
    Lost,
}

struct State {
    quorum: Quorum,
    observed_at: Instant,
    /// Set while the node drains, joins, leaves or stops.
    suspension: Option<Reason>,
}

pub(crate) struct Status {
    state: watch::Sender<State>,
    pub(crate) policy: PartitionPolicy,
    /// How many times longer than by default the store's elections take; at least 1.
    slowness: f64,
}

impl Status {
    pub(crate) fn new(policy: PartitionPolicy, store: &NodeConfig) -> Self {
        let slowness = (store.election_ms as f64 / NodeConfig::default().election_ms as f64).max(1.0);
        let state = State { quorum: Quorum::Awaited, observed_at: Instant::now(), suspension: None };
        Self { state: watch::Sender::new(state), policy, slowness }
    }

    /// The time to wait for other nodes. It grows with `store.election_ms`, which says how slow the network is.
    pub(crate) fn patience(&self, default: Duration) -> Duration {
        default.mul_f64(self.slowness)
    }

    pub(crate) fn observe(&self, quorum: Quorum) {
        self.state.send_if_modified(|state| {
            let is_news = state.quorum != quorum || state.observed_at.elapsed() >= OBSERVATION_LIFETIME;
            (state.quorum, state.observed_at) = (quorum, Instant::now());
            is_news
        });
    }

    pub(crate) fn suspend(&self, reason: Reason) {
        self.state.send_modify(|state| state.suspension = Some(reason));
    }

    /// The node may be in another incarnation or cluster now, so a quorum has to be observed again.
    pub(crate) fn resume(&self) {
        self.state.send_modify(|state| {
            state.suspension = None;
            if state.quorum == Quorum::Present {
                state.quorum = Quorum::Awaited;
            }
        });
    }

    pub(crate) fn quorum(&self) -> Quorum {
        self.state.borrow().quorum
    }

    pub(crate) fn suspension(&self) -> Option<Reason> {
        self.state.borrow().suspension
    }

    /// Waits out an election. False: the broker serves without the store.
    pub(crate) async fn can_write(&self) -> Result<bool, Reason> {
        match (self.wait_for(|quorum| quorum != Quorum::Awaited).await, self.policy) {
            (Quorum::Present, _) => Ok(true),
            (_, PartitionPolicy::ServeLocal) => Ok(false),
            (_, PartitionPolicy::Refuse) => Err(Reason::Unavailable),
        }
    }

    pub(crate) async fn until(&self, wanted: Quorum) {
        self.wait_for(|quorum| quorum == wanted).await;
    }

    /// Gives up work with the store as soon as the quorum is lost. A write may still happen then.
    pub(crate) async fn unless_lost<T, E: Into<Reason>>(
        &self,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Reason> {
        tokio::select! {
            biased;
            () = self.until(Quorum::Lost) => Err(Reason::Unavailable),
            outcome = work => outcome.map_err(Into::into),
        }
    }

    async fn wait_for(&self, is_wanted: impl Fn(Quorum) -> bool) -> Quorum {
        let holds =
            |state: &State| is_wanted(state.quorum) && state.observed_at.elapsed() < OBSERVATION_LIFETIME;
        if let Some(state) = Some(self.state.borrow()).filter(|state| holds(state)) {
            return state.quorum;
        }
        self.state.subscribe().wait_for(holds).await.expect("`self` has the sender").quorum
    }
}
