//! Views that are held for other nodes, which copy from this one, and for clients that page through a table.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_store::View;

use crate::mutex::Mutex;
use crate::runtime;

/// A view that was not used for this long is released.
const IDLE: Duration = Duration::from_secs(60);

/// The held views by token, at most `limit` at once: each keeps overwritten records in memory.
pub(crate) struct ViewLeases<T = Arc<View>> {
    limit: usize,
    held: Mutex<HashMap<u64, Held<T>>>,
}

struct Held<T> {
    view: T,
    used: Instant,
}

impl<T: Clone> ViewLeases<T> {
    pub(crate) fn new(limit: usize) -> Self {
        Self { limit, held: Mutex::default() }
    }

    /// Holds the view and returns its token, or `None` when `limit` views are held already.
    pub(crate) fn hold(&self, view: T) -> Option<u64> {
        let token = runtime::random_u64();
        let now = runtime::now();
        let mut held = self.held.lock();
        held.retain(|_, view| now.saturating_duration_since(view.used) < IDLE);
        if held.len() >= self.limit {
            return None;
        }
        held.insert(token, Held { view, used: now });
        Some(token)
    }

    /// Whether the view was used lately; if not, it is released.
    pub(crate) fn is_in_use(&self, token: u64) -> bool {
        let now = runtime::now();
        let mut held = self.held.lock();
        held.retain(|_, view| now.saturating_duration_since(view.used) < IDLE);
        held.contains_key(&token)
    }

    /// Whether any view was used lately.
    pub(crate) fn are_in_use(&self) -> bool {
        let now = runtime::now();
        let held = self.held.lock();
        held.values().any(|view| now.saturating_duration_since(view.used) < IDLE)
    }

    pub(crate) fn get(&self, token: u64) -> Option<T> {
        let mut held = self.held.lock();
        let view = held.get_mut(&token)?;
        view.used = runtime::now();
        Some(view.view.clone())
    }

    /// Releases all views, because their store is stopped.
    pub(crate) fn close_all(&self) {
        self.held.lock().clear();
    }

    pub(crate) fn close(&self, token: u64) {
        self.held.lock().remove(&token);
    }
}
