//! The newest attempt of each request that was sent more than once, as the leader of a term has seen it.
//!
//! A request is sent again when its answer does not arrive; the first attempt may still be on its way, over a
//! connection that the client has given up. Once a later one was decided, the first must not be:
//!
//! ```text
//! unsafe: sent, no answer -> sent again, rejected -> the caller is notified -> the first attempt arrives and commits
//! safe:   the first sending arrives, is older than one that has been seen, and is not decided
//! ```
//!
//! Each attempt names the term of the leader it was sent to, and the leader of another term does not decide it, so
//! this state need not outlive its term. A request that was decided is in the exactly-once window, or was answered
//! and is below its incarnation's floor.

use std::collections::BTreeMap;

use litemap::LiteMap;
use tabularaft_store::{Incarnation, RequestId};

/// Beyond this number, incarnations that may no longer write are dropped.
const INCARNATIONS_MAX: usize = 64;

/// The attempts of requests that arrived more than once.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    by_incarnation: LiteMap<Incarnation, Sent>,
}

#[derive(Debug, Default)]
struct Sent {
    /// Every lower sequence number has been answered to its caller.
    completed_below: u64,
    /// The newest attempt of each request that was sent more than once. Invariant: no key is below `completed_below`.
    newest: BTreeMap<u64, u32>,
}

impl Attempts {
    /// Notes an attempt. Returns whether it may be decided: not if a newer one of the same request has arrived.
    pub(super) fn is_newest(&mut self, id: RequestId, attempt: u32, completed_below: u64) -> bool {
        if attempt == 0 && !self.by_incarnation.contains_key(&id.incarnation) {
            return true;
        }
        let sent = self.by_incarnation.entry(id.incarnation).or_default();
        if completed_below > sent.completed_below {
            sent.completed_below = completed_below;
            sent.newest = sent.newest.split_off(&completed_below);
        }
        if id.sequence < sent.completed_below {
            return false;
        }
        if attempt == 0 {
            return !sent.newest.contains_key(&id.sequence);
        }
        let newest = sent.newest.entry(id.sequence).or_default();
        let is_newest = attempt > *newest;
        *newest = attempt.max(*newest);
        is_newest
    }

    /// Drops incarnations that may no longer write, when there are many.
    pub(super) fn tidy(&mut self, may_write: impl Fn(&Incarnation) -> bool) {
        if self.by_incarnation.len() > INCARNATIONS_MAX {
            self.by_incarnation.retain(|incarnation, _| may_write(incarnation));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(node: u64, sequence: u64) -> RequestId {
        RequestId { incarnation: Incarnation { node, start: 1 }, sequence }
    }

    #[test]
    fn an_older_sending_that_comes_late_is_not_decided() {
        let mut attempts = Attempts::default();
        assert!(attempts.is_newest(id(1, 7), 1, 5));
        assert!(!attempts.is_newest(id(1, 7), 0, 5));
        assert!(attempts.is_newest(id(1, 7), 2, 5));
        assert!(!attempts.is_newest(id(1, 7), 1, 5));
        assert!(attempts.is_newest(id(1, 8), 0, 5), "another request");
        assert!(attempts.is_newest(id(2, 7), 0, 5), "of another node");
    }

    #[test]
    fn a_request_that_was_answered_is_not_decided_however_late_it_comes() {
        let mut attempts = Attempts::default();
        assert!(attempts.is_newest(id(1, 7), 1, 5));
        assert!(attempts.is_newest(id(1, 20), 0, 8), "7 has been answered");
        assert!(!attempts.is_newest(id(1, 7), 0, 5));
        assert_eq!(attempts.by_incarnation[&id(1, 7).incarnation].newest.len(), 0, "nothing is kept of it");
    }

    #[test]
    fn what_is_sent_once_is_not_remembered() {
        let mut attempts = Attempts::default();
        assert!((0..100).all(|sequence| attempts.is_newest(id(1, sequence), 0, sequence)));
        assert!(attempts.by_incarnation.is_empty());
    }

    #[test]
    fn incarnations_that_may_not_write_any_more_are_forgotten() {
        let mut attempts = Attempts::default();
        for node in 0..=INCARNATIONS_MAX as u64 {
            assert!(attempts.is_newest(id(node, 1), 1, 0));
        }
        attempts.tidy(|incarnation| incarnation.node < 3);
        assert_eq!(attempts.by_incarnation.len(), 3);
    }
}
