//! How long a copy waits for a node that has stopped answering.

use std::time::{Duration, Instant};

use crate::base::runtime;

const OUTAGE_MIN: Duration = Duration::from_secs(10);
/// Below the time after which a source releases an unused view.
pub(crate) const OUTAGE_MAX: Duration = Duration::from_secs(50);

/// Counts from the first failure, for as long as the copy had run by then: beginning again would cost that much.
pub struct Outage {
    copy_began: Instant,
    give_up_at: Option<Instant>,
}

impl Outage {
    pub fn of_copy_since(copy_began: Instant) -> Self {
        Self { copy_began, give_up_at: None }
    }

    /// Notes a failure, and returns whether to try again.
    pub fn is_bearable(&mut self) -> bool {
        let now = runtime::now();
        now < *self.give_up_at.get_or_insert(now + (now - self.copy_began).clamp(OUTAGE_MIN, OUTAGE_MAX))
    }
}
