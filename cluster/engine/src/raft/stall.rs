//! Whether work waits at a stage of the write path, and gets no further; see decision 0022.
//!
//! Nothing on the write path reads a clock for this. Whoever asks compares each stage's counters with those of the
//! last look, and the leader's timer, the failure detector and the probes all ask regularly.

use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use tabularaft_store::Store;
use tabularaft_store::log::RaftLog;
use tabularaft_store::os::activity::Activity;
use tokio::sync::mpsc;

use super::deliveries::Deliveries;
use super::hearing::acknowledged_by;
use super::types::{Metrics, MetricsReceiver};
use crate::base::text::duration_text;
use crate::base::{logging, runtime};

/// Where a write can wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The sequencer decides it.
    Decide,
    /// This node's log syncs its entry.
    Sync,
    /// A majority acknowledges its entry to this leader.
    Commit,
    /// This node applies its entry.
    Apply,
}

/// Work that has waited at a stage without any progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stall {
    pub stage: Stage,
    pub waited: Duration,
}

impl std::fmt::Display for Stall {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let waited = duration_text(self.waited);
        match self.stage {
            Stage::Decide => write!(f, "no write was decided for {waited}: a disk read or a function hangs"),
            Stage::Sync => write!(f, "an fsync of the log has been pending for {waited}"),
            Stage::Commit => write!(f, "no majority of the voters has taken a log entry for {waited}"),
            Stage::Apply => write!(f, "no log entry was applied for {waited}: the disk or a function hangs"),
        }
    }
}

/// What the sequencer shows of its work.
pub(crate) struct Decisions {
    activity: Arc<Activity>,
    has_queued_requests: Box<dyn Fn() -> bool + Send + Sync>,
}

impl Decisions {
    pub(crate) fn new<T: Send + 'static>(activity: Arc<Activity>, queue: &mpsc::Sender<T>) -> Self {
        let queue = queue.downgrade();
        let has_queued_requests =
            Box::new(move || queue.upgrade().is_some_and(|queue| queue.capacity() < queue.max_capacity()));

        Self { activity, has_queued_requests }
    }
}

pub struct StallWatch {
    pub(super) metrics: MetricsReceiver,
    pub(super) deliveries: Arc<Deliveries>,
    pub(super) store: Arc<Store>,
    pub(super) log: RaftLog,
    pub(super) decisions: Decisions,
    pub(super) applying: Arc<Activity>,
    /// Work that waits for less time is only slow.
    pub(super) hung_after: Duration,
    pub(super) waits: Mutex<Waits>,
}

/// Counters of a stage, one of which changes with any progress.
type Counters = [u64; 3];

/// Since when work has waited at each stage with the same counters. A pure core.
#[derive(Default)]
pub(super) struct Waits {
    since: [Option<(Counters, Instant)>; 4],
    logged: Option<Stage>,
}

impl Waits {
    /// How long work has waited at least. `counters` is `None` if no work waits.
    fn waited(&mut self, stage: Stage, counters: Option<Counters>, now: Instant) -> Option<Duration> {
        let known = self.since.get_mut(stage as usize)?;
        let unchanged = known.filter(|(before, _)| Some(*before) == counters);
        *known = unchanged.or(counters.map(|counters| (counters, now)));

        known.map(|(_, since)| now.saturating_duration_since(since))
    }

    fn log_change(&mut self, stall: Option<Stall>) {
        let stage = stall.map(|stall| stall.stage);
        if std::mem::replace(&mut self.logged, stage) == stage {
            return;
        }
        match stall {
            Some(stall) => logging::error!(why = %stall, "writes make no progress on this node"),
            None => logging::info!("no write is stalled on this node any more"),
        }
    }
}

impl StallWatch {
    /// `None` if no work waits at the stage.
    fn counters(&self, stage: Stage, metrics: &Metrics) -> Option<Counters> {
        let applied = self.store.read().applied_index().0;
        let last = metrics.last_log_index.unwrap_or(0);
        // Decisions and applies pause for an overdue checkpoint, whose progress is then theirs.
        let checkpoint_steps = if self.store.overloaded() { self.store.checkpoint_steps() } else { 0 };

        match stage {
            Stage::Decide => {
                let Decisions { activity, has_queued_requests } = &self.decisions;
                // While entries are in flight, requests may wait for those.
                let is_due = metrics.state.is_leader() && applied >= last && has_queued_requests();
                (activity.is_running() || is_due).then(|| [activity.steps(), checkpoint_steps, 0])
            }
            Stage::Sync => self.log.first_pending().map(|index| [index, 0, 0]),
            Stage::Commit => {
                let committed = metrics.cluster_committed.map_or(0, |id| id.index);
                let voters = metrics.membership_config.membership().voter_ids();
                let acknowledged = voters.filter_map(|voter| acknowledged_by(metrics, voter));
                // A voter that catches up is progress. Further entries on a minority bring no commit nearer.
                let acknowledged = acknowledged.map(|at| at.index.min(committed + 1)).sum();
                let waits = metrics.state.is_leader() && committed < last;
                waits.then_some([metrics.current_term, committed, acknowledged])
            }
            Stage::Apply => {
                let committed = metrics.local_committed.map_or(0, |id| id.index);
                (applied < committed).then(|| [applied, self.applying.steps(), checkpoint_steps])
            }
        }
    }

    /// For how long work has waited at the stage without progress, at least.
    pub(crate) fn waited_at(&self, stage: Stage) -> Option<Duration> {
        let counters = self.counters(stage, &self.metrics.borrow_watched());
        self.waits.lock().waited(stage, counters, runtime::now())
    }

    /// The longest wait that counts as a hang.
    pub fn longest(&self) -> Option<Stall> {
        let stalls =
            [Stage::Commit, Stage::Decide, Stage::Apply, Stage::Sync].into_iter().filter_map(|stage| {
                let waited = self.waited_at(stage).filter(|waited| *waited >= self.hung_after)?;
                let is_only_slow = stage == Stage::Commit && self.is_sending_to_a_voter();
                (!is_only_slow).then_some(Stall { stage, waited })
            });
        // A Raft that has failed leaves its work behind, and is reported as such.
        let has_failed = self.metrics.borrow_watched().running_state.is_err();
        let longest = stalls.max_by_key(|stall| stall.waited).filter(|_| !has_failed);

        self.waits.lock().log_change(longest);
        longest
    }

    fn is_sending_to_a_voter(&self) -> bool {
        let membership = Arc::clone(&self.metrics.borrow_watched().membership_config);
        membership.membership().voter_ids().any(|voter| self.deliveries.is_receiving(voter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_waits_from_its_last_progress() {
        let mut waits = Waits::default();
        let began = runtime::now();
        let mut waited = |stage, step: Option<u64>, after_s| {
            let now = began + Duration::from_secs(after_s);
            waits.waited(stage, step.map(|step| [step, 0, 0]), now).map(|waited| waited.as_secs())
        };
        assert_eq!(waited(Stage::Apply, None, 0), None);
        assert_eq!(waited(Stage::Apply, Some(1), 100), Some(0), "idle time does not count");
        assert_eq!(waited(Stage::Decide, Some(1), 102), Some(0), "each stage has its own wait");
        assert_eq!(waited(Stage::Apply, Some(1), 103), Some(3));
        assert_eq!(waited(Stage::Apply, Some(2), 104), Some(0));
        assert_eq!(waited(Stage::Apply, None, 105), None);
        assert_eq!(waited(Stage::Apply, Some(2), 200), Some(0));
    }
}
