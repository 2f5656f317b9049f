//! Which nodes of a client answer, and when each is greeted next. It does no I/O: the watcher drives it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::error::RemoteError;

use super::carrier::{ATTEMPT, silent};
use super::distances::VoterDistances;
use super::failure::Failure;
use super::message::Reply;
use super::seen::Seen;

/// A node that leaves a request unanswered for this long is greeted, to tell a slow request from a hung node.
pub(super) const SUSPECTED_AFTER: Duration = Duration::from_secs(1);
/// While a write is overdue, the client asks this often whether the cluster has a new leader.
pub(super) const NEWS_AGE_MAX: Duration = Duration::from_millis(500);
/// The shortest pause between two greetings of one node.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// How long a node that has failed may take for a greeting. No request goes there meanwhile, and an overloaded node must be able
/// to come back.
const PATIENCE_WITH_FAILED: Duration = Duration::from_secs(10);
/// A request also asks for the voters if their list is older than this.
const VOTERS_AGE_MAX: Duration = Duration::from_secs(2);

pub(super) struct NodeHealth {
    seeds: Vec<Arc<str>>,
    /// The leader's address is the first.
    voters: Vec<Arc<str>>,
    voters_told_at: Option<Instant>,
    /// The newest state that a fit node has shown.
    newest: Seen,
    /// Exactly the seeds and the voters.
    nodes: LiteMap<Arc<str>, WatchedNode>,
    pub(super) distances: VoterDistances,
    /// Which of the near voters serves the reads.
    home: usize,
    /// The pause between the greetings of an idle client, and the longest between those of a failed node.
    idle_pause: Duration,
    /// When the last request was sent.
    asked_at: Option<Instant>,
    /// When the watcher looks again by itself.
    next_look: Instant,
}

struct WatchedNode {
    condition: Condition,
    /// When the last answer or failure was noted.
    noted_at: Instant,
    /// When the first request since the last answer was sent. It stays if the caller drops the request.
    unanswered_since: Option<Instant>,
    /// Until when the connection stays open although the node is not the home.
    kept_until: Instant,
    /// The pause before the next greeting, unless the node is fit.
    pause: Duration,
    backoff: Backoff,
    /// Whether someone needs fresh news of this node.
    is_wanted: bool,
    is_being_greeted: bool,
}

enum Condition {
    New,
    Fit,
    /// It answers, but drains, lags, has no leader, or is in another cluster.
    Unfit,
    Failed(Failure),
}

/// A greeting that is due.
pub(super) struct DueGreeting {
    pub(super) address: Arc<str>,
    pub(super) patience: Duration,
}

impl NodeHealth {
    pub(super) fn new(seeds: Vec<Arc<str>>, home: usize, idle_pause: Duration, now: Instant) -> Self {
        let nodes = seeds.iter().map(|seed| (Arc::clone(seed), WatchedNode::new(idle_pause, now))).collect();
        Self {
            seeds,
            voters: Vec::new(),
            voters_told_at: None,
            newest: Seen::default(),
            nodes,
            distances: VoterDistances::default(),
            home,
            idle_pause,
            asked_at: None,
            next_look: now,
        }
    }

    /// The nodes that answer, the best first. Writes prefer the leader, and reads the client's home.
    pub(super) fn answering(&self, reads: bool) -> Vec<Arc<str>> {
        let (mut far, mut addresses): (Vec<_>, Vec<_>) =
            self.voters.iter().cloned().partition(|voter| reads && self.distances.is_far(voter));
        if reads && let Some(home) = self.home.checked_rem(addresses.len()) {
            addresses.rotate_left(home);
        }
        addresses.append(&mut far);
        for seed in &self.seeds {
            if !addresses.contains(seed) {
                addresses.push(Arc::clone(seed));
            }
        }

        addresses.retain(|address| self.answers(address));
        addresses.sort_by_key(|address| !self.is_fit(address));
        addresses
    }

    pub(super) fn fit_leader(&self) -> Option<Arc<str>> {
        self.voters.first().filter(|leader| self.is_fit(leader)).cloned()
    }

    pub(super) fn voters(&self) -> &[Arc<str>] {
        &self.voters
    }

    pub(super) fn answers(&self, address: &str) -> bool {
        self.nodes.get(address).is_some_and(WatchedNode::answers)
    }

    fn is_fit(&self, address: &str) -> bool {
        self.nodes.get(address).is_some_and(|node| matches!(node.condition, Condition::Fit))
    }

    pub(super) fn has_fitter_node(&self, address: &str) -> bool {
        !self.is_fit(address) && self.home().is_some()
    }

    /// Whether a write that was sent to this node in this term, and has `waited` since, will hardly be answered.
    pub(super) fn is_outrun(&self, address: &str, term: u64, waited: Duration) -> bool {
        let has_left = match self.nodes.get(address).map(|node| &node.condition) {
            Some(Condition::Fit) => false,
            Some(Condition::Failed(_)) => true,
            // A leader that drains is unfit and unlisted too, but completes its writes.
            _ => waited >= SUSPECTED_AFTER + ATTEMPT,
        };
        has_left && self.newest.applied.term > term
    }

    /// Has the node greeted that can tell what [`is_outrun`](Self::is_outrun) does not know yet.
    pub(super) fn want_news_of_leader(&mut self, address: &str, term: u64, now: Instant) {
        let other = self.answering(true).into_iter().find(|other| **other != *address);
        let asked = if self.newest.applied.term > term { Some(address) } else { other.as_deref() };
        if let Some(node) = asked.and_then(|asked| self.nodes.get_mut(asked)) {
            node.is_wanted |= now >= node.noted_at + NEWS_AGE_MAX;
        }
    }

    /// Whether this is a seed that does not serve well and is no voter: a load balancer there may know a better node.
    pub(super) fn is_unfit_seed(&self, address: &str) -> bool {
        !self.is_fit(address) && !self.voters.iter().any(|voter| **voter == *address)
    }

    /// The fit node that serves the reads.
    fn home(&self) -> Option<Arc<str>> {
        self.answering(true).into_iter().next().filter(|address| self.is_fit(address))
    }

    /// The home, unless a greeting of it is about to come.
    pub(super) fn resting_home(&self) -> Option<Arc<str>> {
        self.home()
            .filter(|home| self.nodes.get(home).is_some_and(|it| !it.is_wanted && !it.is_being_greeted))
    }

    /// The nodes to which the client needs no connection. A client without a home keeps all, since it greets them often.
    pub(super) fn unused(&self, now: Instant) -> Vec<Arc<str>> {
        let Some(home) = self.home() else { return Vec::new() };
        let others = self
            .nodes
            .iter()
            .filter(|(address, _)| **address != home && !self.distances.is_being_measured(address));
        let unused = others.filter(|(_, node)| !node.is_being_greeted && node.kept_until <= now);
        unused.map(|(address, _)| Arc::clone(address)).collect()
    }

    pub(super) fn addresses(&self) -> Vec<Arc<str>> {
        self.nodes.keys().cloned().collect()
    }

    /// Whether there is a node whose first greeting has not ended.
    pub(super) fn has_new_node(&self) -> bool {
        self.nodes.values().any(|node| matches!(node.condition, Condition::New))
    }

    pub(super) fn wants_voters(&self, now: Instant) -> bool {
        self.voters_told_at.is_none_or(|told_at| now >= told_at + VOTERS_AGE_MAX)
    }

    /// Notes a request that should be answered soon. True if the watcher would sleep past that.
    pub(super) fn note_request(&mut self, address: &str, keeps_connection: bool, now: Instant) -> bool {
        if let Some(node) = self.nodes.get_mut(address) {
            node.unanswered_since.get_or_insert(now);
            if keeps_connection {
                node.kept_until = now + self.idle_pause;
            }
        }
        self.asked_at = Some(now);

        let is_too_late = self.next_look > now + SUSPECTED_AFTER;
        self.next_look = self.next_look.min(now + SUSPECTED_AFTER);
        is_too_late
    }

    /// Notes how a request or a greeting has ended. True if the choice of nodes may have changed.
    pub(super) fn note_end(
        &mut self,
        address: &str,
        sent_at: Instant,
        end: Result<&Reply, &Failure>,
        now: Instant,
    ) -> bool {
        if let Ok(Reply { at: Some(at), is_fit: true, .. }) = end {
            self.newest = self.newest.max(*at);
        }

        let Some(node) = self.nodes.get_mut(address) else { return false };
        let condition = match end {
            // Only a request can tell the caller of the loss, so requests must reach this node.
            Ok(Reply { outcome: Err(Failure::Remote(RemoteError::PositionLost)), .. }) => Condition::Fit,
            Ok(reply) if reply.is_fit => Condition::Fit,
            Ok(_) => Condition::Unfit,
            // The node has answered others meanwhile, so the request was slow.
            Err(_) if node.answers() && node.noted_at > sent_at => return false,
            Err(failure) => Condition::Failed(failure.clone()),
        };
        let was_fit = matches!(node.condition, Condition::Fit);
        let has_changed = node.set(condition, now);

        if was_fit && has_changed {
            // The voters are about to change too.
            self.voters_told_at = None;
            if let Some(home) = self.home() {
                self.want(&home);
            }
        }
        let has_other_voters = end.is_ok_and(|reply| self.note_voters(reply, now));
        has_changed || has_other_voters
    }

    fn note_voters(&mut self, reply: &Reply, now: Instant) -> bool {
        // A node that is not fit may be the one that is cut off.
        if reply.voters.is_empty() || !(reply.is_fit || self.voters.is_empty()) {
            return false;
        }
        self.voters_told_at = Some(now);
        if self.voters.iter().map(|voter| &**voter).eq(&reply.voters) {
            return false;
        }

        self.voters = reply.voters.iter().map(|voter| voter.as_str().into()).collect();
        self.nodes.retain(|address, _| self.voters.contains(address) || self.seeds.contains(address));
        for voter in &self.voters {
            self.nodes.entry(Arc::clone(voter)).or_insert_with(|| WatchedNode::new(self.idle_pause, now));
        }
        true
    }

    /// Has this node greeted soon.
    pub(super) fn want(&mut self, address: &str) {
        if let Some(node) = self.nodes.get_mut(address) {
            node.is_wanted = true;
        }
    }

    /// For a request that no answering node has served: has the other nodes greeted soon, and says why each does not answer.
    pub(super) fn want_silent(&mut self, request_began: Instant) -> Vec<Failure> {
        let mut failures = Vec::new();
        for (address, node) in self.nodes.iter_mut().filter(|(_, node)| !node.answers()) {
            node.is_wanted = true;
            failures.push(match &node.condition {
                // An earlier refusal must not end this request: the client may have a new secret by now.
                Condition::Failed(failure) if failure.may_pass() || node.noted_at > request_began => {
                    failure.clone()
                }
                _ => silent(address),
            });
        }
        failures
    }

    /// The greetings to begin now, and when to look again.
    pub(super) fn begin_greetings(&mut self, now: Instant) -> (Vec<DueGreeting>, Instant) {
        let home = self.home();
        let has_fit_voter = self.voters.iter().any(|voter| self.is_fit(voter));
        // While requests flow, the watcher looks by itself, so that they need not wake it.
        let busy_look = self.asked_at.map(|at| at + SUSPECTED_AFTER).filter(|at| *at > now);
        self.next_look = busy_look.unwrap_or(now + self.idle_pause);

        let mut due = Vec::new();
        for (address, node) in self.nodes.iter_mut().filter(|(_, node)| !node.is_being_greeted) {
            let regular_pause = match node.condition {
                Condition::Fit => (home.as_ref() == Some(address)).then_some(self.idle_pause),
                // Seeds are only a way to the voters, as long as one of those serves.
                _ => (!has_fit_voter || self.voters.contains(address)).then_some(node.pause),
            };
            match node.next_greeting(regular_pause) {
                Some(at) if at <= now => {
                    node.is_being_greeted = true;
                    let patience = if node.answers() { ATTEMPT } else { PATIENCE_WITH_FAILED };
                    due.push(DueGreeting { address: Arc::clone(address), patience });
                }
                Some(at) => self.next_look = self.next_look.min(at),
                None => {}
            }
        }
        (due, self.next_look)
    }

    /// The voters whose distance is to be measured now.
    pub(super) fn begin_measuring(&mut self, now: Instant) -> Vec<Arc<str>> {
        let fit = self.voters.iter().filter(|voter| self.is_fit(voter)).cloned().collect();
        self.distances.begin_measuring(fit, now)
    }

    /// Before the greeting's end is noted, since a fit answer resets the pause.
    pub(super) fn end_greeting(&mut self, address: &str) {
        if let Some(node) = self.nodes.get_mut(address) {
            node.is_being_greeted = false;
            node.is_wanted = false;
            node.pause = node.backoff.pause();
        }
    }

    /// For a new watcher task: the greetings of the former task have ended with it.
    pub(super) fn forget_greetings(&mut self) {
        self.distances = VoterDistances::default();
        self.nodes.iter_mut().for_each(|(_, node)| node.is_being_greeted = false);
    }
}

impl WatchedNode {
    fn new(pause_max: Duration, now: Instant) -> Self {
        Self {
            condition: Condition::New,
            noted_at: now,
            unanswered_since: None,
            kept_until: now,
            pause: Duration::ZERO,
            backoff: Backoff::new(PAUSE_MIN, pause_max),
            is_wanted: false,
            is_being_greeted: false,
        }
    }

    fn answers(&self) -> bool {
        matches!(self.condition, Condition::Fit | Condition::Unfit)
    }

    /// True if the condition is of another kind than before.
    fn set(&mut self, condition: Condition, now: Instant) -> bool {
        if matches!(condition, Condition::Fit) {
            self.backoff.reset();
            self.pause = Duration::ZERO;
        }
        self.noted_at = now;
        self.unanswered_since = None;

        let before = std::mem::replace(&mut self.condition, condition);
        std::mem::discriminant(&before) != std::mem::discriminant(&self.condition)
    }

    fn next_greeting(&self, regular_pause: Option<Duration>) -> Option<Instant> {
        let regular = regular_pause.map(|pause| self.noted_at + pause);
        let suspected = self.unanswered_since.map(|since| since + SUSPECTED_AFTER);
        let wanted = self.is_wanted.then(|| self.noted_at + PAUSE_MIN);
        [regular, suspected, wanted].into_iter().flatten().min()
    }
}

#[cfg(test)]
mod tests;
