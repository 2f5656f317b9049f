//! The cluster's clock as one node knows it: a lower bound of the milliseconds that have passed. A pure core: its
//! callers pass the current time.
//!
//! No wall clock is involved. A node knows the last logged value of the clock, and from its monotonic clock a
//! lower bound of that value's age: the time since it created the entry, or since it first saw it applied. So on
//! every node the clock is never ahead of the time that has passed since any logged value, whichever node logged
//! it, provided that each value was created by a node that knew the previous one (the sequencer enforces that):
//!
//! ```text
//! unsafe: the clock lags behind by what each entry takes to arrive -> the next leader continues from its wall clock
//!         -> all records are older by the whole lag at once
//! safe:   the next leader continues from the last logged value, plus the time since it saw it
//! ```
//!
//! A change of leaders loses the time that the last value took to reach the new leader. When all nodes are down at
//! once, the time until the first of them is up again is lost.

use std::time::Instant;

/// What one node knows about the clock.
#[derive(Debug)]
pub(super) struct ClusterTime {
    logged_ms: Option<u64>,
    /// When the clock had this value, or later.
    since: Instant,
}

impl ClusterTime {
    /// The state of a node that has just seen this value.
    pub(super) fn seen(logged_ms: Option<u64>, now: Instant) -> Self {
        Self { logged_ms, since: now }
    }

    /// Continues from the logged value, if that has changed.
    pub(super) fn follow(&mut self, logged_ms: Option<u64>, now: Instant) {
        if logged_ms != self.logged_ms {
            *self = Self::seen(logged_ms, now);
        }
    }

    /// The clock, for a comparison with the marks of a view that has this logged value. The clock of another leader
    /// may be far behind this node's, so the marks that it has logged would look old at once.
    pub(super) fn now_beside(&mut self, logged_ms: Option<u64>, now: Instant) -> u64 {
        self.follow(logged_ms, now);
        self.at(now)
    }

    /// Called when the value that this node created at `made` is certain to be the last logged one.
    pub(super) fn logged(&mut self, at_ms: u64, made: Instant) {
        *self = Self { logged_ms: Some(at_ms), since: made };
    }

    /// The last logged value that is known.
    pub(super) fn logged_ms(&self) -> Option<u64> {
        self.logged_ms
    }

    /// The clock at `now`: at least this much time has passed.
    pub(super) fn at(&self, now: Instant) -> u64 {
        let passed_ms = now.saturating_duration_since(self.since).as_millis() as u64;
        self.logged_ms.unwrap_or(0).saturating_add(passed_ms)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;

    use super::*;
    use crate::base::runtime;

    const NODES: usize = 3;

    /// What happens to a cluster's clock.
    #[derive(Debug, Clone)]
    enum Step {
        Passes(u64),
        /// A node applies what has been logged.
        Applies(usize),
        /// A node makes a value; it is logged later, or never.
        Makes(usize),
        /// The oldest pending value is logged if its node knew the last logged one; with `heard`, that node learns
        /// of it.
        Logs {
            heard: bool,
        },
        Restarts(usize),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = prop_oneof![
            (0_u64..500).prop_map(Step::Passes),
            (0..NODES).prop_map(Step::Applies),
            (0..NODES).prop_map(Step::Makes),
            any::<bool>().prop_map(|heard| Step::Logs { heard }),
            (0..NODES).prop_map(Step::Restarts),
        ];
        prop::collection::vec(step, 1..200)
    }

    proptest! {
        #[test]
        fn no_node_finds_more_time_passed_since_a_logged_value_than_has(steps in steps()) {
            let begin = runtime::now();
            let (mut passed_ms, mut logged) = (0, None);
            // What was logged, and when it was made.
            let mut values: Vec<(u64, u64)> = Vec::new();
            let mut made: std::collections::VecDeque<(usize, Option<u64>, u64, u64)> = Default::default();
            let mut nodes: Vec<_> = (0..NODES).map(|_| ClusterTime::seen(None, begin)).collect();
            let at = |ms: u64| begin + Duration::from_millis(ms);
            for step in steps {
                match step {
                    Step::Passes(ms) => passed_ms += ms,
                    Step::Applies(node) => nodes[node].follow(logged, at(passed_ms)),
                    Step::Makes(node) => {
                        let value = nodes[node].at(at(passed_ms));
                        if nodes[node].logged_ms().is_none_or(|last| value > last) {
                            made.push_back((node, nodes[node].logged_ms(), value, passed_ms));
                        }
                    }
                    Step::Logs { heard } => {
                        let Some((node, after, value, made_ms)) = made.pop_front() else { continue };
                        if after == logged {
                            logged = Some(value);
                            values.push((value, made_ms));
                            if heard {
                                nodes[node].logged(value, at(made_ms));
                            }
                        }
                    }
                    Step::Restarts(node) => nodes[node] = ClusterTime::seen(logged, at(passed_ms)),
                }
                for node in &nodes {
                    // A node that knows a value knows those before it.
                    let known = values.iter().filter(|(value, _)| Some(*value) <= node.logged_ms());
                    for (value, made_ms) in known {
                        prop_assert!(node.at(at(passed_ms)) - value <= passed_ms - made_ms, "{node:?} {values:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn a_new_leader_continues_from_the_logged_time_and_what_it_has_measured_since() {
        let now = runtime::now();
        let after = |ms| now + Duration::from_millis(ms);
        let mut time = ClusterTime::seen(Some(1_000), now);
        time.follow(Some(5_000), after(300));
        assert_eq!(time.at(after(700)), 5_400);
        time.follow(Some(5_000), after(900));
        assert_eq!(time.at(after(1_000)), 5_700, "seen once");
    }
}
