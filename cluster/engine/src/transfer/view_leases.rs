//! Views that are held for other nodes, which copy from this one, and for clients that page through a table.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_store::{LogIndex, View};

use crate::base::executor::Executor;
use crate::base::runtime;
use crate::base::task::OwnedTask;

/// A view that was not used for this long is released.
pub(crate) const IDLE: Duration = Duration::from_secs(60);

/// The held views by token, at most `limit` at once: each keeps overwritten records, in memory and on disk.
pub struct ViewLeases<T = Arc<View>> {
    limit: usize,
    executor: Executor,
    held: Arc<Mutex<LiteMap<u64, Held<T>>>>,
}

struct Held<T> {
    view: T,
    used: Instant,
    _expiry: OwnedTask,
}

impl<T: Clone + Send + 'static> ViewLeases<T> {
    pub fn new(limit: usize, executor: Executor) -> Self {
        Self { limit, executor, held: Arc::default() }
    }

    /// Holds the view and returns its token, or `None` when `limit` views are held already.
    pub fn hold(&self, view: T) -> Option<u64> {
        let token = runtime::random_u64();
        let mut held = self.held.lock();
        if held.len() >= self.limit {
            return None;
        }
        let expiry = self.executor.spawn_owned(expire(Arc::downgrade(&self.held), token));
        held.insert(token, Held { view, used: runtime::now(), _expiry: expiry });
        Some(token)
    }

    pub fn are_in_use(&self) -> bool {
        !self.held.lock().is_empty()
    }

    pub fn count(&self) -> usize {
        self.held.lock().len()
    }

    /// Does not count as a use.
    pub(crate) fn has(&self, token: u64) -> bool {
        self.held.lock().contains_key(&token)
    }

    pub fn get(&self, token: u64) -> Option<T> {
        let mut held = self.held.lock();
        let view = held.get_mut(&token)?;
        view.used = runtime::now();
        Some(view.view.clone())
    }

    /// The views that nobody has used for this long. Does not count as a use.
    pub fn idle_for(&self, time: Duration) -> Vec<T> {
        let now = runtime::now();
        self.held
            .lock()
            .values()
            .filter(|held| held.used + time <= now)
            .map(|held| held.view.clone())
            .collect()
    }

    /// Releases all views, because their store is stopped.
    pub fn close_all(&self) {
        self.held.lock().clear();
    }

    pub fn close(&self, token: u64) {
        self.held.lock().remove(&token);
    }
}

impl ViewLeases {
    /// The log index of the oldest view.
    pub(crate) fn oldest(&self) -> Option<LogIndex> {
        self.held.lock().values().map(|held| held.view.applied_index()).min()
    }
}

/// Releases a view whose client has gone away.
async fn expire<T>(held: Weak<Mutex<LiteMap<u64, Held<T>>>>, token: u64) {
    let due = || Some(held.upgrade()?.lock().get(&token)?.used + IDLE);
    while let Some(due) = due().filter(|due| *due > runtime::now()) {
        runtime::sleep_until(Some(due)).await;
    }
    if let Some(held) = held.upgrade() {
        held.lock().remove(&token);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_view_that_is_no_longer_used_is_released_without_a_further_request() {
        let (leases, view) = (ViewLeases::new(1, Executor::default()), Arc::new(()));
        let token = leases.hold(Arc::clone(&view)).unwrap();
        for _ in 0..3 {
            runtime::sleep(IDLE / 2).await;
            assert!(leases.get(token).is_some());
        }
        runtime::sleep(IDLE + runtime::ms(10)).await;
        assert_eq!(Arc::strong_count(&view), 1);
    }
}
