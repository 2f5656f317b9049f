//! Keeps a voter that has lost acknowledged entries from electing a leader that lacks them.

use std::sync::Arc;

use parking_lot::Mutex;
use tabularaft_store::Position;

use crate::base::simulation::{self, Mutation};

/// The position that a candidate's log must reach to get this node's vote, whatever this node's own log has.
#[derive(Clone, Default)]
pub struct RequiredLog(Arc<Mutex<Option<Position>>>);

impl RequiredLog {
    /// With `None`, this node's own log decides, as usual.
    pub fn set(&self, end: Option<Position>) {
        *self.0.lock() = end;
    }

    pub(super) fn is_reached_by(&self, candidates_last: Option<Position>) -> bool {
        candidates_last >= *self.0.lock() || simulation::has(Mutation::CrashedVoterTrusted)
    }

    /// While a position is required, this node must not become a candidate, because a candidate votes for itself.
    pub(super) fn is_set(&self) -> bool {
        self.0.lock().is_some()
    }
}
