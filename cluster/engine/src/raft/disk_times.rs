//! How long this node's log takes to sync, and the pause between elections that follows from it.
//!
//! A candidate syncs its vote, and then each voter does. On slow disks that outlasts the election timeout:
//!
//! ```text
//! unsafe: n1 syncs its vote of term 5 -> its timeout has expired meanwhile -> it stands in term 6 -> ...
//! safe:   n1 syncs its vote of term 5 -> it stands no more for 2 to 4 times as long -> n2's vote arrives
//! ```
//!
//! A hand-over ends the leader's lease at once, while the successor asks for votes only after it has synced its own:
//!
//! ```text
//! unsafe: n1 hands over -> n2 syncs its vote -> n1 stands, and wins -> n1 hands over again -> ...
//! safe:   n1 hands over -> n2 syncs its vote, and n1 and n3 wait -> n2 asks for their votes
//! ```

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::base::runtime;
use crate::base::simulation::{self, Mutation};

/// The pause after a vote grows with its sync up to this. A disk that took longer has hung, and may be fast now.
const VOTE_SYNC_MAX: Duration = Duration::from_secs(3);
/// An older sync says nothing about the disk.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct DiskTimes(Mutex<State>);

#[derive(Default)]
struct State {
    /// When the last sync ended, and how long its entry or vote had waited.
    last_sync: Option<(Instant, Duration)>,
    is_saving_vote: bool,
    /// Since when Raft's core has waited for the sync of a vote or a truncation.
    core_waits_since: Option<Instant>,
    /// Until when the election in which this node has voted may still succeed.
    electing_until: Option<Instant>,
    /// The term of a leader that has handed over, and until when its successor may still be syncing its vote.
    hand_over: Option<(u64, Instant)>,
}

impl DiskTimes {
    pub(super) fn note_sync(&self, took: Duration) {
        self.0.lock().last_sync = Some((runtime::now(), took));
    }

    /// How long the last entry or vote has waited for its sync, if that was recently.
    pub fn last_sync(&self) -> Option<Duration> {
        let (ended, took) = self.0.lock().last_sync?;
        (runtime::now() < ended + REMEMBERED_FOR).then_some(took)
    }

    /// Awaits a sync during which Raft's core takes no message.
    pub(super) async fn with_waiting_core<T>(&self, sync: impl Future<Output = T>) -> T {
        self.0.lock().core_waits_since = Some(runtime::now());
        let synced = sync.await;
        self.0.lock().core_waits_since = None;
        synced
    }

    pub(crate) fn core_waited(&self) -> Option<Duration> {
        self.0.lock().core_waits_since.map(|since| runtime::now() - since)
    }

    pub(super) fn begin_vote(&self) {
        self.0.lock().is_saving_vote = true;
    }

    pub(super) fn end_vote(&self, took: Duration) {
        self.note_sync(took);
        // The random part lets one of two candidates that have split the vote stand first.
        let pause = took.min(VOTE_SYNC_MAX).mul_f64(2.0 + 2.0 * runtime::random_fraction());
        let mut state = self.0.lock();
        state.is_saving_vote = false;
        state.electing_until = Some(runtime::now() + pause);
    }

    /// The leader of this term hands over to another node than this one.
    pub(super) fn note_hand_over(&self, term: u64) {
        self.0.lock().hand_over = Some((term, runtime::now() + VOTE_SYNC_MAX));
    }

    /// Ends the wait for a successor, so that the successor is replaced in time if it fails. This node's own term would not
    /// tell: the former leader enters the next term when it steps down.
    pub(super) fn note_leader(&self, term: u64) {
        self.0.lock().hand_over.take_if(|(ended, _)| *ended < term);
    }

    /// Whether a successor has the first right to stand.
    pub(super) fn awaits_successor(&self) -> bool {
        let is_awaited = self.0.lock().hand_over.is_some_and(|(_, until)| runtime::now() < until);
        is_awaited && !simulation::has(Mutation::SlowDisksGivenUp)
    }

    /// Whether a candidacy now would only end an election that still waits for disks.
    pub(crate) fn is_electing(&self) -> bool {
        if simulation::has(Mutation::SlowDisksGivenUp) {
            return false;
        }
        let state = self.0.lock();
        state.is_saving_vote || state.electing_until.is_some_and(|until| runtime::now() < until)
    }
}
