//! Contact between leader and followers: whether a majority answers this leader, and when this node last heard
//! from a leader with a majority.
//!
//! Each append and each heartbeat says whether a majority has answered its sender lately. A follower needs to know
//! that: a leader that is cut off from a majority still sends to it for a while, and nothing of that is ever
//! committed.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_store::Position;

use super::types::{Metrics, MetricsReceiver, Vote, position};
use crate::base::runtime;
use crate::config::node::NodeConfig;
use crate::voters::Voters;

/// What a leader sends with each append and each heartbeat. Wire format.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct LeaderReport {
    /// Whether a majority has answered the sender within its `election_ms`.
    pub(super) majority_answers: bool,
    /// The last entry that the receiver has acknowledged to the sender.
    pub(super) acknowledged: Option<Position>,
}

/// Whether a majority answers this leader, and accepts its entries: heartbeats and entries use different
/// connections.
#[derive(Clone)]
pub(super) struct MajorityWatch {
    /// Empty until Raft has started.
    metrics: Arc<OnceLock<MetricsReceiver>>,
    within: Duration,
    commits: Arc<Mutex<Commits>>,
    /// How long entries may wait while nothing is committed: as long as their callers wait for them.
    commits_within: Duration,
    /// When this node last reported, as the leader, that a majority answers.
    led_at: Arc<Mutex<Option<Instant>>>,
}

impl MajorityWatch {
    pub(super) fn new(config: &NodeConfig) -> Self {
        Self {
            metrics: Arc::default(),
            within: runtime::ms(config.election_ms),
            commits: Arc::default(),
            commits_within: config.write_timeout(),
            led_at: Arc::default(),
        }
    }

    pub(super) fn begin(&self, metrics: MetricsReceiver) {
        let _ = self.metrics.set(metrics);
    }

    /// How many learners there are, unless this node votes.
    pub(super) fn learners_with(&self, node: u64) -> Option<u32> {
        let metrics = self.metrics.get()?.borrow_watched();
        let membership = metrics.membership_config.membership();
        let sets = membership.get_joint_config();
        let voters = sets.first()?.len();
        let is_learner = !sets.iter().any(|voters| voters.contains(&node));
        is_learner.then(|| membership.nodes().size_hint().0.saturating_sub(voters) as u32)
    }

    pub(super) fn report_for(&self, follower: u64) -> LeaderReport {
        let Some(metrics) = self.metrics.get() else { return LeaderReport::default() };
        let (is_answered, acknowledged) = {
            let metrics = metrics.borrow_watched();
            (majority_answered(&metrics, self.within), acknowledged_by(&metrics, follower))
        };

        let majority_answers = is_answered && self.commits();
        if majority_answers {
            *self.led_at.lock() = Some(runtime::now());
        }
        LeaderReport { majority_answers, acknowledged }
    }

    /// Whether this node has led a majority within the given time, also if the node has stepped down since.
    pub(super) fn has_led(&self, within: Duration) -> bool {
        self.led_at.lock().is_some_and(|at| runtime::now().saturating_duration_since(at) < within)
    }

    /// Whether entries are committed, if there are any to commit.
    pub(super) fn commits(&self) -> bool {
        let Some(metrics) = self.metrics.get() else { return false };
        let (last, committed) = {
            let metrics = metrics.borrow_watched();
            (metrics.last_log_index.unwrap_or(0), metrics.cluster_committed.map_or(0, |id| id.index))
        };
        let mut commits = self.commits.lock();
        commits.waited(last, committed, runtime::now()) < self.commits_within
    }
}

/// Since when entries wait at the same commit index.
#[derive(Debug, Default)]
struct Commits {
    committed: u64,
    waiting_since: Option<Instant>,
}

impl Commits {
    /// How long entries have waited without any being committed.
    fn waited(&mut self, last: u64, committed: u64, now: Instant) -> Duration {
        if committed >= last || committed != self.committed {
            self.waiting_since = None;
        }
        self.committed = committed;
        if committed >= last {
            return Duration::ZERO;
        }
        now.saturating_duration_since(*self.waiting_since.get_or_insert(now))
    }
}

/// Whether a majority has answered this leader within the given time.
pub(super) fn majority_answered(metrics: &Metrics, within: Duration) -> bool {
    if !metrics.state.is_leader() {
        return false;
    }
    // Each append asks this, and listing the voters allocates, so the list comes last.
    metrics.last_quorum_acked.as_ref().is_some_and(|at| at.elapsed() < within)
        || Voters::of_membership(metrics.membership_config.membership()).is_only(metrics.id)
}

/// The last entry that the follower has acknowledged to this leader.
pub(super) fn acknowledged_by(metrics: &Metrics, follower: u64) -> Option<Position> {
    metrics.replication.as_ref()?.get(&follower)?.as_ref().map(position)
}

/// Which leaders this node last heard from.
#[derive(Debug, Clone, Default)]
pub(super) struct HeardLeaders(Arc<Mutex<Heard>>);

#[derive(Debug, Clone, Copy)]
struct HeardLeader {
    node: u64,
    term: u64,
    at: Instant,
}

#[derive(Debug, Default)]
struct Heard {
    /// The last leader from which this node accepted a message, and when.
    last: Option<HeardLeader>,
    /// As `last`, for leaders that a majority answers.
    with_majority: Option<HeardLeader>,
}

/// This node's contact with a leader within a given time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hearing {
    /// This node leads, and a majority answers it and accepts its entries.
    LeadsMajority,
    /// This node leads, and no majority answers it.
    LeadsMinority,
    /// It hears from a leader that a majority answers.
    Majority(u64),
    /// It hears from a leader that no majority answers.
    Minority(u64),
    /// It hears from no leader.
    Silence,
}

impl Hearing {
    /// The leader, if a majority answers it.
    pub fn leader(self, own: u64) -> Option<u64> {
        match self {
            Self::LeadsMajority => Some(own),
            Self::Majority(leader) => Some(leader),
            Self::LeadsMinority | Self::Minority(_) | Self::Silence => None,
        }
    }
}

impl HeardLeaders {
    pub(super) fn note(&self, vote: &Vote, at: Instant, majority_answers: bool) {
        let leader = HeardLeader { node: vote.leader_id.voted_for, term: vote.leader_id.term, at };
        let mut heard = self.0.lock();
        // An append that has waited for the disk is answered after later heartbeats.
        if heard.last.is_some_and(|last| last.at > at) {
            return;
        }
        heard.last = Some(leader);
        if majority_answers {
            heard.with_majority = Some(leader);
        }
    }

    /// The contact that a node which does not lead has had within `within_ms`.
    pub(super) fn hearing(&self, within_ms: u64) -> Hearing {
        let heard = self.0.lock();
        match (lately(heard.with_majority, within_ms), lately(heard.last, within_ms)) {
            (Some(leader), _) => Hearing::Majority(leader.node),
            (None, Some(leader)) => Hearing::Minority(leader.node),
            (None, None) => Hearing::Silence,
        }
    }

    /// The term of the leader with a majority from which this node has heard within `within_ms`.
    pub(super) fn majority_term(&self, within_ms: u64) -> Option<u64> {
        lately(self.0.lock().with_majority, within_ms).map(|leader| leader.term)
    }
}

fn lately(heard: Option<HeardLeader>, within_ms: u64) -> Option<HeardLeader> {
    let now = runtime::now();
    heard.filter(|leader| now.saturating_duration_since(leader.at) < runtime::ms(within_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_wait_from_when_the_last_one_was_committed() {
        let (mut commits, began) = (Commits::default(), runtime::now());
        let mut waited = |last, committed, after_s| {
            commits.waited(last, committed, began + Duration::from_secs(after_s)).as_secs()
        };
        assert_eq!(waited(5, 5, 0), 0);
        assert_eq!(waited(6, 5, 100), 0, "it has just begun to wait");
        assert_eq!(waited(9, 5, 103), 3);
        assert_eq!(waited(9, 6, 104), 0, "something was committed");
        assert_eq!(waited(9, 6, 109), 5);
        assert_eq!(waited(9, 9, 110), 0);
        assert_eq!(waited(10, 9, 200), 0);
    }
}
