//! Detects at the first message of a leader that this node's log was restored from an older copy.
//!
//! A start asks the members for that (`membership::incarnation_check`). But only the leader knows what the node has
//! acknowledged, and it may answer too late, or have joined after the copy was made.

use std::sync::OnceLock;

use tabularaft_store::Position;

use crate::simulation::{self, Mutation};

/// Compares the log that this node started with to what it has acknowledged before.
pub(super) struct RestoredLogCheck {
    /// The end of the log at the start. `None`: the log is empty, or is known to have lost entries.
    last: Option<Position>,
    /// Set by the first leader: its term, if entries are missing.
    verdict: OnceLock<Option<u64>>,
}

impl RestoredLogCheck {
    pub(super) fn new(last: Option<Position>) -> Self {
        Self { last: last.filter(|_| !simulation::has(Mutation::CopiesTrusted)), verdict: OnceLock::new() }
    }

    /// Call it before the node acknowledges anything to this leader. Only the first call has an effect.
    pub(super) fn note_leader(&self, term: u64, acknowledged: Option<Position>) {
        self.verdict.get_or_init(|| (self.last.is_some() && self.last < acknowledged).then_some(term));
    }

    /// The term of the leader that has shown that entries are missing.
    pub(super) fn outdated_in(&self) -> Option<u64> {
        self.verdict.get().copied().flatten()
    }
}
