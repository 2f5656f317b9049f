//! The pause in which a leader that has given way does not stand for election; see `give_way.rs`.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::base::runtime;
use crate::config::node::NodeConfig;

/// For how many election timeouts a node that has given way does not stand. Afterwards it may be the only voter that
/// can win.
const ABSTAINED_ELECTIONS: u32 = 5;
/// For how long no leader prefers such a node as its successor. Only a leader notices that a link drops its entries.
const AVOIDED_FOR: Duration = Duration::from_secs(600);

/// When this node last gave way.
pub(super) struct Abstention {
    since: Mutex<Option<Instant>>,
    lasts: Duration,
}

impl Abstention {
    pub(super) fn new(config: &NodeConfig) -> Self {
        Self { since: Mutex::default(), lasts: runtime::ms(config.election_ms) * ABSTAINED_ELECTIONS }
    }

    pub(super) fn begin(&self) {
        *self.since.lock() = Some(runtime::now());
    }

    /// Whether this node has given way in the last minutes.
    pub(super) fn is_recent(&self) -> bool {
        self.began_within(AVOIDED_FOR)
    }

    /// Whether this node starts no election now.
    pub(super) fn holds(&self) -> bool {
        self.began_within(self.lasts)
    }

    fn began_within(&self, duration: Duration) -> bool {
        self.since.lock().is_some_and(|since| runtime::now() < since + duration)
    }
}
