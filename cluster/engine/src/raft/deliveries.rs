//! Which followers are still receiving entries from this leader.
//!
//! A large entry on a slow link is committed late, and nothing is wrong. On a link that drops large packets the
//! append fails instead, and so does each further attempt.

use std::fmt::Display;
use std::sync::{Arc, Weak};

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_schema::NodeId;

use super::follower_faults::FollowerFaults;
use super::types::LogId;
use crate::base::runtime;
use crate::base::text::joined;

/// The delivery to each peer that has a link.
#[derive(Default)]
pub(super) struct Deliveries(Mutex<LiteMap<NodeId, Weak<Delivery>>>);

/// The appends and snapshots to one follower.
#[derive(Default)]
pub(super) struct Delivery(Mutex<State>);

#[derive(Default)]
struct State {
    under_way: usize,
    /// The last entry of the newest append or snapshot that was accepted.
    accepted: Option<LogId>,
    /// Whether an attempt has failed since `accepted` has changed.
    has_failed: bool,
    faults: FollowerFaults,
}

/// An append or a snapshot on its way. It has failed if it is dropped without an answer.
pub(super) struct Attempt {
    delivery: Arc<Delivery>,
    is_answered: bool,
}

impl Deliveries {
    pub(super) fn to(&self, follower: NodeId) -> Arc<Delivery> {
        let mut deliveries = self.0.lock();
        deliveries.retain(|_, delivery| delivery.strong_count() > 0);
        let delivery = deliveries.get(&follower).and_then(Weak::upgrade).unwrap_or_default();
        deliveries.insert(follower, Arc::downgrade(&delivery));

        delivery
    }

    /// Whether entries are on their way to the follower, at the first attempt.
    pub(super) fn is_receiving(&self, follower: NodeId) -> bool {
        let Some(delivery) = self.0.lock().get(&follower).and_then(Weak::upgrade) else { return false };
        let state = delivery.0.lock();

        state.under_way > 0 && !state.has_failed
    }

    pub(super) fn lasting_errors(&self) -> Vec<(NodeId, String)> {
        let deliveries = self.0.lock().clone();
        let errors = deliveries.into_iter().filter_map(|(follower, delivery)| {
            Some((follower, delivery.upgrade()?.0.lock().faults.lasting_error(runtime::now())?.to_owned()))
        });
        errors.collect()
    }
}

/// Without the names of the types, which openraft puts before the text of an error.
fn plain_text(error: &dyn Display) -> String {
    let text = error.to_string();
    let parts = text
        .split(": ")
        .skip_while(|part| part.contains("::") || ["Unreachable node", "NetworkError"].contains(part));
    joined(parts, ": ")
}

impl Delivery {
    pub(super) fn note_heartbeat(&self, error: Option<&impl Display>) {
        self.0.lock().faults.note_heartbeat(error.map(|error| plain_text(error)), runtime::now());
    }

    pub(super) fn note_failure(&self, error: &impl Display) {
        self.0.lock().faults.note_failed_entries(plain_text(error), runtime::now());
    }

    pub(super) fn attempt(self: &Arc<Self>) -> Attempt {
        self.0.lock().under_way += 1;
        Attempt { delivery: Arc::clone(self), is_answered: false }
    }
}

impl Attempt {
    /// The follower has answered, and has the log up to `accepted` unless it has refused the entries.
    pub(super) fn answered(mut self, accepted: Option<LogId>) {
        self.is_answered = true;
        let mut state = self.delivery.0.lock();
        if accepted.is_some() && accepted != state.accepted {
            state.accepted = accepted;
            state.has_failed = false;
            state.faults.note_progress();
        }
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        let mut state = self.delivery.0.lock();
        state.under_way -= 1;
        state.has_failed |= !self.is_answered;
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_store::Position;

    use super::super::types::log_id;
    use super::*;

    #[test]
    fn a_repeated_attempt_is_no_progress_until_the_follower_accepts_another_entry() {
        let deliveries = Deliveries::default();
        let delivery = deliveries.to(2);
        let entry = |index| Some(log_id(Position::new(1, index)));
        delivery.attempt().answered(entry(4));
        assert!(!deliveries.is_receiving(2));

        let first = delivery.attempt();
        assert!(deliveries.is_receiving(2) && !deliveries.is_receiving(3));
        drop(first);
        delivery.attempt().answered(entry(4));
        let second = delivery.attempt();
        assert!(!deliveries.is_receiving(2));

        second.answered(entry(5));
        let _next = delivery.attempt();
        assert!(deliveries.is_receiving(2));
    }
}
