//! The deadline of a loop that waits as long as there is progress.

use std::time::{Duration, Instant};

use crate::base::runtime;

/// Passes when there has been no progress for the time of `patience`.
pub struct ProgressDeadline {
    patience: Duration,
    passes_at: Instant,
}

impl ProgressDeadline {
    pub fn after(patience: Duration) -> Self {
        Self { patience, passes_at: runtime::after(patience) }
    }

    /// Notes progress: the patience counts from now, also if the deadline has passed.
    pub fn renew(&mut self) {
        self.passes_at = runtime::after(self.patience);
    }

    pub fn has_passed(&self) -> bool {
        runtime::now() >= self.passes_at
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_patience_counts_from_the_last_progress() {
        let mut deadline = ProgressDeadline::after(runtime::ms(100));
        advance(runtime::ms(60)).await;
        assert!(!deadline.has_passed());

        deadline.renew();
        advance(runtime::ms(99)).await;
        assert!(!deadline.has_passed());

        advance(runtime::ms(1)).await;
        assert!(deadline.has_passed());

        deadline.renew();
        assert!(!deadline.has_passed());
    }
}
