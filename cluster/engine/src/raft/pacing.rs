//! How often the leader sends to its learners. Raft sees only a slower network: no answer is invented, and no voter of either half
//! of a joint configuration waits. See decision 0044.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt as _, stream};
use litemap::LiteMap;
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tabularaft_schema::NodeId;
use tokio::sync::{Notify, watch};

use super::commit_notices::AwaitedIndex;
use super::hearing::MajorityWatch;
use super::pipeline::last_and_committed;
use super::types::TypeConfig;
use crate::base::{runtime, simulation};

type Request = AppendEntriesRequest<TypeConfig>;

/// How many appends a learner may save up, so that a quiet cluster delays nothing.
const BURST: u32 = 4;
/// A learner that cannot be reached is dialed again after a quarter of its absence, and after this at the latest.
const REDIAL_MAX: Duration = Duration::from_secs(5);

/// The time between two appends to each of this many busy learners. Together they get 500 a second, until each waits for 60 ms;
/// and 2,000 at most.
fn interval(learners: u32) -> Duration {
    (runtime::ms(2) * learners).min(runtime::ms(60)).max(Duration::from_micros(500) * learners)
}

pub struct Pacing {
    group: MajorityWatch,
    heartbeat: Duration,
    /// Counts the periodic heartbeats; `None` once Raft stops.
    beats: watch::Sender<Option<u64>>,
    gates: Mutex<LiteMap<NodeId, Weak<Gate>>>,
}

/// What the links to one peer share.
pub(super) struct Gate {
    pacing: Arc<Pacing>,
    peer: NodeId,
    state: Mutex<State>,
    opened: Notify,
    pub(super) awaited: Arc<AwaitedIndex>,
}

#[derive(Default)]
struct State {
    /// When the appends so far would have been sent, at one in each interval.
    paid_at: Option<Instant>,
    /// Before this no append is sent, unless the learner waits for it.
    turn: Option<Instant>,
    /// The index up to which it can apply what was sent.
    sent: u64,
    /// The beat of its last heartbeat.
    beat: Option<u64>,
    absent_since: Option<Instant>,
    redial_at: Option<Instant>,
}

impl Pacing {
    pub(super) fn new(group: MajorityWatch, heartbeat: Duration) -> Arc<Self> {
        Arc::new(Self { group, heartbeat, beats: watch::Sender::new(Some(0)), gates: Mutex::default() })
    }

    pub(super) fn gate(self: &Arc<Self>, peer: NodeId) -> Arc<Gate> {
        let mut gates = self.gates.lock();
        gates.retain(|_, gate| gate.strong_count() > 0);
        gates.get(&peer).and_then(Weak::upgrade).unwrap_or_else(|| {
            let gate = Arc::new(Gate {
                pacing: Arc::clone(self),
                peer,
                state: Mutex::default(),
                opened: Notify::new(),
                awaited: Arc::default(),
            });
            gates.insert(peer, Arc::downgrade(&gate));
            gate
        })
    }

    /// The peer is alive, and nothing is held back from it until it can apply the entry at this index.
    pub fn hurry(&self, peer: NodeId, index: u64) {
        let Some(gate) = self.gates.lock().get(&peer).and_then(Weak::upgrade) else { return };
        gate.awaited.raise(index);

        let mut state = gate.state.lock();
        state.absent_since = None;
        if state.redial_at.take().is_some() || state.sent < index {
            gate.opened.notify_waiters();
        }
    }

    /// The peer will wait for an entry that is not committed yet. A learner stays paced, or it would get each append until then.
    pub(crate) fn expect_wait(&self, peer: NodeId, index: u64) {
        if self.group.learners_with(peer).is_none() {
            self.hurry(peer, index);
        }
    }

    /// Comes before each periodic heartbeat.
    pub(super) fn beat(&self) {
        self.beats.send_modify(|beat| *beat = beat.map(|beat| beat + 1));
    }

    /// Ends the heartbeats that wait, since they keep the store open.
    pub(super) fn close(&self) {
        self.beats.send_replace(None);
    }
}

impl Gate {
    /// How many learners there are, if the peer is one.
    fn learners(&self) -> Option<u32> {
        self.pacing.group.learners_with(self.peer)
    }

    /// Waits until the time that `due` finds in the state.
    async fn wait(&self, due: impl Fn(&State) -> Option<Instant>) {
        loop {
            // Made first, so that no change after the look at the state is missed.
            let opened = self.opened.notified();
            let Some(due) = due(&self.state.lock()).filter(|due| *due > runtime::now()) else { return };
            runtime::until(due, opened).await;
        }
    }

    /// openraft makes a request when it is polled, so the entries that come while a learner waits travel together.
    pub(super) fn paced(&self, requests: impl Stream<Item = Request> + Unpin) -> impl Stream<Item = Request> {
        stream::unfold(requests, move |mut requests| async move {
            self.wait(|state| state.turn.filter(|_| state.sent >= self.awaited.get())).await;
            let request = requests.next().await?;
            if let Some(learners) = self.learners() {
                let [last, committed] = last_and_committed(&request);
                self.state.lock().note_append(runtime::now(), interval(learners), last, committed);
            }
            Some((request, requests))
        })
    }

    /// Whether a heartbeat is sent. openraft sends one to every node for each linearizable read, which needs only the voters.
    pub(super) async fn admits_heartbeat(&self) -> bool {
        if self.learners().is_none() {
            return true;
        }
        let mut beats = self.pacing.beats.subscribe();
        let beat = *beats.borrow();
        if std::mem::replace(&mut self.state.lock().beat, beat) != beat {
            return self.state.lock().redial_at.is_none_or(|at| at <= runtime::now());
        }
        // Further reads do not wake a task that waits here.
        let next_beat = async {
            beats.wait_for(|now| now.is_none() || *now != beat).await.is_ok_and(|now| now.is_some())
        };
        if runtime::within(2 * self.pacing.heartbeat, next_beat).await == Some(true) {
            // Meanwhile the periodic heartbeat replaces that of the last read, whose time would count as the last contact.
            runtime::sleep(runtime::ms(1)).await;
        }
        false
    }

    pub(super) fn note_dial(&self, has_connected: bool) {
        if self.learners().is_none() {
            return;
        }
        if has_connected {
            return self.pacing.hurry(self.peer, 0);
        }
        let now = runtime::now();
        let mut state = self.state.lock();
        let absence = now - *state.absent_since.get_or_insert(now);
        state.redial_at = Some(now + (absence / 4).min(REDIAL_MAX));
    }

    /// Waits until an absent learner is dialed again. A call from it ends the pause.
    pub(super) async fn await_redial(&self) {
        self.wait(|state| state.redial_at).await;
    }
}

impl State {
    fn note_append(&mut self, now: Instant, interval: Duration, last: u64, committed: u64) {
        self.sent = last.min(committed);
        // An append that ends before the commit index was full, so the learner is catching up.
        if last < committed {
            self.turn = None;
            return;
        }
        // Appends that it has waited for run up no debt.
        let paid_at = (self.paid_at.map_or(now, |at| at.max(now)) + interval).min(now + BURST * interval);
        self.paid_at = Some(paid_at);
        self.turn = paid_at.checked_sub((BURST - 1) * interval).filter(|turn| *turn > now);
        if self.turn.is_some() {
            simulation::mark!("learner that waits for its turn");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_learner_waits_after_a_burst_for_one_interval_at_most_and_never_while_it_catches_up() {
        let now = runtime::now();
        let mut state = State::default();
        let mut wait_ms = |last| {
            state.note_append(now, interval(100), last, 7);
            state.turn.map_or(0, |turn| (turn - now).as_millis())
        };
        assert_eq!([7, 7, 7, 7, 8, 8, 6].map(&mut wait_ms), [0, 0, 0, 60, 60, 60, 0]);
    }
}
